#!/usr/bin/env bash
# Runs Apache Kafka's own integration tests on Tidemark, and prints the counts. README.md has the variables.
#
#   run.sh                               all of classes.tsv, on bin/tidemark
#   run.sh SUITE | CLASS[#METHODS] ...   a part of it: run.sh quotas 'FetchRequestTest#testZStd.*'
#   run.sh --report                      judges the last results again, after a change to known.tsv
#   run.sh --compile                     only compiles the shim
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
PEERS=${PEERS:-${XDG_CACHE_HOME:-$HOME/.cache}/kafka-peer}
TIDEMARK=${TIDEMARK-$here/../../bin/tidemark}
RESULTS=${RESULTS:-$here/../../bin/apache-kafka}
light=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC)

die() { echo "run.sh: $*" >&2; exit 2; }
need() { command -v "$1" >/dev/null || die "$1 is missing (install $2)"; }
digest() { cat "$@" | sha256sum | cut -c1-12; }

# Both are named after what they are made from, so checkouts can share the cache.
jars=$PEERS/tests-$(digest "$here/pom.xml")
shim=$jars/shims/$(digest "$here"/shim/*.java).jar
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

install() {
  [ ! -d "$jars" ] || return 0
  need mvn "Maven 3.10"
  # The Kerberos server would bring a second, older Bouncy Castle.
  MAVEN_OPTS="${MAVEN_OPTS:-${light[*]}}" mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies \
    -DexcludeArtifactIds=bcprov-jdk15on -DoutputDirectory="$jars.part$$" >&2 </dev/null
  mv -T "$jars.part$$" "$jars" 2>/dev/null || rm -rf "$jars.part$$" # another was faster
}

compile() {
  [ ! -f "$shim" ] || return 0
  need javac "JDK 25"
  # The warnings "path" and "classfile" are about the jars, and not about the shim.
  javac "${light[@]/#/-J}" -Xlint:all,-path,-classfile -Werror -proc:none -cp "$jars/*" -d "$tmp/classes" \
    "$here"/shim/*.java
  echo 'Premain-Class: shim.Agent' >"$tmp/manifest"
  mkdir -p "$jars/shims"
  jar cfm "$shim.part$$" "$tmp/manifest" -C "$tmp/classes" .
  mv "$shim.part$$" "$shim"
}

# Runs a command with only loopback, and in a directory in memory. No process that it starts outlives it.
isolated() {
  local namespaces=(--net --pid --kill-child --mount-proc)
  [ "$(id -u)" = 0 ] || namespaces+=(--map-root-user)
  mkdir "$tmp/data"
  # shellcheck disable=SC2016
  unshare "${namespaces[@]}" sh -ec 'ip link set lo up; mount -t tmpfs tmpfs "$0"; cd "$0"; exec "$@"' "$tmp/data" "$@"
}

run() {
  need unshare util-linux
  need ip iproute2
  local binary=''
  if [ -n "$TIDEMARK" ]; then
    [ -x "$TIDEMARK" ] || die "$TIDEMARK is missing (make build)"
    binary=$tmp/tidemark # a copy, so that a build does not change it during the run
    cp "$TIDEMARK" "$binary"
  fi
  mkdir -p "$RESULTS"
  RESULTS=$(realpath "$RESULTS")
  rm -f "$RESULTS"/{results.tsv,java.log,*.failure}
  echo "127.0.0.1 localhost $(hostname)" >"$tmp/hosts" # in the place of DNS
  isolated java "${light[@]}" -XX:ReservedCodeCacheSize=240m -XX:-UsePerfData -Xms1g -Xmx4g -Xss4m \
    --enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow \
    --add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED \
    -Djava.io.tmpdir="$tmp/data" -Djdk.net.hosts.file="$tmp/hosts" -Dnet.sf.ehcache.skipUpdateCheck=true \
    -Dlog4j2.configurationFile="$here/log4j2.properties" \
    -Dshim.binary="$binary" -Dshim.lists="$here" -Dshim.results="$RESULTS" \
    -javaagent:"$shim" -cp "$shim:$jars/*" shim.Runner "$@" </dev/null
}

report() {
  java "${light[@]}" -Dshim.binary="$TIDEMARK" -Dshim.lists="$here" -Dshim.results="$RESULTS" -cp "$shim" shim.Report
}

case ${1:-} in
  --compile) install; compile ;;
  --report) install; compile; report ;;
  -*) sed -n '2,7s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
  *) install; compile; run "$@"; report ;;
esac
