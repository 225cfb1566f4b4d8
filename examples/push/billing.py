"""Writes one invoice for each order, however often its event arrives.

usage: billing.py DATABASE         for tidemark push --exec
       billing.py DATABASE PORT    for tidemark push --to
"""
import base64
import json
import sqlite3
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote

INBOX = """
INSERT INTO tidemark_inbox (scope, source, event_id, entity, sequence, topic, topic_id, part, off, generation, applied_ms)
VALUES (:kafkagroup, :source, CASE WHEN EXISTS (
    SELECT 1 FROM tidemark_inbox WHERE scope = :kafkagroup AND event_id IN (:id, :id || ' from ' || :source)
    AND source <> '' AND (source, event_id) <> (:source, :id)
  ) THEN :id || ' from ' || :source ELSE :id END,
  '', 0, :kafkatopic, :kafkatopicid, :kafkapartition, :kafkaoffset, :kafkageneration, :now)
ON CONFLICT (scope, event_id) DO NOTHING"""

db = sqlite3.connect(sys.argv[1], timeout=10, isolation_level="IMMEDIATE", check_same_thread=False)
one_transaction = threading.Lock()


def bill(event, value):
    """Returns the outcome and its reason."""
    try:
        order = json.loads(value)
        invoice = int(order["order"]), int(order["cents"])
    except (ValueError, KeyError, TypeError) as error:
        return "quarantine", f"not an order: {error!r}"
    try:
        with one_transaction, db:  # commits the event's id and its effect, or neither
            row = {"kafkatopicid": "", **event, "now": int(time.time() * 1000)}
            if db.execute(INBOX, row).rowcount or db.execute(INBOX, row).rowcount:  # PostgreSQL needs the second try
                db.execute("INSERT INTO invoices (order_id, cents) VALUES (?, ?)", invoice)
    except sqlite3.OperationalError as error:
        return "pause", str(error)
    return "done", ""


def from_json(text):
    event = json.loads(text)
    return event, base64.b64decode(event.get("data_base64", ""))


def answer_lines():
    for line in sys.stdin.buffer:
        event, value = from_json(line)
        outcome, reason = bill(event, value)
        print(json.dumps({"delivery": event["delivery"], "outcome": outcome, "reason": reason}), flush=True)


class Endpoint(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.headers["Content-Type"] == "application/cloudevents+json":  # too large for headers
            event, body = from_json(body)
        else:
            event = {name[3:].lower(): unquote(text) for name, text in self.headers.items() if name.lower().startswith("ce-")}
        outcome, reason = bill(event, body)
        self.send_response({"done": 200, "quarantine": 422, "pause": 503}[outcome])
        self.send_header("Content-Length", str(len(reason.encode())))
        self.end_headers()
        self.wfile.write(reason.encode())

    def log_request(self, *_):
        pass


if __name__ == "__main__":
    db.execute("CREATE TABLE IF NOT EXISTS invoices (order_id integer, cents integer)")
    if len(sys.argv) > 2:
        ThreadingHTTPServer(("127.0.0.1", int(sys.argv[2])), Endpoint).serve_forever()
    else:
        answer_lines()
