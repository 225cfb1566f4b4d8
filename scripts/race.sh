#!/usr/bin/env bash
# Prints -race if this machine can link the race detector, or if TESTKIT_NEED_ALL demands it.
# Otherwise it adds the detector to what "make test-all" has left out (internal/testkit/missing.go).
set -euo pipefail
if [ -n "${TESTKIT_NEED_ALL:-}" ] || echo '#include <stdlib.h>' | "$(${GO:-go} env CC)" -E - >/dev/null 2>&1; then
  echo -race
  exit
fi
echo "this machine lacks a C compiler: the tests run without the race detector" >&2
printf 'a C compiler\tapt-get install gcc libc6-dev\trace the race detector\n' >>"${TESTKIT_LEFT_OUT:-/dev/null}"
