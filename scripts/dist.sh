#!/usr/bin/env bash
# Builds archives, packages, the Helm chart and the reporters with one version, and prints their paths.
#
#   scripts/dist.sh DIRECTORY [FORMAT...]   tar, deb, rpm, chart, jar, wheel, sums; all of them by default
#   VERSION=1.2.3                           without one, the packages are named for the commit
#   PLATFORMS="linux/amd64 darwin/arm64"    Linux and macOS on amd64 and arm64 by default
#   BIN=bin/tidemark                        pack this binary, for this machine's platform alone
#   MAINTAINER="Name <address>"             of the packages; whoever builds them by default
set -euo pipefail
umask 022
mkdir -p "$1"
out=$(cd "$1" && pwd)
shift
formats=" ${*:-tar deb rpm chart jar wheel sums} "
GO=${GO:-go} BIN=${BIN:+$(realpath "$BIN")}
export CGO_ENABLED=0
cd "$(dirname "$0")/.."

release=${VERSION:-}
version=${release:-0.0.0-$(TZ=UTC git log -1 --format=%cd.g%h --date=format-local:%Y%m%d%H%M%S 2>/dev/null || echo devel)}
if [[ ! $version =~ ^[0-9][0-9A-Za-z.+~-]*$ ]]; then
  echo "VERSION=$version is no version for a package: write one like 1.2.3 or 1.2.3-rc1" >&2
  exit 1
fi
maintainer=${MAINTAINER:-$(git config user.name || id -un) <$(git config user.email || echo "$(id -un)@localhost")>}
platforms=${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}
[ -z "$BIN" ] || platforms=$($GO env GOOS)/$($GO env GOARCH)

for need in jar:mvn wheel:python3; do
  if [[ $formats = *" ${need%:*} "* ]] && ! command -v "${need#*:}" >/dev/null; then
    echo "building the reporter's ${need%:*} needs ${need#*:}" >&2
    exit 1
  fi
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
touch "$work/placeholder"
scripts/tree.sh "$work/placeholder" "$work/common"
# Archives and packages include the chart, so they get its version too.
charts=$work/common/share/doc/tidemark/packaging/helm
sed -E "s/^(version|appVersion): .*/\1: $version/" packaging/helm/tidemark/Chart.yaml >"$charts/tidemark/Chart.yaml"
made=()

keep() { # FILE
  mv "$1" "$out"
  made+=("$(basename "$1")")
}

chart() {
  tar -czf "$work/tidemark-$version.tgz" --owner=0 --group=0 --numeric-owner -C "$charts" tidemark
  keep "$work/tidemark-$version.tgz"
}

jar() {
  mkdir -p "$work/java/src"
  cp -R reporters/java/src/main "$work/java/src"
  sed "s|^  <version>.*|  <version>$version</version>|" reporters/java/pom.xml >"$work/java/pom.xml"
  mvn -q -B -f "$work/java" -Dcheckstyle.skip -Dmaven.test.skip package >&2
  keep "$work/java/target/tidemark-reporter-$version.jar"
}

wheel() {
  mkdir "$work/python"
  cp -R reporters/python/tidemark_reporter "$work/python"
  # PEP 440 allows a commit only as a local version.
  sed "s/^version = .*/version = \"${version/#0.0.0-/0.0.0+}\"/" reporters/python/pyproject.toml >"$work/python/pyproject.toml"
  python3 -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$work/wheel" "$work/python" >&2
  keep "$work"/wheel/*.whl
}

archive() { # TREE
  local name
  name=$(basename "$1").tar.gz
  tar -czf "$out/$name" --owner=0 --group=0 --numeric-owner -C "$work" "$(basename "$1")"
  made+=("$name")
}

package() { # TREE ARCH FORMAT
  local root=$work/root nfpm=$PWD/bin/nfpm
  # Not "go tool", which would compile the standard library again with flags of its own.
  $GO build -C tools -trimpath -o "$nfpm" github.com/goreleaser/nfpm/v2/cmd/nfpm
  mkdir -p "$root/made"
  cp -R "$1" "$root/usr"
  cp -R packaging/{nfpm.yaml,needrestart.conf,scripts} "$root"
  rm "$root/usr/install.sh"
  if [ "$3" = deb ]; then # Debian has its own names for these
    mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
    cp "$root/usr/share/doc/tidemark/LICENSE" "$root/usr/share/doc/tidemark/copyright"
  fi
  (cd "$root" && VERSION=$version ARCH=${2/%arm/arm7} MAINTAINER=$maintainer "$nfpm" package --packager "$3" --target made >/dev/null)
  keep "$root"/made/*
  rm -r "$root"
}

for platform in $platforms; do
  os=${platform%/*} arch=${platform#*/}
  tree=$work/tidemark_${version}_${os}_$arch
  cp -R "$work/common" "$tree"
  rm "$tree/bin/tidemark"
  if [ -n "$BIN" ]; then
    install -m 0755 "$BIN" "$tree/bin/tidemark"
  else
    GOOS=$os GOARCH=$arch $GO build -trimpath -ldflags "-w -X $($GO list -m)/internal/cli.version=$release" -o "$tree/bin/tidemark" ./cmd/tidemark
  fi
  [ "$os" = linux ] || rm -r "${tree:?}/lib"
  [[ $formats != *" tar "* ]] || archive "$tree"
  for format in deb rpm; do
    [[ $os != linux || $formats != *" $format "* ]] || package "$tree" "$arch" $format
  done
  rm -r "$tree"
done
for format in chart jar wheel; do
  [[ $formats != *" $format "* ]] || $format
done
if [ ${#made[@]} -eq 0 ]; then
  echo "none of the formats (${formats:1:-1}) is made for $platforms" >&2
  exit 1
fi
if [[ $formats = *" sums "* ]]; then
  (cd "$out" && sha256sum "${made[@]}" >SHA256SUMS)
  made+=(SHA256SUMS)
fi
printf '%s\n' "${made[@]/#/$out/}"
