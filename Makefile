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
# SEED=0 draws new ones; so does "go test" by hand, and "make soak" does nothing else.
SEED ?= 1
export RAPID_SEED := $(SEED)
export TESTKIT_SEED := $(SEED)
SOAK_CHECKS ?= 20000
SOAK_ROUNDS ?= 5

# Everything is built with the same flags, and without cgo but for the race
# detector, so that one stage can use what another has compiled.
export GOFLAGS := $(filter-out -trimpath,$(GOFLAGS)) -trimpath
PLAIN := CGO_ENABLED=0
# The stage lint runs vet.
TEST_FLAGS := -vet=off
# The race detector needs a C compiler. Without one the tests run all the same, and scripts/race.sh says so.
RACE = $(shell scripts/race.sh)
# SQLite is translated from C, and shares no memory with its callers. The detector would slow it down many times over.
# Name no package here that instantiates generic code: the linker might take its copy for all, and hide atomics.
UNWATCHED := -gcflags=modernc.org/sqlite/lib=-race=false

# All packages with unit tests; tidy reads source only.
UNIT = $(shell $(GO) list ./... | grep -v -e '/test/' -e '/internal/tidy$$' -e '/internal/sim')
# The packages in which nothing can race. The race detector would make their property tests several times slower.
CORES = $(shell $(PLAIN) $(GO) run ./internal/tidy/cores)
# The packages that take longest. "go test" starts packages in the order given, so these do not run alone at the end.
SLOW := $(addprefix ./,examples/orders internal/node/server consumer internal/cli internal/console internal/ops/drill \
	consumer/outbox internal/node/metadata/quorum internal/node/storage/log)
# Tests of "make unit" that run without the race detector. Those in the first line count allocations, to which the
# detector adds its own. The others start one log thousands of times from one goroutine, on disks that have crashed or
# are damaged, and the detector would make them several times slower.
WITHOUT_RACE := TestProduceAllocations TestProduceAllocationsWithACLs \
	TestAPartitionThatIsMovedByHandKeepsItsOffsetsAndItsJournal \
	TestDamagedIndexes \
	TestFlippedBitInABatchIsNeverServedAndIsCopiedAgain \
	TestFlippedBitInAnIndexHidesNoAbortedTransaction \
	TestInterruptedSwap \
	TestJournalSurvivesAPowerCutAfterEveryOperation \
	TestKIP113_PowerCutAfterEveryOperationOfAMove \
	TestNoCrashLowersTheEndOfALogThatDeletesAllItsRecords \
	TestNoPowerCutContradictsTheRecord \
	TestNoSlipOfAFileBesideTheSegmentsChangesWhatIsServed \
	TestOneSlipOfASideFileCostsNoRecordAndBringsNoneBack \
	TestTieredLogSurvivesAPowerCutAfterEveryOperation
# Tests and subtests outside test/ that need another program, or root. "make test" skips them, and "make suites" runs them.
WITH_PROGRAMS := TestBesideKafka TestGaps/Kafka TestKafka TestKillPostgresKafka TestValidateAsKafka \
	TestDatabases/postgres TestForeignDatabases/mysql TestForeignDatabases/postgres TestPostgres TestSQL/Postgres \
	TestAMissingBucketIsNoMissingObject TestEachStoreKeepsTheContract/s3 TestErrorsOfS3SayWhatIsWrong \
	TestDiskIsRestoredWhileAnotherNamespaceHasIt TestForeignStores TestHelpStaysText TestManualPagesSayAllOfTheHelp
# The pattern for -run or -skip that matches a list of tests.
pattern = '$(shell echo $(patsubst %,'^%$$',$(subst /,$$/^,$1)) | tr ' ' '|')'
# The packages of a list of tests. They are looked up, so that a test which moves, or has the same name, is not skipped
# in both runs.
packages = $(addprefix ./,$(filter-out test/%,$(sort $(dir \
	$(shell grep -rlw --include='*_test.go' $(foreach test,$1,-e '^func $(firstword $(subst /, ,$(test)))') *)))))
