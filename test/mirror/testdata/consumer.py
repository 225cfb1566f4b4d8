"""A consumer on librdkafka: consumer.py BOOTSTRAP GROUP TOPIC... It prints each value, and commits and leaves on SIGTERM."""
import signal
import sys
import threading

from confluent_kafka import Consumer

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
consumer = Consumer({
    "bootstrap.servers": sys.argv[1], "group.id": sys.argv[2], "auto.offset.reset": "earliest",
    # Otherwise close() drops the records that were fetched ahead, but commits past the transaction markers behind them.
    "enable.auto.offset.store": False,
})
consumer.subscribe(sys.argv[3:])
while not stopping.is_set():
    record = consumer.poll(0.1)
    if record is not None and not record.error():
        print(record.value().decode(), flush=True)
        consumer.store_offsets(record)
consumer.close()
