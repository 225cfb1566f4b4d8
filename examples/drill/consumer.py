"""A consumer for tidemark drill --consumer. Its arguments are further settings, as NAME=VALUE."""
import os
import signal
import sys

from confluent_kafka import Consumer

settings = {"bootstrap.servers": os.environ["DRILL_BOOTSTRAP"], "group.id": os.environ["DRILL_GROUP"]}
settings["enable.auto.offset.store"] = False  # so that only what is done is committed
if os.environ["DRILL_INSTANCE"]:
    settings["group.instance.id"] = os.environ["DRILL_INSTANCE"]
settings.update(argument.split("=", 1) for argument in sys.argv[1:])

stopped = []
signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
consumer = Consumer(settings)
consumer.subscribe([os.environ["DRILL_TOPIC"]])
while not stopped:
    message = consumer.poll(0.1)
    if message is None:
        continue
    if message.error():
        print(message.error(), file=sys.stderr)
        continue
    # Do here what your application does with a record.
    print(message.partition(), message.offset(), flush=True)
    consumer.store_offsets(message)
consumer.close()
