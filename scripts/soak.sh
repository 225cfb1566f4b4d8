#!/usr/bin/env bash
# Looks for what the gate cannot see: property tests with many new cases, minutes
# for each fuzz target, the faults and cluster suites again and again, all of test/frameworks, and test/soak,
# whose tests take minutes each. It is no part of the gate, which draws the same cases on every run.
#
#   scripts/soak.sh [PACKAGE...]      all of that, or the property tests of these packages
#   SOAK_CHECKS=20000 SOAK_ROUNDS=5   cases of each property, runs of the faults suite
#   SOAK_FUZZ=2m                      how long each fuzz target runs
#   SOAK_OPERATOR=1h                  how long the random operator of test/cluster works
#   SOAK_LIMIT=300                    seconds after which a dear property gets no more cases
#   SOAK_FLAGS="-rapid.steps=100"     more flags for the test binaries
#   SOAK_BUILD="-race"                more flags for "go test -c"
#
# A failure says how to play it again and leaves its case in testdata/rapid: make
# it a script or a unit test in the commit that mends it.
set -euo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go} checks=${SOAK_CHECKS:-20000} rounds=${SOAK_ROUNDS:-5} limit=${SOAK_LIMIT:-300}
unset RAPID_SEED TESTKIT_SEED # new cases
read -ra flags <<<"${SOAK_FLAGS:-}"
read -ra build <<<"${SOAK_BUILD:-}"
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

