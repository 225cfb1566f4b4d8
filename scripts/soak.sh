#!/usr/bin/env bash
# Runs what is too slow for the gate, and looks for what the gate's fixed seeds cannot find: many new cases of each
# property, fuzzing, sabotaged builds, older releases, Apache Kafka's own tests, and the suites again and again.
# .github/workflows/soak.yml runs it every night.
#
#   scripts/soak.sh [PACKAGE...]      all of that, or the property tests of these packages
#   scripts/soak.sh --parts           the names of the parts
#   SOAK_CHECKS=20000 SOAK_ROUNDS=5   cases of each property, runs of the faults suite
#   SOAK_PARTS="faults tiered"        only these parts
#   SOAK_SEEDS=3                      runs of the cluster suite
#   SOAK_FUZZ=2m                      how long each fuzz target runs
#   SOAK_SIMULATOR=2h                 how long the simulator plays new seeds
#   SOAK_OPERATOR=1h                  how long the random operator of test/cluster works
#   SOAK_LIMIT=300                    seconds after which a dear property gets no more cases
#   SOAK_FLAGS="-rapid.steps=100"     more flags for the test binaries
#   SOAK_BUILD="-race"                more flags for "go test -c"
#
# A failure says how to play it again and leaves its case in testdata/rapid: make
# it a script or a unit test in the commit that mends it.
set -euo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go} checks=${SOAK_CHECKS:-20000} rounds=${SOAK_ROUNDS:-5} seeds=${SOAK_SEEDS:-3} limit=${SOAK_LIMIT:-300}
unset RAPID_SEED TESTKIT_SEED # new cases
unset SOAK_CHECKS             # two tests of storage would play that many seeds in every part
export TESTKIT_NEED_ALL=1     # a part that this machine cannot run fails, and is not reported as "ok"
read -ra flags <<<"${SOAK_FLAGS:-}"
read -ra build <<<"${SOAK_BUILD:-}"
[[ ${SOAK_BUILD:-} != *-race* ]] || export CGO_ENABLED=1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failed=0

