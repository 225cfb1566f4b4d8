"""One member on librdkafka. It closes cleanly at SIGTERM.

topic=NAME      what it reads
work=SECONDS    for each record
commit=HOW      auto (stores each offset after its work), never, txn, or a number of records
job=1           commits and ends when it has caught up
workers=1       hands records to a pool under plain auto-commit, with the reporter
seek=end        seeks to the end when it gets its partitions
assign=N        assigns itself the first N partitions
fault=NAME      from the Unix time at=: hang, poison, leak, crash, abort, no-commit, dead-worker, hung-worker
"""

import os
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka
from confluent_kafka import OFFSET_END, Message, Producer, TopicPartition

from tidemark_reporter.confluent import Consumer as ReportingConsumer

ARGS = dict(arg.split("=", 1) for arg in sys.argv[1:])
COMMIT, TOPIC, AT = ARGS.get("commit", "auto"), ARGS["topic"], float(ARGS.get("at", 0))
CONFIG = {
    "auto.offset.reset": "earliest",
    "enable.auto.commit": COMMIT == "auto",
    "enable.auto.offset.store": "workers" in ARGS or COMMIT != "auto",
    "enable.metrics.push": False,
} | {key: value for key, value in ARGS.items() if "." in key}

stopping, first_hang = threading.Event(), threading.Lock()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
consumer = (ReportingConsumer if "workers" in ARGS else confluent_kafka.Consumer)(CONFIG)
pool = ThreadPoolExecutor(4)


def failing(fault: str) -> bool:
    return ARGS.get("fault") == fault and time.time() >= AT


def process() -> None:
    if failing("hang") or (failing("hung-worker") and first_hang.acquire(blocking=False)):
        threading.Event().wait()
    if failing("crash"):
        os._exit(1)
    time.sleep(float(ARGS.get("work", 0)) + ((time.time() - AT) / 100 if failing("leak") else 0))


def work(message: Message) -> None:
    with consumer.handling(message):
        process()


def transact(producer: Producer, message: Message) -> None:
    offset = TopicPartition(TOPIC, message.partition(), message.offset() + 1)
    producer.begin_transaction()
    producer.produce("output", message.value())
    producer.send_offsets_to_transaction([offset], consumer.consumer_group_metadata())
    if not failing("abort"):
        producer.commit_transaction()
        return
    producer.abort_transaction()
    consumer.seek(TopicPartition(TOPIC, message.partition(), message.offset()))
    time.sleep(1)


def assigned(_: object, partitions: list[TopicPartition]) -> None:
    if "seek" in ARGS:
        consumer.assign([TopicPartition(TOPIC, p.partition, OFFSET_END) for p in partitions])


def main() -> None:
    if COMMIT == "txn":
        producer = Producer({"bootstrap.servers": CONFIG["bootstrap.servers"], "transactional.id": TOPIC})
        producer.init_transactions()
    if "assign" in ARGS:
        consumer.assign([TopicPartition(TOPIC, p) for p in range(int(ARGS["assign"]))])
    else:
        consumer.subscribe([TOPIC], on_assign=assigned)
    count = 0
    while not stopping.is_set():
        message = consumer.poll(0.3)
        if message is None and count and "job" in ARGS:
            break
        if message is None:
            continue
        if message.error():  # the test shows it if this group is misjudged
            print(message.error(), file=sys.stderr, flush=True)
            continue
        count += 1
        if failing("poison") and message.partition() == 0:
            consumer.pause([TopicPartition(TOPIC, 0)])
        elif "workers" in ARGS:
            if not failing("dead-worker"):
                pool.submit(work, message)
        elif COMMIT == "txn":
            transact(producer, message)
        else:
            process()
            if COMMIT == "auto" and not failing("no-commit"):
                consumer.store_offsets(message)
            elif COMMIT.isdigit() and count % int(COMMIT) == 0:
                consumer.commit()
    pool.shutdown()
    consumer.close()


main()
