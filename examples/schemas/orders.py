"""Writes and reads the topic orders with Confluent's serializers for Avro.

    orders.py write SCHEMA ORDER   registers the schema if it is new, and writes one order, given as JSON
    orders.py register SCHEMA      only registers the schema
    orders.py read SCHEMA          reads all orders with that schema

It needs: pip install 'confluent-kafka[avro]'
"""

import json
import os
import sys
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from fastavro.read import SchemaResolutionError

CLUSTER = {"bootstrap.servers": os.environ.get("TIDEMARK_BOOTSTRAP_SERVER", "127.0.0.1:9092")}
REGISTRY = SchemaRegistryClient({"url": os.environ.get("REGISTRY", "http://127.0.0.1:8081"), "timeout": 60})
VALUE = SerializationContext("orders", MessageField.VALUE)


def write(file, order):
    serializer = AvroSerializer(REGISTRY, Path(file).read_text())
    producer = Producer({**CLUSTER, "enable.idempotence": True})
    errors = []
    producer.produce("orders", serializer(json.loads(order), VALUE), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise KafkaException(errors[0])


def register(file):
    schema_id = REGISTRY.register_schema("orders-value", Schema(Path(file).read_text(), "AVRO"))
    print(f"the registry accepts {file}, with the id {schema_id}")


def read(file):
    deserializer = AvroDeserializer(REGISTRY, Path(file).read_text())
    consumer = Consumer({**CLUSTER, "group.id": "trial", "enable.auto.commit": False, "enable.partition.eof": True})
    consumer.assign([TopicPartition("orders", 0, 0)])
    while not (record := consumer.poll()).error():
        try:
            print(f"offset {record.offset()}: {deserializer(record.value(), VALUE)}")
        except SchemaResolutionError as error:
            print(f"offset {record.offset()} cannot be read: {error}")
    consumer.close()
    if record.error().code() != KafkaError._PARTITION_EOF:
        raise KafkaException(record.error())


{"write": write, "register": register, "read": read}[sys.argv[1]](*sys.argv[2:])
