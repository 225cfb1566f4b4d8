"""A producer for tidemark drill --producer. Its arguments are further settings, as NAME=VALUE."""
import os
import sys

from confluent_kafka import Producer

settings = {"bootstrap.servers": os.environ["DRILL_BOOTSTRAP"]}
settings.update(argument.split("=", 1) for argument in sys.argv[1:])

producer = Producer(settings)
for line in sys.stdin:
    producer.produce(os.environ["DRILL_TOPIC"], line.rstrip("\n"))
    producer.poll(0)
producer.flush()
