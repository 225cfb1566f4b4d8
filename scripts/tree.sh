#!/usr/bin/env bash
# Lays out all that is installed, as it lies below /usr, with the script that installs it.
# "make install", the archives and the packages all begin with this.
#
#   scripts/tree.sh BINARY DIRECTORY
set -euo pipefail
umask 022
mkdir -p "$2"/{bin,lib/systemd/system,share/doc/tidemark}
cp "$1" "$2/bin/tidemark"
tree=$(cd "$2" && pwd)
cd "$(dirname "$0")/.."

cp packaging/install.sh "$tree"
cp packaging/tidemark.service "$tree/lib/systemd/system"
CGO_ENABLED=0 "${GO:-go}" run -trimpath ./internal/cli/reference "$tree/share"
gzip -9nf "$tree"/share/man/man1/*.1
# The documents keep their paths, by which messages and other documents name them.
tar -cf - --exclude='*_test.go' --exclude=testdata ./*.md LICENSE docs examples consumer monitoring test/*.md \
  bench/README.md bench/results/[!lq]*.md packaging/{server.properties,needrestart.conf,Dockerfile,compat,compose,helm} |
  tar -xf - --no-same-owner -C "$tree/share/doc/tidemark"
chmod -R u=rwX,go=rX "$tree"