# Suites that start servers and peers as processes: every package right below test/.
SUITES := $(notdir $(patsubst %/,%,$(dir $(wildcard test/*/doc.go))))
# How many packages are tested side by side: many tests wait for sessions, restarts
# and peers much of the time.
UNIT_JOBS ?= 6
SUITE_JOBS ?= 3
# Modules of their own: clients that must not be in the broker's go.mod.
NESTED := bench/natsclient bench/rabbitclient test/conformance/clients
# The one test of the suites that "make test" runs.
KILLS := '^TestKills$$'
# What "make test" runs, and what "make test-all" adds, in this order.
test: STAGES := lint tidy cores unit simulator kills
test-all: STAGES := needs nested fuzz platforms suites

.PHONY: help
help: ## show this list
	@sed -nE 's/^([a-z-]+):.*## (.*)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 24
	@for s in $(SUITES); do printf '  make %s\tthe suite in test/%s: real processes, peers, faults\n' $$s $$s; done | expand -t 24

.PHONY: build
build: ## build bin/tidemark, one static binary (VERSION=1.2.3 for a release)
	$(PLAIN) $(GO) build$(if $(VERSION), -ldflags "-X github.com/tidemark-io/tidemark/internal/cli.version=$(VERSION)") -o bin/tidemark ./cmd/tidemark

.PHONY: install
install: build ## install the binary, the manual and a systemd service (PREFIX=/usr/local, DESTDIR=, SUDO=sudo)
	@rm -rf bin/tree && GO=$(GO) scripts/tree.sh bin/tidemark bin/tree
	@$(SUDO) env PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" bin/tree/install.sh

.PHONY: deb
deb: build ## build a Debian package for this machine in bin/ (VERSION=1.2.3)
	@GO=$(GO) VERSION=$(VERSION) BIN=bin/tidemark scripts/dist.sh bin deb

.PHONY: rpm
rpm: build ## build an RPM package for this machine in bin/ (VERSION=1.2.3)
	@GO=$(GO) VERSION=$(VERSION) BIN=bin/tidemark scripts/dist.sh bin rpm

.PHONY: dist
dist: ## build archives, packages and checksums for Linux and macOS in dist/ (VERSION=1.2.3, PLATFORMS=)
	@$(GO) mod verify >/dev/null
	@rm -rf dist && GO=$(GO) VERSION=$(VERSION) BIN= scripts/dist.sh dist

.PHONY: run
run: build ## build and start a node of its own in ./data (DATA=, LISTEN=, ADMIN=, REGISTRY=)
	@echo "open http://$(ADMIN) in a browser; clients connect to $(LISTEN), data is in $(DATA); stop with Ctrl-C"
	@registry=$(REGISTRY); \
	if [ $$registry != none ] && (exec 3<>/dev/tcp/$${registry%:*}/$${registry##*:}) 2>/dev/null; then \
	  echo "$$registry is taken, so the node runs without its schema registry; REGISTRY=HOST:PORT names another address"; \
	  registry=none; \
	fi; \
	exec bin/tidemark server --data-dir $(DATA) --listen $(LISTEN) --admin $(ADMIN) --set schema.registry.listener=$$registry \
	  --set admin.console=$(or $(TIDEMARK_ADMIN_CONSOLE),local-change)

.PHONY: test test-all
test: ## the linter, the unit tests, the simulator and a real cluster under kills; STAGES="lint unit" for some
test-all: ## the rest of what CI runs: fuzzing, and the suites with other programs, which it installs
test test-all:
	@MAKE="$(MAKE)" scripts/stages.sh $(STAGES)

.PHONY: test-quick
test-quick: tidy build ## house rules, and the short unit tests without the race detector
	@TESTKIT_BIN=$(CURDIR)/bin/tidemark $(PLAIN) $(GO) test -short -p $(UNIT_JOBS) -parallel 8 -timeout 10m \
		-skip $(call pattern,$(WITH_PROGRAMS)) $(UNIT)

.PHONY: needs
needs: ## install what the tests need beside Go, or say what is missing
	@scripts/needs.sh

.PHONY: lint
lint: $(LINT) ## golangci-lint, at the version in tools/go.mod
	$(PLAIN) $(LINT) run --allow-parallel-runners ./...

.PHONY: fmt
fmt: $(LINT) ## format all files and mend what the linters can mend
	$(LINT) fmt ./...
	$(LINT) run --fix ./...

$(LINT): tools/go.mod tools/go.sum
	cd tools && $(GO) build -o ../$(LINT) github.com/golangci/golangci-lint/v2/cmd/golangci-lint

.PHONY: vet
vet: nested ## go vet of all modules; lint runs it too, so "make test" does not
	$(GO) vet ./...

.PHONY: nested
nested: ## go vet of the nested modules, which lint does not see
	@for m in $(NESTED); do (cd $$m && $(GO) vet ./... && echo "ok   $$m"); done

.PHONY: tidy
tidy: ## house rules: layers, pure cores, sizes, wrapped pages and their links
	$(PLAIN) $(GO) test ./internal/tidy
	$(GO) mod tidy -diff

.PHONY: cores
cores: ## unit and property tests of formats and pure cores
	@$(PLAIN) $(GO) test $(TEST_FLAGS) -timeout 20m -skip $(call pattern,$(WITH_PROGRAMS)) $(CORES)

.PHONY: unit
unit: build ## unit, property and crash tests of all else, nearly all with the race detector
	@TESTKIT_BIN=$(CURDIR)/bin/tidemark $(GO) test $(TEST_FLAGS) $(RACE) $(UNWATCHED) -p $(UNIT_JOBS) -parallel 8 -timeout 30m \
		-skip $(call pattern,$(WITHOUT_RACE) $(WITH_PROGRAMS)) $(SLOW) $(filter-out $(shell $(GO) list $(CORES) $(SLOW)),$(UNIT))
	@$(PLAIN) $(GO) test $(TEST_FLAGS) -run $(call pattern,$(WITHOUT_RACE)) $(call packages,$(WITHOUT_RACE))

.PHONY: simulator
simulator: ## whole clusters of the real node under seeded faults, in virtual time
	@$(PLAIN) $(GO) test $(TEST_FLAGS) -count=1 -timeout 20m ./internal/sim

.PHONY: kills
kills: build ## three real nodes and a real client, while the nodes are killed
	@TESTKIT_BIN=$(CURDIR)/bin/tidemark $(PLAIN) $(GO) test $(TEST_FLAGS) -count=1 ./test/cluster -run $(KILLS)

.PHONY: sim-power
sim-power: ## how soon the simulator finds each fault that can be switched on (SIM_FLAGS=)
	@$(GO) run ./internal/sim/cmd/sim power $(SIM_FLAGS)

.PHONY: soak
soak: build ## not in the gate: SOAK_CHECKS (20000) new cases of each property, SOAK_ROUNDS (5) of the faults suite
	SOAK_CHECKS=$(SOAK_CHECKS) SOAK_ROUNDS=$(SOAK_ROUNDS) TESTKIT_BIN=$(CURDIR)/bin/tidemark scripts/soak.sh

.PHONY: fuzz
fuzz: ## every fuzz target, FUZZ_TIME (1s) each, FUZZ_JOBS (2) at once; "make soak" gives them longer
	scripts/fuzz.sh

.PHONY: fuzz-corpus
fuzz-corpus: ## put a small corpus of what fuzzing found into testdata/fuzz
	scripts/fuzz-corpus.sh

.PHONY: platforms
platforms: ## check the types for a platform that the tests do not run on
	@cd tools && $(PLAIN) $(GO) run ./typecheck .. darwin/arm64

# The pipe carries nothing. It runs both commands at the same time, and fails if either fails.
.PHONY: suites
suites: build ## the suites with real processes, SUITE_JOBS (3) side by side, and the unit tests that need other programs
	@TESTKIT_BIN=$(CURDIR)/bin/tidemark $(GO) test $(TEST_FLAGS) $(RACE) $(UNWATCHED) -count=1 -p 1 -parallel 8 -timeout 30m \
		-run $(call pattern,$(WITH_PROGRAMS)) $(call packages,$(WITH_PROGRAMS)) >&2 | \
	TESTKIT_BIN=$(CURDIR)/bin/tidemark $(PLAIN) $(GO) test $(TEST_FLAGS) -count=1 -p $(SUITE_JOBS) -timeout 30m -skip $(KILLS) $(SUITES:%=./test/%)

.PHONY: $(SUITES)
$(SUITES): build # "make help" lists them
	TESTKIT_BIN=$(CURDIR)/bin/tidemark $(PLAIN) $(GO) test -count=1 -timeout 15m ./test/$@

.PHONY: bench
bench: build ## speed and memory beside Apache Kafka, RabbitMQ and NATS, over an hour (BENCH_FLAGS=)
	$(GO) run ./bench/cmd/bench $(BENCH_FLAGS)

.PHONY: bench-publish
bench-publish: build ## the rows that the README and docs/performance.md quote, in about 42 minutes, and their tables
	rm -f bench/results/published-*.svg
	s=0; $(GO) run ./bench/cmd/bench -brief -name published $(BENCH_FLAGS) || s=$$?; $(GO) run ./bench/cmd/bench readme bench/results/published.json && exit $$s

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
	$(PLAIN) $(GO) test $(TEST_FLAGS) ./internal/node/config -run '^TestDocs$$' -update
	$(PLAIN) $(GO) test $(TEST_FLAGS) $(addprefix ./internal/,node/handlers node/telemetry cli/reference extension/formats protocol/recordschema) -run 'Docs$$|PageHasTheTable' -update
	$(PLAIN) $(GO) test $(TEST_FLAGS) ./internal/protocol/schemas -run '^TestBuiltInNames' -update

.PHONY: screenshots
screenshots: build ## make the pictures of the console in docs/img again, two minutes
	TESTKIT_BIN=$(CURDIR)/bin/tidemark $(PLAIN) $(GO) test -count=1 ./test/console -run '^TestPictures$$' -pictures $(CURDIR)/docs/img

.PHONY: vuln
vuln: ## known vulnerabilities (asks vuln.go.dev)
	$(GO) tool -modfile=tools/go.mod govulncheck ./...

.PHONY: clean
clean: ## remove what was built; data stays
	rm -rf bin dist
	$(GO) clean -testcache -fuzzcache
