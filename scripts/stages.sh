#!/usr/bin/env bash
# Runs make targets one after another, to the end although one fails, and says at
# the end what each took, which data races it found, and which tests this machine
# could not run. Fails if a stage did.
#
#   scripts/stages.sh needs lint unit
set -euo pipefail
cd "$(dirname "$0")/.."
TIMEFORMAT='%R %U %S'
report='' failed=''
# See internal/testkit/missing.go.
TESTKIT_LEFT_OUT=$(mktemp)
export TESTKIT_LEFT_OUT
# A data race may not show again, and the end of the output is all that some CI systems keep.
races=$(mktemp -d)
export GORACE="log_path=$races/report ${GORACE:-}"
trap 'rm -rf "$TESTKIT_LEFT_OUT" "$races"' EXIT

# Prints the reports of the race detector, and then the two accesses of each program's first report in short.
data_races() {
  cat "$races"/report.*
  awk 'FNR == 1 { accesses = 0; frames = 0 }
    / at 0x.* by / { frames = accesses++ < 2 ? 4 : 0; if (frames) print }
    /^$/ { frames = 0 }
    /^      / && frames > 0 { print "  " $1; frames-- }' "$races"/report.*
}

# Prints each thing that is missing, and below it the tests of each package that lacked it.
left_out() {
  awk -F'\t' -v OFS='\t' 'match($3, / [^\/]*/) { $3 = substr($3, 1, RSTART + RLENGTH - 1) } 1' "$TESTKIT_LEFT_OUT" | # without subtests
    LC_ALL=C sort -u | awk -F'\t' '
    $1 != what { what = $1; pkg = ""; printf "\n  without %s (%s):", $1, $2 }
    { name = $3; sub(/^[^ ]+ /, "", name); split($3, word, " ") }
    word[1] != pkg { pkg = word[1]; printf "\n    %s:", pkg; column = 5 + length(pkg) }
    column + length(name) >= 100 { printf "\n     "; column = 5 }
    { printf " %s", name; column += 1 + length(name) }
    END { print "\n" }'
}

for stage in "$@"; do
  echo "=== $stage"
  state=ok
  # The stage writes to descriptors 3 and 4, so that only bash's own times are caught.
  { took=$({ time "${MAKE:-make}" --no-print-directory "$stage" 1>&3 2>&4; } 2>&1); } 3>&1 4>&2 || { state=FAILED failed+=" $stage"; }
  read -r wall user system <<<"${took##*$'\n'}"
  report+=$(printf '%-12s %-7s %7.0f s %7.0f s CPU' "$stage" "$state" "$wall" "$(awk -v a="$user" -v b="$system" 'BEGIN {print a + b}')")$'\n'
done
if compgen -G "$races/report.*" >/dev/null; then
  data_races
fi
printf '\n%s' "$report"
passed="all tests passed"
if [ -s "$TESTKIT_LEFT_OUT" ]; then
  printf '\nLEFT OUT, whole or in part:'
  left_out
  passed="the tests that this machine can run passed; those above were left out"
fi
if [ -n "$failed" ]; then
  echo "FAILED:$failed" >&2
  exit 1
fi
echo "$passed"
