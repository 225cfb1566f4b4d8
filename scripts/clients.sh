#!/usr/bin/env bash
# Installs the client libraries of test/clients for the suites, and prints the directory they are in.
#
#   scripts/clients.sh python     a virtual environment: FOLDER/bin/python
#   scripts/clients.sh node       FOLDER/node_modules
#   scripts/clients.sh browser    the same, with what the tests load into a browser
#   scripts/clients.sh registry   both, with the clients of a schema registry
#   scripts/clients.sh reporter   a virtual environment with the clients and the checkers of reporters/python
#   scripts/clients.sh spring     the jars of Spring Boot in FOLDER/jars, and what Maven needs for reporters/java
#   scripts/clients.sh spring3    the jars of Spring Boot 3
#
# They stay in the user's cache directory, one directory for each set of versions, so
# that only the first run after a change of versions has to install them.
#
# The exit code is 3 if this machine lacks a program or a header that the libraries need.
set -euo pipefail
cd "$(dirname "$0")/../test/clients"
kind=${1:-}
case $kind in
  python) files=(requirements.txt) ;;
  node) files=(package.json package-lock.json) ;;
  browser) cd browser; files=(package.json package-lock.json) ;;
  registry) cd registry; files=(requirements.txt package.json package-lock.json) ;;
  reporter) cd reporter; files=(requirements.txt) ;;
  spring | spring3) cd spring; files=(pom.xml ../../../reporters/java/pom.xml) ;;
  *) echo "usage: $0 python|node|browser|registry|reporter|spring|spring3" >&2; exit 1 ;;
esac

can_install() {
  case $kind in
    spring | spring3) type mvn javac ;;
    python | reporter) python3 -c 'import ensurepip' ;;
    node) type node npm && printf '#include <%s>\n' zlib.h zstd.h | g++ -x c++ -E - ;;
    browser) type npm ;;
    registry) type node npm && python3 -c 'import ensurepip' ;;
  esac
}
can_install >/dev/null 2>&1 || exit 3

dir=${XDG_CACHE_HOME:-$HOME/.cache}/tidemark-clients/$kind-$(cat "${files[@]}" | sha256sum | cut -c1-12)
mkdir -p "$dir"
# Two suites may ask at the same moment.
exec 9>"$dir.lock"
flock 9

install_python() {
  python3 -m venv "$dir"
  "$dir/bin/python" -m pip install -q --disable-pip-version-check -r requirements.txt
}

# confluent-kafka-javascript wants to download a binary, or the sources of the
# libraries it needs. It is compiled here instead, from its own package and the
# system's libraries ("dynamic"), with the headers that came with node.
install_node() {
  local prefix
  prefix=$(dirname "$(dirname "$(readlink -f "$(command -v node)")")")
  [ -d "$prefix/include/node" ] || prefix=/usr
  cp "${files[@]}" "$dir"
  CKJS_LINKING=dynamic npm_config_nodedir=$prefix npm_config_build_from_source=@confluentinc/kafka-javascript \
    npm ci --prefix "$dir" --no-audit --no-fund --foreground-scripts >"$dir/install.log" 2>&1 || { tail -n 40 "$dir/install.log" >&2; return 1; }
}

install_browser() {
  cp "${files[@]}" "$dir"
  npm ci --prefix "$dir" --no-audit --no-fund --silent
}

# The package for JavaScript brings the libraries of several clouds for its encryption rules. No test loads them.
install_registry() {
  install_python
  cp package.json package-lock.json "$dir"
  npm ci --prefix "$dir" --no-audit --no-fund --silent --ignore-scripts
}

install_reporter() { install_python; }

maven() { MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC" mvn -q -B "$@"; }

install_spring3() { maven -P "$kind" dependency:copy-dependencies -DoutputDirectory="$dir/jars"; }

# A build without the sources fetches the library's plug-ins.
install_spring() {
  install_spring3
  cp ../../../reporters/java/{pom,checkstyle}.xml "$dir"
  maven -f "$dir/pom.xml" verify
}

if [ ! -e "$dir/complete" ]; then
  "install_$kind" >&2
  touch "$dir/complete"
fi
echo "$dir"
