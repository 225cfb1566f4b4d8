"""Starts the image with the module for Python, and runs a client with its address. scripts/images.sh runs it."""

import subprocess
import sys

from testcontainers.community.kafka import KafkaContainer

with KafkaContainer("tidemark-compat") as kafka:
    subprocess.run([sys.argv[1], kafka.get_bootstrap_server()], check=True)
