import os
import unittest

from confluent_kafka import Consumer, Producer


class OrdersTest(unittest.TestCase):
    def test_an_order_arrives(self):
        cluster = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
        producer = Producer(cluster)
        producer.produce("orders", key="order-1", value="two coffees")
        self.assertEqual(producer.flush(60), 0)

        consumer = Consumer({**cluster, "group.id": "billing", "auto.offset.reset": "earliest"})
        self.addCleanup(consumer.close)
        consumer.subscribe(["orders"])
        self.assertEqual(consumer.poll(60).value(), b"two coffees")
