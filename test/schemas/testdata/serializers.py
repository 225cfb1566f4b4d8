"""Writes three records to each topic of FORMATS with Confluent's serializers, and reads them.

    serializers.py BOOTSTRAP REGISTRY

The first record registers its schema, the second only looks it up, and the third names it by its GUID in a header.
Each schema has a reference. It prints a line of JSON for each record, with its topic, value and headers.
"""

import base64
import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, text_format
from google.protobuf import timestamp_pb2  # noqa: F401 (it puts its file into the pool)

bootstrap, url = sys.argv[1:]
LINE = {"item": "tea", "price": {"cents": 250}}


def client():
    """Each serializer gets its own, so that no answer comes from a cache."""
    return SchemaRegistryClient({"url": url, "timeout": 120})


def with_reference(kind, name, referred, schema):
    client().register_schema(name, Schema(json.dumps(referred), kind))
    return Schema(json.dumps(schema, indent=2), kind, [SchemaReference(name, name, 1)])


def record(name, **fields):
    fields = [{"name": field, "type": kind} for field, kind in fields.items()]
    return {"type": "record", "name": name, "namespace": "shop", "fields": fields}


avro_line = with_reference("AVRO", "shop.Money", record("Money", cents="int"), record("Line", item="string", price="shop.Money"))
json_line = with_reference(
    "JSON",
    "money.json",
    {"type": "object", "required": ["cents"], "properties": {"cents": {"type": "integer"}}},
    {"title": "Line", "type": "object", "properties": {"item": {"type": "string"}, "price": {"$ref": "money.json"}}},
)

# What protoc makes of a message Order that has the message Line, a map, the message Extra, and another map. A record
# names a nested message by its index, which changes as soon as a registry moves either map.
NESTED = """nested_type { name: "%s"
  field { name: "item" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
  field { name: "price" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Money" } }"""
ENTRY = """nested_type { name: "%sEntry" options { map_entry: true }
  field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
  field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING } }"""
FILES = [
    """name: "shop/money.proto" package: "shop" syntax: "proto3"
    message_type { name: "Money" field { name: "cents" number: 1 label: LABEL_OPTIONAL type: TYPE_INT32 } }""",
    """name: "shop/order.proto" package: "shop" syntax: "proto3"
    dependency: "shop/money.proto" dependency: "google/protobuf/timestamp.proto"
    message_type { name: "Till" }
    message_type { name: "Order"
      field { name: "tags" number: 1 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.TagsEntry" }
      field { name: "notes" number: 2 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.NotesEntry" }
      field { name: "paid_at" number: 3 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
      %s %s %s %s }"""
    % (NESTED % "Line", ENTRY % "Tags", NESTED % "Extra", ENTRY % "Notes"),
]
pool = descriptor_pool.Default()
for text in FILES:
    pool.AddSerializedFile(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString())


def protobuf(name):
    kind = message_factory.GetMessageClass(pool.FindMessageTypeByName(name))
    return (
        json_format.ParseDict(LINE, kind()),
        lambda conf: ProtobufSerializer(kind, client(), conf=conf),
        lambda: ProtobufDeserializer(kind, schema_registry_client=client()),
    )


FORMATS = {
    "avro": (
        LINE,
        lambda conf: AvroSerializer(client(), avro_line, conf=conf),
        lambda: AvroDeserializer(client()),
    ),
    "protobuf": protobuf("shop.Order.Line"),
    "after-a-map": protobuf("shop.Order.Extra"),
    "json": (
        LINE,
        lambda conf: JSONSerializer(json_line, client(), conf=conf),
        lambda: JSONDeserializer(None, schema_registry_client=client()),
    ),
}
LOOK_UP = {"auto.register.schemas": False}
WAYS = [{}, LOOK_UP, {"schema.id.serializer": header_schema_id_serializer}]

producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
for topic, (value, serializer, _) in FORMATS.items():
    try:
        serializer(LOOK_UP)(value, SerializationContext(topic, MessageField.VALUE))
        sys.exit(f"{topic}: a schema was found before it was registered")
    except SchemaRegistryError as refusal:
        assert refusal.error_code == 40401, refusal
    for conf in WAYS:
        context = SerializationContext(topic, MessageField.VALUE, [])
        producer.produce(topic, serializer(conf)(value, context), headers=context.headers)
    assert client().get_versions(topic + "-value") == [1]
assert producer.flush(120) == 0

consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "python", "enable.auto.commit": False, "fetch.wait.max.ms": 50})
consumer.assign([TopicPartition(topic, 0, 0) for topic in FORMATS])
for _ in range(len(FORMATS) * len(WAYS)):
    got = consumer.poll(120)
    assert got is not None and not got.error(), got and got.error()
    value, _, deserializer = FORMATS[got.topic()]
    read = deserializer()(got.value(), SerializationContext(got.topic(), MessageField.VALUE, got.headers()))
    assert read == value, (got.topic(), read)
    headers = {name: base64.b64encode(data).decode() for name, data in got.headers() or []}
    assert bool(headers) == (got.offset() == 2), (got.topic(), headers)
    print(json.dumps({"topic": got.topic(), "value": base64.b64encode(got.value()).decode(), "headers": headers}))
consumer.close()
