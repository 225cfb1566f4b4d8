"""The librdkafka clients of the recovery table. bench/cmd/recovery/clients.go describes the arguments and the output."""
import itertools
import os
import sys
import threading
import time
import traceback

from confluent_kafka import Consumer, KafkaError, Message, Producer

BOOTSTRAP = sys.argv[1]
INTERVAL_SECONDS = int(sys.argv[2]) / 1000
VALUE = os.urandom(int(sys.argv[3]))


def report(line: str) -> None:
    os.write(1, f"{line}\n".encode())  # one write, because the threads share the output


def delivered(error: KafkaError | None, record: Message) -> None:
    key = record.key().decode()
    if error:
        print(f"{key}: {error}", file=sys.stderr)
    else:
        report(key)


def produce(name: str, topic: str, idempotent: bool) -> None:
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "client.id": name, "enable.idempotence": idempotent})
    for number in itertools.count():
        # An idempotent producer with five requests in flight spins on the next record, and would take a whole core.
        if not idempotent or len(producer) < 4:
            producer.produce(topic, VALUE, f"{name} {number}", on_delivery=delivered)
        due = time.monotonic() + INTERVAL_SECONDS
        while (left := due - time.monotonic()) > 0:
            producer.poll(max(left, 0.001))


def consume(name: str, topic: str) -> None:
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "client.id": name, "group.id": name})
    consumer.subscribe([topic])
    while True:
        record = consumer.poll(1)
        if record is None:
            continue
        if record.error():
            print(f"{name}: {record.error()}", file=sys.stderr)
        else:
            report(f"{name} {record.offset()}")


def run(kind: str, name: str, topic: str) -> None:
    try:
        if kind == "consumer":
            consume(name, topic)
        else:
            produce(name, topic, kind == "idempotent")
    except Exception:  # a fatal error ends this client only, which then counts as stuck
        print(f"{name}: {traceback.format_exc()}", file=sys.stderr)


for i in range(4, len(sys.argv), 3):
    threading.Thread(target=run, args=sys.argv[i : i + 3]).start()
