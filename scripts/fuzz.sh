#!/usr/bin/env bash
# Runs every fuzz target of the module for a while, two side by side on one core each.
#
#   scripts/fuzz.sh [PACKAGE...]      all targets, or those of these packages
#   FUZZ_TIME=5m FUZZ_JOBS=8 ...      how long each (1s), how many at once (2)
#   FUZZ_LIBRARIES=1 ...              let the coverage of libraries guide the fuzzer too
#
# What a target finds interesting is kept in Go's build cache (fuzz/ below "go
# env GOCACHE"), so a later run goes on from there. A failing input is kept in the
# package's testdata/fuzz and reproduced by a plain "go test" from then on:
# commit it with the fix.
set -euo pipefail
cd "$(dirname "$0")/.."
export CGO_ENABLED=0 GO=${GO:-go} FUZZ_TIME=${FUZZ_TIME:-1s}
jobs=${FUZZ_JOBS:-2}
work=$(mktemp -d)
export work
trap 'rm -rf "$work"' EXIT
cache=$($GO env GOCACHE)/fuzz
export cache

# run PACKAGE TARGET BINARY: one line, or all of the output where it fails.
# Minimizing by count: with Go's default, a minute each, a target of big inputs
# spends its time on making them smaller (a record batch: 15 inputs a second
# instead of 6,000).
#
# A run by time can end without a result in two ways. Go first runs the inputs that
# it knows, and passes if the time is over before it has tried a new one. And Go before
# 1.27 may report the end of the time as a failure (golang/go#75804). In both cases the
# target runs again for a number of inputs, which no clock can cut short.
run() {
  local pkg=$1 name=$2 bin=$3 limit=$FUZZ_TIME out status known ran
  for _ in time number; do
    # The deadline is for a target that hangs.
    out=$(cd "$pkg" && GOMAXPROCS=1 timeout -k 5 "$((600 + FUZZ_SECONDS))" "$bin" -test.run '^$' -test.fuzz "^$name\$" -test.fuzztime "$limit" \
      -test.fuzzminimizetime 200x -test.fuzzcachedir "$cache/$(cat "$bin.path")" -test.parallel 1 2>&1)
    status=$?
    known=$(sed -nE 's|.*baseline coverage: [0-9]+/([0-9]+) .*|\1|p' <<<"$out" | tail -1)
    ran=$(sed -nE 's/.*, execs: ([0-9]+) .*/\1/p' <<<"$out" | tail -1)
    if ((status == 0 && ran > known)); then
      printf 'ok   %s %s: %d known inputs, %d new ones\n' "$pkg" "$name" "$((known))" "$((ran - known))"
      return 0
    fi
    if ((status != 0)) && [[ $out != *'context deadline exceeded'* || $out == *'Failing input written'* ]]; then
      break
    fi
    limit=$((known + 3000))x
  done
  printf 'FAIL %s %s\n%s\n' "$pkg" "$name" "$out"
  return 1
}
export -f run

FUZZ_SECONDS=$(awk -v t="$FUZZ_TIME" 'BEGIN { n = t + 0; if (t ~ /m$/) n *= 60; if (t ~ /h$/) n *= 3600; print int(n) }')
export FUZZ_SECONDS

mapfile -t files < <(grep -rlE --include='*_test.go' '^func Fuzz[A-Za-z0-9_]*\(' "${@:-.}" | grep -v -e /node_modules/ -e '^./data/' | sort)
[ ${#files[@]} -gt 0 ] || { echo "no fuzz targets found" >&2; exit 1; }
mapfile -t packages < <(for f in "${files[@]}"; do echo "./$(dirname "${f#./}")"; done | sort -u)

# "go test -fuzz" would compile the standard library, kgo and SQLite once more, to count their coverage.
module=$($GO list -m)
instrument=(-gcflags "$module/...=-d=libfuzzer -dwarf=false")
if [ -n "${FUZZ_LIBRARIES:-}" ]; then
  instrument=(-fuzz .)
fi

# One instrumented binary for each package serves all of its targets. The linker uses one core, so several run at once.
for pkg in "${packages[@]}"; do
  bin=$work/$(tr / _ <<<"${pkg#./}").test
  echo "-o $bin $pkg" >>"$work/builds"
  echo "$module/${pkg#./}" >"$bin.path"
  sed -nE 's/^func (Fuzz[A-Za-z0-9_]*)\(.*/\1/p' "$pkg"/*_test.go | sort -u | while read -r name; do
    echo "$pkg $name $bin"
  done
done >"$work/targets"
xargs -P "$jobs" -L 1 "$GO" test -vet=off -c "${instrument[@]}" -ldflags=-w <"$work/builds"
echo "$(wc -l <"$work/targets") fuzz targets, $FUZZ_TIME each, $jobs at once"

# xargs goes on after a failure and reports it at the end.
xargs -P "$jobs" -L 1 bash -c 'run "$@"' fuzz <"$work/targets"
