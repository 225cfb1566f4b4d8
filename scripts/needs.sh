#!/usr/bin/env bash
# Makes sure that this machine has what the tests use beside Go, Apache Kafka's
# jars and the client libraries of other projects included.
#
# As root on Debian it installs missing packages, and SeaweedFS wherever micromamba is. Otherwise it says what is missing
# and how to get it, and the tests that need it are left out. With TESTKIT_NEED_ALL,
# as in CI, that is a failure.
set -euo pipefail

# program:package, why it is needed
needs=(
  "gcc:gcc:the race detector links with it"
  "g++:g++:confluent-kafka-javascript is compiled with it"
  "make:make:this file is run by it"
  "kcat:kcat:a client on librdkafka"
  "krb5kdc:krb5-kdc:a Kerberos server for the tests of GSSAPI"
  "kadmin.local:krb5-admin-server:makes its principals and keytabs"
  "kinit:krb5-user:gets tickets from it"
  "git:git:builds earlier releases"
  "openssl:openssl:the certificates of docs/operations/security.md"
  "curl:curl:the commands of the manual"
  "rpm:rpm:reads the .rpm"
  "groff:groff-base:reads the manual pages"
  "chromium:chromium:opens the console"
  "strace:strace:makes fsync fail"
  "mkfs.ext4:e2fsprogs:file systems that lose power"
  "mkfs.xfs:xfsprogs:file systems that fill up in another way"
  "ip:iproute2:networks that lose packets"
  "busybox:busybox:the programs of the image with a shell"
  "nc.openbsd:netcat-openbsd:the nc of that image"
  "mount:mount:file systems that lose power"
  "pgbouncer:pgbouncer:the outbox and the inbox behind a pooler"
  "mariadbd:mariadb-server-core:ledgers in MySQL; this package has the server without a service"
  "my_print_defaults:mariadb-client-core:makes the data directory of that server"
)

# program:minimum version, why it is needed. Debian's packages of these are too old, so they are only checked.
toolchains=(
  "java:25:Apache Kafka and its tools, to compare with"
  "javac:25:compiles reporters/java"
  "mvn:3.10:fetches Apache Kafka's jars"
  "node:26:KafkaJS and confluent-kafka-javascript"
  "npm:11:fetches them"
  "python3:3.15:confluent-kafka"
)

# Debian keeps the tools of root in directories that others may not search.
PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$0")/.."

for need in "${toolchains[@]}"; do
  IFS=: read -r program minimum why <<<"$need"
  if command -v "$program" >/dev/null; then
    version=$("$program" --version | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p)
    printf '%s\n' "$minimum" "$version" | sort -CV && continue
    echo "$program $version is too old for the tests ($why). Put $minimum or later into the PATH." >&2
    exit 1
  fi
  echo "$program is missing ($why). Put $minimum or later into the PATH." >&2
  [ -z "${TESTKIT_NEED_ALL:-}" ] || exit 1
  echo "The tests that need it are left out, and listed at the end." >&2
done

missing=() packages=()
for need in "${needs[@]}"; do
  IFS=: read -r program package why <<<"$need"
  if ! command -v "$program" >/dev/null; then
    missing+=("  $program ($why): apt-get install -y $package")
    packages+=("$package")
  fi
done
if command -v python3 >/dev/null && ! python3 -c 'import ensurepip' 2>/dev/null; then
  missing+=("  python3-venv (confluent-kafka): apt-get install -y python3-venv")
  packages+=(python3-venv)
fi
# header:package, why it is needed
headers=(
  "stdlib.h:libc6-dev:the race detector"
  "zlib.h:zlib1g-dev:confluent-kafka-javascript with gzip"
  "zstd.h:libzstd-dev:confluent-kafka-javascript with zstd"
)
for need in "${headers[@]}"; do
  IFS=: read -r header package why <<<"$need"
  if command -v gcc >/dev/null && ! echo "#include <$header>" | gcc -E - >/dev/null 2>&1; then
    missing+=("  the header $header ($why): apt-get install -y $package")
    packages+=("$package")
  fi
done
if ! compgen -G '/usr/lib/*/sasl2/libgssapiv2.so' >/dev/null; then
  missing+=("  libgssapiv2.so (Kerberos for kcat): apt-get install -y libsasl2-modules-gssapi-mit")
  packages+=(libsasl2-modules-gssapi-mit)
fi
# Debian keeps PostgreSQL's server programs out of the PATH, in a directory per version.
if ! command -v initdb >/dev/null && ! compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null; then
  missing+=("  initdb (the effect store's tests): apt-get install -y postgresql")
  packages+=(postgresql)
fi

if [ ${#missing[@]} -gt 0 ]; then
  if [ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null; then
    echo "installing what the tests need: ${packages[*]}"
    export DEBIAN_FRONTEND=noninteractive
    apt-get update -qq
    apt-get install -y -qq --no-install-recommends "${packages[@]}" libc6-dev zlib1g-dev libzstd-dev python3-venv >/dev/null
  else
    echo "Some tests need what this machine does not have:" >&2
    printf '%s\n' "${missing[@]}" >&2
    if [ -n "${TESTKIT_NEED_ALL:-}" ]; then
      echo "TESTKIT_NEED_ALL is set: install it, or run this as root on Debian." >&2
      exit 1
    fi
    echo "They are left out, and listed at the end." >&2
  fi
fi

# Once, before tests that run side by side would each fetch them.
if command -v java >/dev/null && command -v mvn >/dev/null; then
  test/peers/kafka install >/dev/null
  if command -v javac >/dev/null; then
    test/apachekafka/run.sh --compile # with all of javac's warnings as errors
  fi
fi
for kind in python node browser registry reporter spring; do
  scripts/clients.sh "$kind" >/dev/null || [ $? -eq 3 ] # the tests say what they leave out
done
# test/cluster builds these clients in a network namespace, where it cannot download them.
"${GO:-go}" -C test/conformance/clients mod download

# Debian has no SeaweedFS.
if ! scripts/seaweedfs.sh >/dev/null; then
  echo "The tests of tiered storage on S3 need SeaweedFS: put its program weed, or micromamba, into the PATH." >&2
  if [ -n "${TESTKIT_NEED_ALL:-}" ]; then
    echo "TESTKIT_NEED_ALL is set, so they cannot be left out." >&2
    exit 1
  fi
  echo "They are left out, and listed at the end." >&2
fi
