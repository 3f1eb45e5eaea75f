"""An outbox: orders reach the queue `orders.fifo` if their PostgreSQL transactions commit, in order for each customer.

    python outbox.py setup
    python outbox.py order alice espresso
    python outbox.py order bob latte --roll-back
    python outbox.py relay

Needs boto3, psycopg, DATABASE_URL and the SDK's variables. See docs/transactions.md.
"""

import argparse
import json
import os
import time
from typing import TYPE_CHECKING
from uuid import UUID, uuid4

import boto3
import psycopg

if TYPE_CHECKING:
    from types_boto3_sqs.service_resource import Queue

IDLE_PAUSE_SECONDS = 0.2

SCHEMA = """
CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY, customer text NOT NULL, item text NOT NULL);

CREATE TABLE IF NOT EXISTS outbox (
    position         bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    -- Positions can repeat after a restore of the database, and the queue would drop those messages as duplicates.
    deduplication_id uuid NOT NULL DEFAULT gen_random_uuid(),
    -- A message that the broker refuses would stop the relay, so these checks fail its transaction instead.
    group_id         text NOT NULL CHECK (group_id ~ '^[!-~]{1,128}$'),
    body             text NOT NULL CHECK (octet_length(body) <= 1024 * 1024)
);
"""


def send_on_commit(db: psycopg.Connection, group_id: str | int | UUID, message: object) -> None:
    """Adds `message` to the open transaction. Other transactions that send to this group wait until it ends."""
    # Positions are assigned at the insert, not at the commit. The lock makes the two orders agree within a group.
    db.execute("SELECT pg_advisory_xact_lock(hashtextextended(%s, 0))", [str(group_id)])
    db.execute("INSERT INTO outbox (group_id, body) VALUES (%s, %s)", [str(group_id), json.dumps(message)])


def relay(db: psycopg.Connection, destination: Queue) -> None:
    """Runs until an error. It is safe to kill at any point. `db` must be in autocommit mode."""
    while True:
        # A lower position can commit after a higher one. So the relay keeps no cursor, and deletes only what it sent.
        rows = db.execute(
            "SELECT position, deduplication_id, group_id, body FROM outbox ORDER BY position LIMIT 100"
        ).fetchall()
        for position, deduplication_id, group_id, body in rows:
            # Each send waits for the one before it, because a batch can fail in part and so reorder a group.
            destination.send_message(
                MessageBody=body, MessageGroupId=group_id, MessageDeduplicationId=str(deduplication_id)
            )
            # After a crash here, the next relay sends the row again. For five minutes, the queue drops that duplicate.
            db.execute("DELETE FROM outbox WHERE position = %s", [position])
        if not rows:
            time.sleep(IDLE_PAUSE_SECONDS)


def place_order(db: psycopg.Connection, customer: str, item: str, *, roll_back: bool) -> None:
    order = {"id": str(uuid4()), "customer": customer, "item": item}
    with db.transaction():
        db.execute("INSERT INTO orders VALUES (%(id)s, %(customer)s, %(item)s)", order)
        send_on_commit(db, customer, order)
        if roll_back:
            raise psycopg.Rollback


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("setup", help="create the tables and the queue")
    commands.add_parser("relay", help="move the messages from the outbox to the queue")
    order = commands.add_parser("order", help="place an order")
    order.add_argument("customer")
    order.add_argument("item")
    order.add_argument("--roll-back", action="store_true")
    args = parser.parse_args()

    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as db:
        if args.command == "order":
            place_order(db, args.customer, args.item, roll_back=args.roll_back)
            return
        # Without an endpoint, boto3 would call Amazon.
        sqs = boto3.resource("sqs", endpoint_url=os.environ["AWS_ENDPOINT_URL_SQS"])
        if args.command == "setup":
            db.execute(SCHEMA)
            sqs.create_queue(
                QueueName="orders.fifo", Attributes={"FifoQueue": "true", "DeduplicationScope": "messageGroup"}
            )
        else:
            relay(db, sqs.get_queue_by_name(QueueName="orders.fifo"))


if __name__ == "__main__":
    main()
