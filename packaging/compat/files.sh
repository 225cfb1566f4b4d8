#!/usr/bin/env bash
# Writes into the directory $1 what the target compat of packaging/Dockerfile adds to the image: a shell, the programs
# that health checks use, and scripts at the paths of those in Kafka's images.
#
# The programs come from the Debian on which this runs. It needs the packages busybox and netcat-openbsd.
set -euo pipefail
umask 022
here=$(cd "$(dirname "$0")" && pwd)
mkdir "$1"
cd "$1"

mkdir -p usr/bin usr/sbin etc # the module for Go copies its script into /usr/sbin
ln -s usr/bin bin

# BusyBox has an nc too, but Debian builds it without -z.
install /bin/bash /bin/busybox usr/bin
install /bin/nc.openbsd usr/bin/nc
ln -s bash usr/bin/sh
for name in $(/bin/busybox --list); do
  [ -e "usr/bin/$name" ] || ln -s busybox "usr/bin/$name"
done
for library in $(ldd /bin/bash /bin/busybox /bin/nc.openbsd | grep -o '/[^ ]* (0x' | cut -d' ' -f1 | sort -u); do
  install -D "$library" ".$library"
done
echo 'hosts: files dns' >etc/nsswitch.conf

# The licences and versions of those programs. Scanners read status.d.
mkdir -p usr/share var/lib/dpkg/status.d
cp -RL /usr/share/common-licenses usr/share
install -m 644 /etc/os-release etc
for package in bash busybox netcat-openbsd libc6 libtinfo6 libbsd0 libmd0; do
  install -D -m 644 "/usr/share/doc/$package/copyright" "usr/share/doc/$package/copyright"
  dpkg-query --status "$package:$(dpkg --print-architecture)" >"var/lib/dpkg/status.d/$package"
done

# The start scripts of apache/kafka and confluentinc/cp-kafka. Testcontainers edits configure and ensure, so the group
# of the image's user may write there.
install -D "$here/run" etc/kafka/docker/run
install -d -m 775 etc/confluent/docker
ln -s /etc/kafka/docker/run etc/confluent/docker/run
ln -s /etc/kafka/docker/run etc/confluent/docker/launch
install -m 644 "$here/bash-config" etc/confluent/docker
install -m 775 "$here/nothing" etc/confluent/docker/configure
install -m 775 "$here/nothing" etc/confluent/docker/ensure
install "$here/nothing" usr/bin/zookeeper-server-start

# The tools, where apache/kafka, bitnami/kafka and confluentinc/cp-kafka have them.
install -D "$here/kafka-tool" usr/libexec/kafka-tool
mkdir -p opt/kafka/bin opt/bitnami/kafka/bin
chmod 775 opt/kafka # the module for Rust writes its script there, as the image's user
ln -s /usr/libexec/kafka-tool usr/bin/cub
for tool in kafka-topics kafka-broker-api-versions kafka-cluster kafka-metadata-quorum; do
  for path in "usr/bin/$tool" {usr,opt/kafka,opt/bitnami/kafka}/bin/"$tool.sh"; do
    ln -s /usr/libexec/kafka-tool "$path"
  done
done