# properties PACKAGE: the tests that hand a property to rapid.
properties() {
  awk 'match($0, /^func Test[A-Za-z0-9_]*/) { name = substr($0, 6, RLENGTH - 5) } /rapid\.(Check|MakeCheck)\(/ { print name }' "$1"/*_test.go | sort -u
}

# report WHAT STATUS SECONDS [BYTES]: one line, and the output where it failed.
report() {
  if [ "$2" = 0 ]; then
    echo "ok   $1 ($3 s)"
  else
    echo "FAIL $1 ($3 s)"
    head -c "${4:-200000}" "$work/out"
    failed=1
  fi
}

# soak PACKAGE TEST: in portions, each with a seed of its own, until there are
# enough or the time is over.
soak() {
  local begin=$SECONDS done=0 status=0
  while [ "$done" -lt "$checks" ] && [ $((SECONDS - begin)) -lt "$limit" ] && [ "$status" = 0 ]; do
    local portion=$((checks - done < 500 ? checks - done : 500))
    env -C "$1" "$work/test" -test.run "^$2\$" -test.timeout 15m -rapid.checks="$portion" "${flags[@]}" >"$work/out" 2>&1 || status=1
    done=$((done + portion))
  done
  report "$1 $2, $done cases" "$status" $((SECONDS - begin))
}

# step WHAT COMMAND...: runs the command, and shows what it says that it has checked.
step() {
  local what=$1 begin=$SECONDS status=0
  shift
  "$@" >"$work/out" 2>&1 || status=1
  report "$what" "$status" $((SECONDS - begin)) 5000000
  grep -o 'checked: .*' "$work/out" || true
}

# slow ARGUMENT...: "go test" with the slow tests, and with Apache Kafka as a second peer.
slow() { TESTKIT_SOAK=1 $GO test -count=1 "$@"; }

part_properties() {
  mapfile -t packages < <(grep -rl --include='*_test.go' 'pgregory.net/rapid"' "${@:-.}" | xargs -n1 dirname | sort -u)
  for pkg in "${packages[@]}"; do
    pkg=./${pkg#./}
    $GO test -c "${build[@]}" -o "$work/test" "$pkg"
    for name in $(properties "$pkg"); do
      soak "$pkg" "$name"
    done
  done
}

part_logs() {
  SOAK_CHECKS=$((checks / 4)) step "replicas on real logs, $((checks / 4)) seeds" \
    $GO test -count=1 -timeout 0 ./internal/node/storage/log -run '^TestReplicasOnRealLogs$'
  SOAK_CHECKS=$((checks / 4)) step "leaders on one bucket, $((checks / 4)) seeds" \
    $GO test -count=1 -timeout 0 ./internal/node/storage/remote -run '^TestEveryTieredOffsetStaysReadable$'
  step "tiered logs, at every crash point" slow -timeout 60m ./internal/node/storage/log -run '^TestTieredLogSurvives'
}

part_fuzz() {
  FUZZ_LIBRARIES=1 FUZZ_TIME=${SOAK_FUZZ:-2m} scripts/fuzz.sh || failed=1
}

part_faults() {
  step "the series of a cluster" slow ./tidemarktest -run '^TestSeries'
  step "a small node whose memory is full" slow -v -timeout 30m ./test/faults -run '^TestASmallNodeStaysWithinItsMemory'
  for ((i = 1; i <= rounds; i++)); do
    step "faults, round $i of $rounds" $GO test -count=1 -timeout 30m ./test/faults
  done
}

part_cluster() {
  for ((i = 1; i <= seeds; i++)); do
    step "cluster, seed $i of $seeds" $GO test -count=1 -v -timeout 60m ./test/cluster -soak
  done
}

part_simulator() {
  step "the simulator" $GO run ./internal/sim/cmd/sim search -must-reach -for "${SOAK_SIMULATOR:-2h}"
  step "the simulator's replay" $GO run ./internal/sim/cmd/sim repeat -runs 200
}

part_sabotages() {
  step "builds with one rule broken" slow -timeout 180m ./test/sabotage
}

part_releases() {
  step "the binaries of all releases" slow -timeout 90m ./test/releases
}

part_race() {
  step "all unit tests and the examples, with the race detector" make race-all SEED=0
}

# emulated NAME PACKAGE GO-ARGUMENT...: builds for arm64, and writes $work/NAME, which runs the result under QEMU.
# The program gets that script as its name, so it can re-execute itself without binfmt_misc.
emulated() {
  cat >"$work/$1" <<'END'
#!/bin/sh
exec qemu-aarch64-static -0 "$0" "$0.arm64" "$@"
END
  chmod +x "$work/$1"
  GOARCH=arm64 step "$1, built for arm64" $GO "${@:3}" -o "$work/$1.arm64" "$2"
}

# QEMU checks the instructions and the system calls of arm64, but not its weaker memory ordering.
part_arm64() {
  local -x CGO_ENABLED=0 TESTKIT_TARGET=test TESTKIT_BIN=$work/tidemark RAPID_CHECKS=10 TESTKIT_ONE_SEED=1
  if ! command -v qemu-aarch64-static >/dev/null; then
    echo "FAIL arm64: apt-get install qemu-user-static"
    failed=1
    return
  fi
  emulated tidemark ./cmd/tidemark build
  emulated kills ./test/cluster test -c -vet=off
  GOARCH=arm64 step "the node's unit tests on arm64" \
    $GO test -vet=off -count=1 -p 1 -timeout 120m -exec qemu-aarch64-static ./internal/node/...
  step "a cluster under kills on arm64" env -C test/cluster "$work/kills" -test.timeout 60m
}

part_apache-kafka() {
  test/apachekafka/run.sh || failed=1
}

part_operator() {
  step "the random operator" $GO test -count=1 -v -timeout 0 ./test/cluster -run '^TestRandomOperator$' -operator.for="${SOAK_OPERATOR:-1h}"
}

part_used() {
  step "a used cluster" $GO test -count=1 -v -timeout 120m ./test/cluster -soak -used
  step "the random operator on a used cluster" \
    $GO test -count=1 -v -timeout 0 ./test/cluster -used -run '^TestRandomOperator$' -operator.for="${SOAK_OPERATOR:-1h}"
}

part_leaks() {
  step "the random operator on a used cluster, without restarts" $GO test -count=1 -v -timeout 0 ./test/cluster -used \
    -run '^TestRandomOperator$' -operator.restarts=false -operator.for="${SOAK_OPERATOR:-1h}"
}

part_slips() {
  step "the whole table of slips" $GO test -count=1 -v -timeout 0 ./test/slips -cells .
}

part_late() {
  step "the suites on nodes that are late" \
    scripts/late.sh -p 3 -timeout 30m ./test/{access,cases,cluster,conformance,console,groups,incidents,logins,manual,nodes,permissions,push,tiered,users}
}

part_frameworks() {
  step "frameworks" $GO test -count=1 -v -timeout 90m ./test/frameworks -soak
  step "frameworks on Apache Kafka" $GO test -count=1 -v -timeout 90m ./test/frameworks -soak -kafka -duration=2m
}

# A part of its own, so that a machine that cannot run Kubernetes fails nothing else.
part_containers() {
  if [[ $(test/peers/kubernetes lacks) == "the program "* ]] && command -v micromamba >/dev/null; then
    step "the installation of Kubernetes" test/peers/kubernetes install
  fi
  step "the chart, the image and the compose files" $GO test -count=1 -timeout 120m ./test/soak/containers
}

part_systemd() {
  step "the packages under a real systemd" $GO test -count=1 -timeout 30m ./test/soak/systemd
}

part_fleet() {
  step "the consumer alerts, on real consumers" $GO test -count=1 -v -timeout 60m ./test/soak/fleet
}

part_long() {
  mapfile -t packages < <($GO list ./test/soak/... | grep -vE '/(containers|fleet|systemd)$')
  step "test/soak" $GO test -count=1 -p 1 -timeout 90m "${packages[@]}"
  step "the slow commands of the manual" slow -timeout 30m ./test/manual
  step "tidemarktest in another module" slow -timeout 30m ./test/throwaway
}

part_tools() {
  step "the operator's tools and the library on Apache Kafka" \
    slow -p 1 -parallel 1 -timeout 60m ./internal/cli/... ./internal/ops/... ./consumer/... ./examples/...
  step "incidents, on Apache Kafka too" slow -parallel 2 -timeout 60m ./test/incidents
  step "push and the outbox, on Apache Kafka too" slow -parallel 2 -timeout 30m ./test/push
  step "the reporters, with ACLs, Spring Boot 3 and the new protocol of groups too" slow -parallel 1 -timeout 30m ./test/reporters
}

part_mirrors() {
  for version in 4.4.0 4.3.1; do
    KAFKA_VERSION=$version step "mirrors of Apache Kafka $version" slow -parallel 1 -timeout 60m ./test/mirror
  done
}

part_tiered() {
  step "tiered storage, with Kafka's clients and beside Apache Kafka" slow -parallel 2 -timeout 60m ./test/tiered
}

part_clients() {
  step "permissions, compared with Apache Kafka" slow -timeout 30m ./test/permissions
  step "clients, groups, Kafka's tools, logins, ACLs, the console and the field cases, on Apache Kafka too" \
    slow -p 1 -timeout 60m ./internal/testkit ./test/{conformance,logins,access,console,cases,groups,schemas}
}

all="simulator sabotages releases race arm64 apache-kafka properties logs fuzz faults cluster operator used leaks slips late"
all+=" frameworks fleet long containers systemd tools mirrors tiered clients"
if [ "${1:-}" = --parts ]; then
  echo "$all"
  exit
fi
if [ $# -gt 0 ]; then
  part_properties "$@"
  exit "$failed"
fi
read -ra parts <<<"${SOAK_PARTS:-$all}"
for part in "${parts[@]}"; do
  if ! declare -F "part_$part" >/dev/null; then
    echo "soak.sh: there is no part \"$part\"; the parts are: $all" >&2
    exit 2
  fi
done
for part in "${parts[@]}"; do
  "part_$part"
done
exit "$failed"
