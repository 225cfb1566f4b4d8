import contextlib
import json
import subprocess
import unittest

from confluent_kafka.admin import AdminClient


@contextlib.contextmanager
def kafka(*flags):
    with subprocess.Popen(["tidemark", "with", *flags], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as cluster:
        yield json.loads(cluster.stdout.readline())["bootstrap_servers"]
        cluster.terminate()


class FixtureTest(unittest.TestCase):
    def test_each_test_has_a_cluster_of_its_own(self):
        with kafka("--nodes", "3", "--topic", "refunds") as servers:
            admin = AdminClient({"bootstrap.servers": servers})
            metadata = admin.list_topics(timeout=60)
            del admin
        self.assertEqual(len(metadata.brokers), 3)
        self.assertIn("refunds", metadata.topics)
        self.assertNotIn("orders", metadata.topics)
