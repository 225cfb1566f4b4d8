#!/usr/bin/env bash
# Gives every property test many new cases.
#
#   scripts/properties.sh [PACKAGE...]   all properties, or those of these packages
#   SOAK_CHECKS=1000                     cases of each property
#   SOAK_LIMIT=300                       seconds after which a slow property gets no more cases
#   SOAK_FLAGS="-rapid.steps=100"        more flags for the test binaries
#   SOAK_BUILD="-race"                   more flags for "go test -c"
#
# A failure prints its seed, and leaves its case in testdata/rapid. Turn it into a script or a unit test in the commit
# that fixes it.
set -euo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go} checks=${SOAK_CHECKS:-1000} limit=${SOAK_LIMIT:-300} seed=${RAPID_SEED:-0}
unset SOAK_CHECKS # two tests of storage would play that many seeds
read -ra flags <<<"${SOAK_FLAGS:-}"
read -ra build <<<"${SOAK_BUILD:-}"
[[ ${SOAK_BUILD:-} != *-race* ]] || export CGO_ENABLED=1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failed=0 total=0 count=0

# properties PACKAGE: the tests that hand a property to rapid.
properties() {
  awk 'match($0, /^func Test[A-Za-z0-9_]*/) { name = substr($0, 6, RLENGTH - 5) } /rapid\.(Check|MakeCheck)\(/ { print name }' "$1"/*_test.go | sort -u
}

# check PACKAGE TEST: runs batches, each with a seed of its own, until there are enough cases or the time is over.
check() {
  local begin=$SECONDS done=0 batch
  count=$((count + 1))
  while ((done < checks && SECONDS - begin < limit)); do
    batch=$((checks - done < 500 ? checks - done : 500))
    if ! RAPID_SEED=$((seed == 0 ? 0 : seed + done * 1000)) \
      env -C "$1" "$work/test" -test.run "^$2\$" -test.timeout 15m -rapid.checks="$batch" "${flags[@]}" >"$work/out" 2>&1; then
      echo "FAIL $1 $2"
      head -c 200000 "$work/out"
      failed=1
      return
    fi
    done=$((done + batch)) total=$((total + batch))
  done
  echo "ok   $1 $2, $done cases ($((SECONDS - begin)) s)"
}

mapfile -t packages < <(grep -rl --include='*_test.go' 'pgregory.net/rapid"' "${@:-.}" | xargs -rn1 dirname | sort -u)
[ ${#packages[@]} -gt 0 ] || { echo "no property tests found" >&2; exit 1; }
for pkg in "${packages[@]}"; do
  pkg=./${pkg#./}
  $GO test -c -vet=off "${build[@]}" -o "$work/test" "$pkg"
  for name in $(properties "$pkg"); do
    check "$pkg" "$name"
  done
done
echo "checked: $total cases of $count properties"
exit "$failed"
