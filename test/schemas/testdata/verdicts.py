"""Reads a list of {"reader", "writer"} as JSON, and prints for each whether the reader can read the writer."""

import json
import sys

from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType
from avro.schema import parse


def can_read(pair):
    result = ReaderWriterCompatibilityChecker().get_compatibility(parse(pair["reader"]), parse(pair["writer"]))
    return result.compatibility is SchemaCompatibilityType.compatible


json.dump([can_read(pair) for pair in json.load(sys.stdin)], sys.stdout)
