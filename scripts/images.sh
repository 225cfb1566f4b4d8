#!/usr/bin/env bash
# Builds the images tidemark and tidemark-compat, and runs them under Docker and under the Kafka modules of
# Testcontainers. It needs Docker, Go, Java with Maven, and Python. VERSION is the release that the binary must name,
# and SOURCE the address of the repository, for a label.
#
# test/packaging checks the same files in more detail, but without Docker.
set -euo pipefail
cd "$(dirname "$0")/.."
programs=$PWD/test/packaging/testdata/testcontainers
scratch=$(mktemp -d)
container=

clean_up() {
  if [ -n "$container" ]; then
    docker logs --tail 40 "$container" >&2 || true
    docker rm --force --volumes "$container" >/dev/null
  fi
  docker network rm "$network" >/dev/null
  rm -rf "$scratch"
}
network=$(docker network create --internal "tidemark-check-$$")
trap clean_up EXIT

# check_image runs the image $1 with a read-only root. The other arguments are a command that must work in it.
check_image() {
  local image=$1 tries=0
  shift
  container=$(docker run --detach --read-only --network "$network" --network-alias kafka "$image")
  until [ "$(docker inspect --format '{{.State.Health.Status}}' "$container")" = healthy ]; do
    [ $((tries += 1)) -lt 60 ] || return 1
    sleep 1
  done
  docker exec "$container" "$@"
  docker exec "$container" /tidemark version | grep -F "${VERSION:-}"
  docker exec "$container" /tidemark topic create first
  echo hello | docker exec --interactive "$container" /tidemark produce first
  [ "$(docker run --rm --network "$network" tidemark consume first --exit-at-end -b kafka:9092)" = hello ]
  docker cp "$container:/etc/ssl/certs/ca-certificates.crt" "$scratch/roots.pem"
  grep -q 'BEGIN CERTIFICATE' "$scratch/roots.pem"
  docker stop "$container" >/dev/null
  [ "$(docker inspect --format '{{.State.ExitCode}}' "$container")" = 0 ]
  docker rm --volumes "$container" >/dev/null
  container=
}

build=(docker build -f packaging/Dockerfile --build-arg VERSION="${VERSION:-}")
build+=(--label "org.opencontainers.image.revision=$(git rev-parse HEAD)")
[ -z "${SOURCE:-}" ] || build+=(--label "org.opencontainers.image.source=$SOURCE")
"${build[@]}" -t tidemark .
"${build[@]}" --target compat -t tidemark-compat .
check_image tidemark tidemark topic list
check_image tidemark-compat sh -c 'nc -z localhost 9092 && /opt/kafka/bin/kafka-topics.sh --list --bootstrap-server localhost:9092'

# Each program starts the image with its module, and then runs the client with the address that the module names.
make build
cat >"$scratch/client" <<'END'
#!/bin/sh -e
bin/tidemark topic create first -b "$1"
echo hello | bin/tidemark produce first -b "$1"
[ "$(bin/tidemark consume first --exit-at-end -b "$1")" = hello ]
END
chmod +x "$scratch/client"
cp "$programs"/* "$scratch"

mvn --quiet --batch-mode --file "$scratch/pom.xml" dependency:copy-dependencies -DoutputDirectory="$scratch/jars"
java -cp "$scratch/jars/*" "$scratch/Start.java" "$scratch/client"

(cd "$scratch" && go mod init start && go get github.com/testcontainers/testcontainers-go/modules/kafka@v0.44.0 && go build -o start start.go)
"$scratch/start" "$scratch/client"

python3 -m venv "$scratch/venv"
"$scratch/venv/bin/pip" install --quiet testcontainers==4.15.0
"$scratch/venv/bin/python" "$scratch/start.py" "$scratch/client"
echo "both images work under Docker, and the modules for Java, Go and Python start tidemark-compat"
