#!/usr/bin/env bash
# Runs a command with the Go flags of "make run" and of the tests. All that is built with them shares one compilation.
#
#   scripts/quick.sh go test ./internal/node/wire
#
# They leave out the debugger's tables, and inline nothing in the tools and in the libraries that only the tools use.
# The node's packages are optimized as in a release. Profiles and stack traces work as usual.
set -euo pipefail
module=github.com/tidemark-io/tidemark
tools=(
  "$module"/{internal/cli,internal/console,internal/ops,test,examples}/...
  {modernc.org,github.com/jackc,github.com/go-sql-driver,github.com/spf13,github.com/gdamore}/...
)
if [[ ${GOFLAGS:-} != *-dwarf=false* ]]; then
  GOFLAGS="${GOFLAGS:-} -trimpath -ldflags=-w -gcflags=all=-dwarf=false"
  # The compiler and the linker end within seconds, so they collect garbage only when they have a gigabyte.
  GOFLAGS+=" '-toolexec=env GOGC=off GOMEMLIMIT=1GiB'"
  for packages in "${tools[@]}"; do
    GOFLAGS+=" '-gcflags=$packages=-dwarf=false -l'"
  done
fi
export GOFLAGS CGO_ENABLED=0
exec "$@"
