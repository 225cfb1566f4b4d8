# Tidemark. "make help" lists what there is.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

GO ?= go
DATA ?= data
LISTEN ?= 127.0.0.1:9092
ADMIN ?= 127.0.0.1:9644
REGISTRY ?= 127.0.0.1:8081
PREFIX ?= /usr/local
# The release that a build says it is; without one it names its commit.
VERSION ?=
LINT := bin/golangci-lint

# The gate draws the same cases on every run: it fails for a change, not by chance.
# SEED=0 draws new ones; so does "go test" by hand, and "make explore" does nothing else.
SEED ?= 1
export RAPID_SEED := $(SEED)
export TESTKIT_SEED := $(SEED)
# The stages run a selection of their cases; see test/README.md. The release check sets ALL_CASES=1.
ALL_CASES ?=
# The shards and searches to run (all by default), and how long to explore (one round of each by default).
PARTS ?= $(SOAK_PARTS)
FOR ?= 0

export GOFLAGS := $(filter-out -trimpath,$(GOFLAGS)) -trimpath
# "make run" and all tests build with the flags of this script, so that each uses what another has compiled.
QUICK := $(CURDIR)/scripts/quick.sh
# The stage lint runs vet.
GO_TEST = TESTKIT_BIN=$(CURDIR)/bin/tidemark $(QUICK) $(GO) test -vet=off
# The race detector needs a C compiler. Without one the tests run all the same, and scripts/race.sh says so.
RACE = $(shell scripts/race.sh)
# SQLite is translated from C, and shares no memory with its callers. The detector would slow it down many times over.
# Name no package here that instantiates generic code: the linker might take its copy for all, and hide atomics.
UNWATCHED := '-gcflags=modernc.org/sqlite/lib=-dwarf=false -l -race=false'

# All packages with unit or integration tests; tidy reads source only, and the tests of sim build the simulator.
UNIT = $(shell $(GO) list ./... | grep -v -e '/test/' -e '/examples/' -e '/internal/tidy$$' -e '/internal/sim$$')
# Only "make race-all" runs the tests of these with the race detector. Those of the examples kill programs for minutes.
TOOLS := $(addprefix ./,internal/cli/... internal/console/... internal/ops/... cmd/... bench/...)
EXAMPLES := ./examples/...
# The packages in which nothing can race. The race detector would make their property tests several times slower.
CORES = $(shell $(QUICK) $(GO) run ./internal/tidy/cores)
# The packages that "make race" runs after the server.
RACED = $(call unit_without,$(SERVER) $(CORES) $(TOOLS) ./internal/sim/...)
# Prints the arguments of "go test" for unit or integration, one line for each run; see internal/tidy/stages.go.
TESTS_OF = $(QUICK) $(GO) run ./internal/tidy/stages
# $(call skipping,ARGUMENTS) is the flag with which a stage leaves tests to the release check.
skipping = $(if $(ALL_CASES),,"$$($(TESTS_OF) $(1))")
# The packages that take longest. "go test" starts packages in the order given, so these do not run alone at the end.
SERVER := ./internal/node/server
SLOW := $(SERVER) $(addprefix ./,consumer internal/cli internal/console internal/ops/apps/drill \
	consumer/outbox internal/node/metadata/quorum internal/node/storage/log)
