#!/usr/bin/env bash
# The program that main.go describes, with kcat: kcat.sh CLIENT_FILE TOPIC
#
# kcat does not say which record was confirmed, so each one that it is given counts as acknowledged.
set -euo pipefail
topic=$2
kcat=(kcat -E -F "$1" -X reconnect.backoff.max.ms=1000)

# kcat reads its input in blocks, which the long keys fill. They also spread the records over the partitions.
feed() {
  for ((first = 0; ; first += 6)); do
    for ((number = first; number < first + 6; number++)); do
      printf '%0200d:%d\n' "$number" "$number"
      echo "acked $number" >&3
    done
    sleep 0.2
  done
}

feed 3>&1 > >("${kcat[@]}" -P -t "$topic" -K : -X enable.idempotence=true) &
# kcat prints a record in several writes, and grep makes one of them.
exec "${kcat[@]}" -u -f 'read %p %o %s\n' -X auto.offset.reset=earliest -G "$topic" "$topic" > >(grep --line-buffered .)
