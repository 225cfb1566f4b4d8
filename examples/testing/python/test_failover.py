import os
import unittest
from urllib.request import Request, urlopen

from confluent_kafka import Consumer, Producer


def control(method, path):
    with urlopen(Request(os.environ["TIDEMARK_CONTROL_URL"] + path, method=method)) as answer:
        return answer.read().decode()


class FailoverTest(unittest.TestCase):
    def test_payments_outlive_their_leader(self):
        cluster = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
        producer = Producer({**cluster, "enable.idempotence": True})
        producer.produce("payments", "first")
        self.assertEqual(producer.flush(60), 0)

        leader = control("GET", "/topics/payments/partitions/0/leader")
        control("POST", f"/brokers/{leader}/crash")
        self.addCleanup(control, "POST", f"/brokers/{leader}/restart")
        producer.produce("payments", "second")
        self.assertEqual(producer.flush(60), 0)

        consumer = Consumer({**cluster, "group.id": "ledger", "auto.offset.reset": "earliest"})
        self.addCleanup(consumer.close)
        consumer.subscribe(["payments"])
        self.assertEqual([m.value() for m in consumer.consume(2, 60)], [b"first", b"second"])
