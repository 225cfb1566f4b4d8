"""Takes fifty orders a second. Each is stored together with its event, in one transaction.

usage: shop.py DATABASE
"""
import json
import sqlite3
import sys
import time

OUTBOX = """
INSERT INTO tidemark_outbox (scope, event_id, topic, lane, record_key, record_value, value_null, headers, created_ms)
VALUES ('', ?, 'orders', ?, ?, ?, 0, '{"content-type": "application/json"}', ?)"""


def take_order(db, customer, cents):
    with db:  # commits both rows, or neither
        order = db.execute("INSERT INTO orders (customer, cents) VALUES (?, ?)", (customer, cents)).lastrowid
        value = json.dumps({"order": order, "cents": cents})
        db.execute(OUTBOX, (f"order-{order}", f"orders/{customer}", customer.encode(), value.encode(), int(time.time() * 1000)))


def main():
    db = sqlite3.connect(sys.argv[1], timeout=60, isolation_level="IMMEDIATE")
    db.execute("CREATE TABLE IF NOT EXISTS orders (id integer PRIMARY KEY, customer text, cents integer)")
    for n in range(sys.maxsize):
        take_order(db, f"customer-{n % 7}", 100 + n % 900)
        time.sleep(0.02)


if __name__ == "__main__":
    main()
