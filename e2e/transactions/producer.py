"""producer.py half_messages|outbox: places orders through that example until it is killed, and rolls back a third."""

import contextlib
import os
import random
import sys
import time
from uuid import uuid4

import boto3
import psycopg
from half_messages import transaction_with_message
from outbox import send_on_commit


@contextlib.contextmanager
def transaction_with_outbox(db, order):
    with db.transaction():
        send_on_commit(db, order["customer"], order)
        yield


def main(example):
    db = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
    half = boto3.resource("sqs").get_queue_by_name(QueueName="orders-half") if example == "half_messages" else None
    while True:
        order = {"id": str(uuid4()), "customer": f"customer-{random.randrange(6)}"}
        transaction = transaction_with_message(db, half, order) if half else transaction_with_outbox(db, order)
        with contextlib.suppress(psycopg.errors.UniqueViolation), transaction:
            # Kills and checks should meet open transactions.
            time.sleep(random.uniform(0, 0.1))
            # With this lock held until the commit, `commit_number` counts in the order of the commits.
            db.execute("SELECT pg_advisory_xact_lock(0)")
            db.execute("INSERT INTO orders VALUES (%(id)s, %(customer)s, 'espresso')", order)
            if random.randrange(3) == 0:
                raise psycopg.Rollback


if __name__ == "__main__":
    main(sys.argv[1])
