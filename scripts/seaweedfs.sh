#!/usr/bin/env bash
# Prints the path of weed, the program of SeaweedFS, which is the S3 store of the tests.
#
# That is the one in the PATH, if there is one. Otherwise micromamba installs it from conda-forge, once, into the
# user's cache directory. The exit code is 3 if this machine has no micromamba, or that cannot install it.
set -euo pipefail
if command -v weed; then
  exit
fi
version=4.18
dir=${XDG_CACHE_HOME:-$HOME/.cache}/tidemark-clients/seaweedfs-$version
if [ ! -e "$dir/complete" ]; then
  command -v micromamba >/dev/null || exit 3
  mkdir -p "$(dirname "$dir")"
  # Two suites may ask at the same moment.
  exec 9>"$dir.lock"
  flock 9
fi
if [ ! -e "$dir/complete" ]; then
  rm -rf "$dir"
  micromamba create --yes --quiet --prefix "$dir" --override-channels --channel conda-forge "seaweedfs=$version" >&2 || exit 3
  touch "$dir/complete"
fi
echo "$dir/bin/weed"
