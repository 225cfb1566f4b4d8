"""shop.py ROLE REGISTRY REGISTRY_CA SETTING...: a client of the topic orders on librdkafka, which runs until SIGTERM.

produce                   writes 20 orders a second with the registered schema, and notes each acknowledged one in "sent"
produce-with-new-schema   the same, with a further field, for which it registers the schema
consume                   decodes each order and notes it in "billed", as the group billing
"""
import signal
import sys
import threading
import uuid

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

role, url, ca = sys.argv[1:4]
settings = dict(setting.split("=", 1) for setting in sys.argv[4:]) | {"enable.metrics.push": False}
login = settings["sasl.username"] + ":" + settings["sasl.password"]
registry = SchemaRegistryClient({"url": url, "timeout": 120, "basic.auth.user.info": login, "ssl.ca.location": ca})
VALUE = SerializationContext("orders", MessageField.VALUE)

evolved = role == "produce-with-new-schema"
FILE = """name: "order.proto" package: "shop" syntax: "proto3"
message_type { name: "Order"
  field { name: "id" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
  field { name: "tags" number: 2 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.TagsEntry" }
  %s
  nested_type { name: "TagsEntry" options { map_entry: true }
    field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
    field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING } } }
""" % ('field { name: "cents" number: 3 label: LABEL_OPTIONAL type: TYPE_INT32 }' if evolved else "")
pool = descriptor_pool.Default()
pool.AddSerializedFile(text_format.Parse(FILE, descriptor_pb2.FileDescriptorProto()).SerializeToString())
Order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def produce():
    serializer = ProtobufSerializer(Order, registry, conf={"auto.register.schemas": evolved})
    producer = Producer(settings | {"enable.idempotence": True})
    with open("sent", "a") as sent:

        def delivered(order_id, customer):
            def note(error, _):
                if error:
                    sys.exit(f"order {order_id} was refused: {error}")
                print(order_id, customer, file=sent, flush=True)

            return note

        number = 0
        while not stopping.wait(0.05):
            number += 1
            customer = f"customer{number % 20}"
            order = Order(id=str(uuid.uuid4()), tags={"customer": customer})
            value = serializer(order, VALUE)
            producer.produce("orders", value, key=customer, headers={"id": order.id}, on_delivery=delivered(order.id, customer))
            producer.poll(0)
        producer.flush()


def consume():
    deserializer = ProtobufDeserializer(Order, schema_registry_client=registry)
    consumer = Consumer(settings | {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.offset.store": False})
    consumer.subscribe(["orders"])
    with open("billed", "a") as billed:
        while not stopping.is_set():
            record = consumer.poll(0.2)
            if record is not None and not record.error():
                order = deserializer(record.value(), VALUE)
                print(order.id, order.tags["customer"], file=billed, flush=True)
                consumer.store_offsets(record)
    consumer.close()


if role == "consume":
    consume()
else:
    produce()
