"""The program that main.go describes, with kafka-python: kafkapython.py BOOTSTRAP TOPIC"""
import itertools
import logging
import os
import sys
import threading
import time

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError

PARTITIONS = 6
PAUSE_SECONDS = 0.2

bootstrap, topic = sys.argv[1:3]
settings = {"bootstrap_servers": bootstrap.split(","), "reconnect_backoff_max_ms": 1000}


def say(line: str) -> None:
    """Prints with one write, so that the lines of two threads do not mix."""
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def fail(ended: threading.ExceptHookArgs) -> None:
    threading.__excepthook__(ended)
    os._exit(1)


def produce() -> None:
    producer = KafkaProducer(**settings)
    for first in itertools.count(step=PARTITIONS):
        sends = [producer.send(topic, str(first + p).encode(), partition=p) for p in range(PARTITIONS)]
        for number, send in enumerate(sends, first):
            send.get()
            say(f"acked {number}")
        time.sleep(PAUSE_SECONDS)


logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(name)s %(message)s")
threading.excepthook = fail
threading.Thread(target=produce, daemon=True).start()
consumer = KafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", **settings)
while True:
    try:
        for record in consumer:
            say(f"read {record.partition} {record.offset} {int(record.value)}")
    except KafkaError:
        logging.exception("the consumer tries again")
        time.sleep(PAUSE_SECONDS)
