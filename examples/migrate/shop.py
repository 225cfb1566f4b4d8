"""A producer and a consumer of the topic orders, with Confluent's serializers for Avro. Both run until SIGTERM.

    shop.py produce BROKERS   writes 50 orders a second, and notes in sent.ndjson what became of each
    shop.py consume BROKERS   notes each order in billed.ndjson, as the group billing

Neither knows of the move. They need: pip install 'confluent-kafka[avro]'
"""

import json
import os
import signal
import sys
import threading
import uuid
from pathlib import Path

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

REGISTRY = SchemaRegistryClient({"url": os.environ["REGISTRY"], "timeout": 60})
VALUE = SerializationContext("orders", MessageField.VALUE)
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


def note(ledger, order_id, record, **more):
    line = {"id": order_id, "topic": "orders", "partition": record.partition(), "offset": record.offset(), **more}
    print(json.dumps(line), file=ledger, flush=True)


def produce(brokers):
    serializer = AvroSerializer(REGISTRY, Path("order.avsc").read_text(), conf={"auto.register.schemas": False})
    producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True})
    with open("sent.ndjson", "a") as sent:

        def delivered(error, record):
            if error:
                sys.exit(f"an order was refused: {error}")
            note(sent, record.key().decode(), record)

        while not stopping.wait(0.02):
            order = {"id": str(uuid.uuid4()), "cents": 250}
            producer.produce("orders", serializer(order, VALUE), key=order["id"], on_delivery=delivered)
            producer.poll(0)
        producer.flush()


def consume(brokers):
    deserializer = AvroDeserializer(REGISTRY)
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    with open("billed.ndjson", "a") as billed:
        while not stopping.is_set():
            record = consumer.poll(0.1)
            if record is not None and not record.error():
                note(billed, deserializer(record.value(), VALUE)["id"], record)
    consumer.close()  # commits


{"produce": produce, "consume": consume}[sys.argv[1]](sys.argv[2])
