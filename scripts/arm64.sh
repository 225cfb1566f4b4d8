#!/usr/bin/env bash
# Runs the node's tests and the kill test on arm64, under QEMU. That checks the instructions and the system calls of
# arm64, but not its weaker memory ordering.
set -euo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}
if ! command -v qemu-aarch64-static >/dev/null; then
  echo "FAIL arm64: apt-get install qemu-user-static"
  exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CGO_ENABLED=0 TESTKIT_TARGET=test TESTKIT_BIN=$work/tidemark RAPID_CHECKS=10 TESTKIT_ONE_SEED=1

# emulated NAME PACKAGE GO-ARGUMENT...: builds for arm64, and writes $work/NAME, which runs the result under QEMU.
# The program gets that script as its name, so it can re-execute itself without binfmt_misc.
emulated() {
  cat >"$work/$1" <<'END'
#!/bin/sh
exec qemu-aarch64-static -0 "$0" "$0.arm64" "$@"
END
  chmod +x "$work/$1"
  GOARCH=arm64 $GO "${@:3}" -o "$work/$1.arm64" "$2"
}

emulated tidemark ./cmd/tidemark build
emulated kills ./test/cluster test -c -vet=off
failed=0
GOARCH=arm64 $GO test -vet=off -count=1 -p 1 -timeout 120m -exec qemu-aarch64-static ./internal/node/... || failed=1
env -C test/cluster "$work/kills" -test.timeout 60m || failed=1
exit "$failed"