SLOW_SUITES := conformance cluster incidents packaging mirror faults slips console reporters groups releases
# $(call unit_without,PATTERNS) has the slow packages first.
unit_without = $(filter-out $(shell $(GO) list $(1)),$(shell $(GO) list $(SLOW) $(UNIT)))
# Suites that start servers and peers as processes: every package right below test/.
SUITES := $(notdir $(patsubst %/,%,$(dir $(wildcard test/*/doc.go))))
# How many packages are tested side by side. Unit tests are CPU-bound, so each package gets a core. Tests of clusters
# mostly wait for sessions, restarts and peers.
CPUS := $(shell nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)
UNIT_JOBS ?= $(CPUS)
CLUSTER_JOBS ?= 4
SUITE_JOBS ?= 3
CLUSTER_FLAGS := -p $(CLUSTER_JOBS) -parallel 8 -timeout 30m
# Modules of their own: clients that must not be in the broker's go.mod.
NESTED := bench/natsclient bench/rabbitclient test/conformance/clients
# What "make test" runs, and what "make test-all" adds, in this order.
test: STAGES := tidy unit kills
test-all: STAGES := needs lint nested platforms race integration simulator suites
# A test says itself which of the two runs it; see internal/testkit/target.go.
unit: export TESTKIT_TARGET := unit
kills: export TESTKIT_TARGET := test
race race-all suites: export TESTKIT_TARGET := test-all

.PHONY: run
run: build-quick ## build and start a node of its own in ./data (DATA=, LISTEN=, ADMIN=, REGISTRY=)
	@echo "open http://$(ADMIN) in a browser; clients connect to $(LISTEN), data is in $(DATA); stop with Ctrl-C"
	@registry=$(REGISTRY); \
	if [ $$registry != none ] && (exec 3<>/dev/tcp/$${registry%:*}/$${registry##*:}) 2>/dev/null; then \
	  echo "$$registry is taken, so the node runs without its schema registry; REGISTRY=HOST:PORT names another address"; \
	  registry=none; \
	fi; \
	exec bin/tidemark server --data-dir $(DATA) --listen $(LISTEN) --admin $(ADMIN) --set schema.registry.listener=$$registry \
	  --set admin.console=$(or $(TIDEMARK_ADMIN_CONSOLE),local-change)

.PHONY: test test-all
test: ## the unit tests, and a real cluster under kills; needs only Go (STAGES="unit" for some)
test-all: ## the rest of CI: linter, race detector, integration tests, simulator, and the suites
test test-all:
	@MAKE="$(MAKE)" WITH_RACE=$(filter race,$(STAGES)) scripts/stages.sh $(STAGES)

.PHONY: install
install: build ## install the binary, the manual and a systemd service (PREFIX=/usr/local, DESTDIR=, SUDO=sudo)
	@rm -rf bin/tree && GO=$(GO) scripts/tree.sh bin/tidemark bin/tree
	@$(SUDO) env PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" bin/tree/install.sh

.PHONY: build
build: ## build bin/tidemark as for a release, one static binary (VERSION=1.2.3)
	CGO_ENABLED=0 $(GO) build$(if $(VERSION), -ldflags "-X github.com/tidemark-io/tidemark/internal/cli.version=$(VERSION)") -o bin/tidemark ./cmd/tidemark

.PHONY: build-quick
build-quick: ## build bin/tidemark as "make run" and the tests do
	@$(QUICK) $(GO) build -o bin/tidemark ./cmd/tidemark

# The five targets above build-quick are the usual ones.
.PHONY: help
help: ## show this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { if (++n == 6) print "\nLess often:"; printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@printf '\nOne suite of test/, which test/README.md describes:\n'
	@echo $(SUITES) | sed 's/ / | /g; s/^/make /' | fold -sw 110 | sed 's/^/  /'

.PHONY: deb
deb: build ## build a Debian package for this machine in bin/ (VERSION=1.2.3)
	@GO=$(GO) VERSION=$(VERSION) BIN=bin/tidemark scripts/dist.sh bin deb

.PHONY: rpm
rpm: build ## build an RPM package for this machine in bin/ (VERSION=1.2.3)
	@GO=$(GO) VERSION=$(VERSION) BIN=bin/tidemark scripts/dist.sh bin rpm

.PHONY: dist
dist: ## build archives, packages, the chart and the reporters in dist/ (VERSION=1.2.3, PLATFORMS=)
	@$(GO) mod verify >/dev/null
	@rm -rf dist && GO=$(GO) VERSION=$(VERSION) BIN= scripts/dist.sh dist

.PHONY: needs
needs: ## install what the tests need beside Go, or say what is missing
	@scripts/needs.sh

.PHONY: lint
lint: $(LINT) ## golangci-lint, at the version in tools/lint/go.mod
	$(QUICK) $(LINT) run --allow-parallel-runners ./...

.PHONY: fmt
fmt: $(LINT) ## format all files and mend what the linters can mend
	$(LINT) fmt ./...
	$(QUICK) $(LINT) run --fix ./...

$(LINT): tools/lint/go.mod tools/lint/go.sum
	cd tools/lint && $(QUICK) $(GO) build -o ../../$(LINT) github.com/golangci/golangci-lint/v2/cmd/golangci-lint

.PHONY: vet
vet: nested ## go vet of all modules; lint runs it too
	$(QUICK) $(GO) vet ./...

.PHONY: nested
nested: ## go vet of the nested modules and their tools, which lint does not see
	@for m in $(NESTED); do (cd $$m && $(QUICK) $(GO) vet ./... && echo "ok   $$m"); done
	@cd bench/natsclient && $(QUICK) $(GO) vet tool

.PHONY: tidy
tidy: ## house rules: layers, pure cores, sizes, wrapped pages and their links
	@$(GO_TEST) ./internal/tidy
	$(GO) mod tidy -diff

.PHONY: unit
unit: ## unit, property and crash tests; a tenth of the property cases unless ALL_CASES=1
	@$(TESTS_OF) unit | $(if $(ALL_CASES),,RAPID_CHECKS=10 TESTKIT_ONE_SEED=1) xargs -L 1 env $(GO_TEST) -p $(UNIT_JOBS) -timeout 30m

# If the stage race is in the same run, this one leaves out what that runs in full. Go's test cache does not know
# bin/tidemark.
.PHONY: integration programs
integration: build-quick ## the tests beside the packages that start a cluster in real time, or need another program
	@$(TESTS_OF) integration $(if $(WITH_RACE),$(shell $(GO) list $(SERVER)) $(RACED)) | xargs env $(GO_TEST) -count=1 $(CLUSTER_FLAGS)
programs: integration # its earlier name

.PHONY: kills
kills: build-quick ## three real nodes and a real client, while the nodes are killed
	@$(GO_TEST) -count=1 ./test/cluster

# The server's tests run whole clusters in one process, with heartbeats in real time. Under the detector they need both
# cores, so they run alone.
.PHONY: race race-all
race race-all: RACE_TEST = TESTKIT_BIN=$(CURDIR)/bin/tidemark $(QUICK) env CGO_ENABLED=$(if $(RACE),1,0) $(GO) test -vet=off $(RACE) $(UNWATCHED)
race: export RAPID_CHECKS := 10
race: export TESTKIT_ONE_SEED := 1
race-all: RACED = $(EXAMPLES) $(call unit_without,$(SERVER) $(CORES) ./internal/sim/...)
race: SPARED = $(call skipping,race $(shell $(GO) list $(SERVER)) $(RACED))
race: ## the node and the libraries with the race detector; a third of each large package unless ALL_CASES=1
race-all: ## not in the gate: the same with the tools, the examples and all cases
race race-all: build-quick
	@$(RACE_TEST) $(CLUSTER_FLAGS) $(SPARED) $(SERVER)
	@$(RACE_TEST) $(CLUSTER_FLAGS) $(SPARED) $(RACED)

.PHONY: simulator
simulator: ## whole clusters of the real node under seeded faults, in virtual time
	@$(GO_TEST) -count=1 -timeout 20m $(call skipping,slow) ./internal/sim $(if $(ALL_CASES),,-seeds 10)

.PHONY: sim-power
sim-power: ## how soon the simulator finds each fault that can be switched on (SIM_FLAGS=)
	@$(QUICK) $(GO) run ./internal/sim/cmd/sim power $(SIM_FLAGS)

.PHONY: release-check explore soak release-verify checks-program
release-check: ## every shard that has no valid receipt in bin/receipts; resumes after an interruption (PARTS=)
explore: ## look for failures with new seeds, fuzzing, leak checks and arm64 (FOR=8h, PARTS=)
soak: ## release-check, then explore (FOR=, PARTS=)
release-check explore soak: checks-program
	@bin/checks $@ -parts "$(PARTS)" -for "$(FOR)"
release-verify: checks-program ## fail unless every shard of release-check has a valid receipt
	@bin/checks verify
# It ignores GO and GOFLAGS, as the shards do. Either could leave an outdated bin/checks in place.
checks-program:
	@GOFLAGS= $(QUICK) go build -o bin/checks ./internal/checks

.PHONY: apache-kafka
apache-kafka: build-quick ## Apache Kafka's own integration tests, on Tidemark (TESTS=)
	test/apachekafka/run.sh $(TESTS)

.PHONY: fuzz
fuzz: ## every fuzz target, FUZZ_TIME (1s) each, FUZZ_JOBS (2) at once; "make explore" gives them longer
	$(QUICK) scripts/fuzz.sh

.PHONY: fuzz-corpus
fuzz-corpus: ## put a small corpus of what fuzzing found into testdata/fuzz
	scripts/fuzz-corpus.sh

.PHONY: platforms
platforms: ## type-check every package and its tests for macOS
	@cd tools && $(QUICK) $(GO) run ./typecheck .. darwin/arm64

.PHONY: suites
suites: build-quick ## the suites with real processes, SUITE_JOBS (3) side by side; without test/slow-tests.txt unless ALL_CASES=1
	@$(GO_TEST) -count=1 -p $(SUITE_JOBS) -timeout 30m $(call skipping,slow) $(addprefix ./test/,$(SLOW_SUITES) $(SUITES))

.PHONY: $(SUITES)
$(SUITES): build-quick # "make help" lists them
	$(GO_TEST) -count=1 -timeout 15m ./test/$@

.PHONY: bench
bench: build ## speed and memory beside Apache Kafka, RabbitMQ and NATS, over an hour (BENCH_FLAGS=)
	$(GO) run ./bench/cmd/bench $(BENCH_FLAGS)

.PHONY: bench-publish
bench-publish: build ## our own workloads of docs/reference/performance.md, in about 35 minutes, and their tables
	rm -f bench/results/published-*.svg
	s=0; $(GO) run ./bench/cmd/bench -brief -name published $(BENCH_FLAGS) || s=$$?; $(GO) run ./bench/cmd/bench readme bench/results/published.json && exit $$s

.PHONY: bench-volume
bench-volume: build ## the published rows on a model of a cloud volume, as root, in about 8 minutes, and their tables
	s=0; $(GO) run ./bench/cmd/bench -volume -only volume-lasting,volume-writes -pairs 3 -name volume $(BENCH_FLAGS) || s=$$?; $(GO) run ./bench/cmd/bench readme bench/results/volume.json && exit $$s

.PHONY: bench-tools
bench-tools: build ## Kafka's own tools on three replicas and on one node, as root, in 20 to 60 minutes, and their tables
	$(GO) run ./bench/cmd/bench -only three-zones,kafka-tools,kafka-tools-volume -pairs 3 -name kafka-tools $(BENCH_FLAGS)
	$(GO) run ./bench/cmd/bench readme bench/results/kafka-tools.json

.PHONY: bench-recovery
bench-recovery: build ## how long clients stall when a broker fails, beside Apache Kafka, as root, in about an hour (BENCH_FLAGS=)
	$(GO) run ./bench/cmd/recovery $(BENCH_FLAGS)

.PHONY: bench-quick
bench-quick: build ## the same in eight minutes, fewer cases and rounds
	$(GO) run ./bench/cmd/bench -quick $(BENCH_FLAGS)

.PHONY: bench-reconcile
bench-reconcile: build ## time and memory of "tidemark reconcile" with ten million records
	$(GO) run ./bench/cmd/reconcile

.PHONY: bench-micro
bench-micro: ## the hot path in micro-benchmarks, compared with bench/results/micro-baseline.txt
	GO=$(GO) scripts/bench-micro.sh

.PHONY: docs
docs: ## write the generated documentation and the fields of the settings again
	$(GO_TEST) ./internal/node/config -run '^TestDocs$$' -update
	$(GO_TEST) $(addprefix ./internal/,node/handlers node/telemetry cli/reference extension/formats protocol/recordschema) -run 'Docs$$|PageHasTheTable' -update
	$(GO_TEST) ./internal/protocol/schemas -run '^TestBuiltInNames' -update

.PHONY: screenshots
screenshots: build-quick ## make the pictures of the console in docs/img again, six minutes
	$(GO_TEST) -count=1 ./test/console -run '^TestPictures$$' -pictures $(CURDIR)/docs/img

.PHONY: vuln
vuln: ## known vulnerabilities (asks vuln.go.dev)
	$(GO) tool -modfile=tools/go.mod govulncheck ./...

.PHONY: clean
clean: ## remove what was built; data stays
	rm -rf bin dist
	$(GO) clean -testcache -fuzzcache
