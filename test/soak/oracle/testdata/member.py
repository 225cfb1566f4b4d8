"""One consumer on librdkafka. It prints the offset of each record that it has processed.

The arguments are KEY=VALUE, and a key with a dot is a client config. Each line of standard input is a command that
stands for a method of the interface `member` in member_test.go.
"""

import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext

import confluent_kafka
from confluent_kafka import OFFSET_STORED, KafkaException, Message, Producer, TopicPartition

from tidemark_reporter.confluent import Consumer as ReportingConsumer

ARGS = dict(arg.split("=", 1) for arg in sys.argv[1:])
TOPIC, PROTOCOL, WORKERS, REPORTS = ARGS["topic"], ARGS["protocol"], int(ARGS["workers"]), ARGS["reporter"] == "true"
DRAIN_AFTER_S = 8
CONFIG = {
    "auto.offset.reset": "earliest",
    "enable.auto.commit": WORKERS > 0,
    "auto.commit.interval.ms": 1000,
    "enable.metrics.push": False,
    "log_level": 0,
    "queued.min.messages": 1,  # prefetches one response
    "fetch.queue.backoff.ms": 100,
    "fetch.wait.max.ms": 2000,
    **({"group.protocol": "consumer"} if PROTOCOL == "kip848" else {"session.timeout.ms": ARGS["session_ms"]}),
} | {key: value for key, value in ARGS.items() if "." in key}

consumer = (ReportingConsumer if REPORTS else confluent_kafka.Consumer)(CONFIG)
state = {"until": "0", "commit": "true", "hang": "-1", "close": "", "from": ARGS["from"]}


def obey() -> None:
    for line in sys.stdin:
        command, value = line.split()
        if command == "seek":
            consumer.seek(TopicPartition(TOPIC, 0, int(value)))
        state[command] = value


def process(message: Message) -> None:
    with consumer.handling(message) if REPORTS else nullcontext():
        while message.offset() == int(state["hang"]):
            time.sleep(0.1)
        os.write(1, b"%d\n" % message.offset())


def on_assign(_: object, partitions: list[TopicPartition]) -> None:
    if partitions and int(state["from"]) >= 0:
        start = [TopicPartition(TOPIC, 0, int(state["from"]))]
        state["from"] = "-1"
        (consumer.incremental_assign if PROTOCOL == "kip848" else consumer.assign)(start)


def commit(producer: Producer | None, offset: int) -> bool:
    offsets = [TopicPartition(TOPIC, 0, offset)]
    try:
        if producer is None:
            return all(p.error is None for p in consumer.commit(offsets=offsets, asynchronous=False))
        producer.begin_transaction()
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()
        return True
    except KafkaException:
        if producer is not None:
            producer.abort_transaction()
        return False


def main() -> None:
    threading.Thread(target=obey, daemon=True).start()
    pool, producer = ThreadPoolExecutor(max(1, WORKERS)), None
    if PROTOCOL == "transactional":
        producer = Producer({"bootstrap.servers": ARGS["bootstrap.servers"], "transactional.id": TOPIC, "log_level": 0})
        producer.init_transactions()
    if PROTOCOL == "assign":
        consumer.assign([TopicPartition(TOPIC, 0, OFFSET_STORED if ARGS["from"] == "-1" else int(ARGS["from"]))])
    else:
        consumer.subscribe([TOPIC], on_assign=on_assign)

    position = committed = 0
    while not state["close"]:
        message = None
        if position < int(state["until"]):
            message = consumer.poll(0.3)
        else:
            time.sleep(0.2)
        if message is not None and not message.error():
            position = message.offset() + 1
            if WORKERS:
                pool.submit(process, message)
            else:
                process(message)
        is_due = message is None or position % 50 == 0
        if is_due and not WORKERS and position != committed and state["commit"] == "true" and commit(producer, position):
            committed = position

    consumer.close()
    if state["close"] != "true":
        os._exit(0)
    time.sleep(DRAIN_AFTER_S)
    state["hang"] = "-1"
    pool.shutdown()


main()