mapfile -t packages < <(grep -rl --include='*_test.go' 'pgregory.net/rapid"' "${@:-.}" | xargs -n1 dirname | sort -u)
for pkg in "${packages[@]}"; do
  pkg=./${pkg#./}
  $GO test -c "${build[@]}" -o "$work/test" "$pkg"
  for name in $(properties "$pkg"); do
    soak "$pkg" "$name"
  done
done
if [ $# -eq 0 ]; then
  begin=$SECONDS status=0
  SOAK_CHECKS=$((checks / 4)) $GO test -count=1 -timeout 0 ./internal/node/storage/log -run '^TestReplicasOnRealLogs$' >"$work/out" 2>&1 || status=1
  report "replicas on real logs, $((checks / 4)) seeds" "$status" $((SECONDS - begin))
  begin=$SECONDS status=0
  SOAK_CHECKS=$((checks / 4)) $GO test -count=1 -timeout 0 ./internal/node/storage/remote -run '^TestEveryTieredOffsetStaysReadable$' >"$work/out" 2>&1 || status=1
  report "leaders on one bucket, $((checks / 4)) seeds" "$status" $((SECONDS - begin))
  begin=$SECONDS status=0
  TESTKIT_SOAK=1 $GO test -count=1 ./internal/node/storage/log -run '^TestTieredLogSurvives' >"$work/out" 2>&1 || status=1
  report "power cuts and errors of tiered logs" "$status" $((SECONDS - begin))
  FUZZ_LIBRARIES=1 FUZZ_TIME=${SOAK_FUZZ:-2m} scripts/fuzz.sh || failed=1
  for ((i = 1; i <= rounds; i++)); do
    begin=$SECONDS status=0
    $GO test -count=1 -timeout 30m ./test/faults >"$work/out" 2>&1 || status=1
    report "faults, round $i of $rounds" "$status" $((SECONDS - begin))
  done
  for i in 1 2 3; do
    begin=$SECONDS status=0
    $GO test -count=1 -v -timeout 60m ./test/cluster -soak >"$work/out" 2>&1 || status=1
    report "cluster, seed $i of 3" "$status" $((SECONDS - begin))
    grep -o 'checked: .*' "$work/out" || true
  done
  begin=$SECONDS status=0
  $GO test -count=1 -v -timeout 0 ./test/cluster -run '^TestRandomOperator$' -operator.for="${SOAK_OPERATOR:-1h}" >"$work/out" 2>&1 || status=1
  grep -o 'checked: .*' "$work/out" || true
  report "the random operator" "$status" $((SECONDS - begin)) 5000000
  begin=$SECONDS status=0
  scripts/late.sh -p 3 -timeout 30m ./test/{access,cases,cluster,conformance,console,groups,incidents,logins,manual,nodes,permissions,push,users} >"$work/out" 2>&1 || status=1
  report "the suites on nodes that are late" "$status" $((SECONDS - begin)) 5000000
  for peer in "" "-kafka -duration=2m"; do
    begin=$SECONDS status=0
    # shellcheck disable=SC2086
    $GO test -count=1 -v -timeout 90m ./test/frameworks -soak $peer >"$work/out" 2>&1 || status=1
    report "frameworks${peer:+ on Apache Kafka}" "$status" $((SECONDS - begin))
    grep -o 'checked: .*' "$work/out" || true
  done
  begin=$SECONDS status=0
  $GO test -count=1 -p 1 -timeout 60m ./test/soak/... >"$work/out" 2>&1 || status=1
  report "test/soak" "$status" $((SECONDS - begin))
  begin=$SECONDS status=0
  TESTKIT_SOAK=1 $GO test -count=1 -timeout 30m ./test/manual >"$work/out" 2>&1 || status=1
  report "the slow commands of the manual" "$status" $((SECONDS - begin))
  begin=$SECONDS status=0
  TESTKIT_SOAK=1 $GO test -count=1 -p 1 -parallel 1 -timeout 60m ./internal/cli/... ./internal/ops/... ./consumer/... ./examples/... >"$work/out" 2>&1 || status=1
  report "the operator's tools and the library on Apache Kafka" "$status" $((SECONDS - begin))
  begin=$SECONDS status=0
  TESTKIT_SOAK=1 $GO test -count=1 -parallel 2 -timeout 60m ./test/incidents >"$work/out" 2>&1 || status=1
  report "incidents, on Apache Kafka too" "$status" $((SECONDS - begin))
  begin=$SECONDS status=0
  TESTKIT_SOAK=1 $GO test -count=1 -parallel 2 -timeout 30m ./test/push >"$work/out" 2>&1 || status=1
  report "push and the outbox, on Apache Kafka too" "$status" $((SECONDS - begin))
  begin=$SECONDS status=0
  TESTKIT_SOAK=1 $GO test -count=1 -timeout 30m ./test/permissions >"$work/out" 2>&1 || status=1
  report "permissions, compared with Apache Kafka" "$status" $((SECONDS - begin))
  begin=$SECONDS status=0
  TESTKIT_SOAK=1 $GO test -count=1 -p 1 -timeout 30m ./internal/node/storage/objstore ./test/tiered >"$work/out" 2>&1 || status=1
  report "tiered storage, with Kafka's consumer and dump-log" "$status" $((SECONDS - begin))
  begin=$SECONDS status=0
  TESTKIT_SOAK=1 $GO test -count=1 -timeout 30m ./test/diff -run '^TestTieredStorageAgainstKafka$' >"$work/out" 2>&1 || status=1
  report "tiered storage, compared with Apache Kafka" "$status" $((SECONDS - begin))
  for version in 4.4.0 4.3.1; do
    begin=$SECONDS status=0
    TESTKIT_SOAK=1 KAFKA_VERSION=$version $GO test -count=1 -parallel 1 -timeout 60m ./test/mirror >"$work/out" 2>&1 || status=1
    report "mirrors of Apache Kafka $version" "$status" $((SECONDS - begin))
  done
  begin=$SECONDS status=0
  TESTKIT_SOAK=1 $GO test -count=1 -p 1 -timeout 60m ./internal/testkit ./test/conformance ./test/logins ./test/access ./test/console ./test/cases ./test/groups ./test/schemas >"$work/out" 2>&1 || status=1
  report "clients, groups, Kafka's tools, logins, ACLs, the console and the field cases, on Apache Kafka too" "$status" $((SECONDS - begin))
fi
exit "$failed"
