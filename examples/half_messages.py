"""Half messages: an order reaches the queue `orders` if, and only if, its PostgreSQL transaction commits.

    python half_messages.py setup
    python half_messages.py order alice espresso
    python half_messages.py order bob latte --roll-back
    python half_messages.py check

Needs boto3, psycopg, DATABASE_URL and the SDK's variables. See docs/transactions.md.
"""

import argparse
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING
from uuid import UUID, uuid4

import boto3
import psycopg
from botocore.exceptions import ClientError

if TYPE_CHECKING:
    from types_boto3_sqs.service_resource import Message, Queue

SCHEMA = """
CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY, customer text NOT NULL, item text NOT NULL);

-- The producer and the checker race to insert a transaction's row, and the primary key lets only one of them win.
CREATE TABLE IF NOT EXISTS outcomes (
    transaction_id uuid PRIMARY KEY,
    committed      boolean NOT NULL,
    created_at     timestamptz NOT NULL DEFAULT now()
);
"""


@contextmanager
def transaction_with_message(db: psycopg.Connection, half: Queue, message: object) -> Iterator[None]:
    """Runs the block in a transaction. The checker forwards `message` if that commits.

    Raises UniqueViolation before the block runs if the checker came first. It is safe to try again.
    """
    transaction_id = uuid4()
    half.send_message(
        MessageBody=json.dumps(message),
        MessageAttributes={"transaction": {"DataType": "String", "StringValue": str(transaction_id)}},
    )
    with db.transaction():
        db.execute("INSERT INTO outcomes VALUES (%s, true)", [transaction_id])
        yield


def has_committed(db: psycopg.Connection, transaction_id: UUID) -> bool:
    """Returns an outcome that can no longer change. Raises LockNotAvailable while the transaction is open."""
    # A SELECT alone cannot tell an aborted transaction from a slow one. This INSERT waits for a transaction that is
    # open, and fences one that has not begun.
    with db.transaction():
        db.execute("SET LOCAL lock_timeout = '1s'")
        db.execute("INSERT INTO outcomes VALUES (%s, false) ON CONFLICT DO NOTHING", [transaction_id])
    [(committed,)] = db.execute("SELECT committed FROM outcomes WHERE transaction_id = %s", [transaction_id])
    return bool(committed)


def settle(db: psycopg.Connection, message: Message, destination: Queue) -> None:
    """Forwards or deletes a half message, or leaves it for the next check. `db` must be in autocommit mode."""
    try:
        transaction_id = UUID((message.message_attributes or {})["transaction"]["StringValue"])
    except KeyError, ValueError:
        print(f"message {message.message_id} names no transaction; delete it with `cmq delete`", flush=True)
        return
    try:
        if has_committed(db, transaction_id):
            # The broker deletes the half message and stores the new one atomically.
            destination.send_message(
                MessageBody=message.body,
                MessageAttributes={"cmq.completes": {"DataType": "String", "StringValue": message.receipt_handle}},
            )
        else:
            message.delete()
    except psycopg.errors.LockNotAvailable:
        pass  # The transaction is still open. The message returns after its visibility timeout.
    except ClientError as error:
        # An invalid handle means that this check took too long, and a later one takes over.
        if error.response["Error"]["Code"] != "ReceiptHandleIsInvalid":
            raise


def check(db: psycopg.Connection, half: Queue, destination: Queue) -> None:
    """Runs until an error. It is safe to kill at any point, and to run several times at once."""
    while True:
        for message in half.receive_messages(MaxNumberOfMessages=10, WaitTimeSeconds=20, MessageAttributeNames=["All"]):
            settle(db, message, destination)


def place_order(db: psycopg.Connection, half: Queue, customer: str, item: str, *, roll_back: bool) -> None:
    order = {"id": str(uuid4()), "customer": customer, "item": item}
    with transaction_with_message(db, half, order):
        db.execute("INSERT INTO orders VALUES (%(id)s, %(customer)s, %(item)s)", order)
        if roll_back:
            raise psycopg.Rollback


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("setup", help="create the tables and the queues")
    commands.add_parser("check", help="forward the messages of committed transactions")
    order = commands.add_parser("order", help="place an order")
    order.add_argument("customer")
    order.add_argument("item")
    order.add_argument("--roll-back", action="store_true")
    args = parser.parse_args()

    # Without an endpoint, boto3 would call Amazon.
    sqs = boto3.resource("sqs", endpoint_url=os.environ["AWS_ENDPOINT_URL_SQS"])
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as db:
        if args.command == "setup":
            db.execute(SCHEMA)
            sqs.create_queue(QueueName="orders")
            sqs.create_queue(
                QueueName="orders-half", Attributes={"DelaySeconds": "2", "MessageRetentionPeriod": str(14 * 24 * 3600)}
            )
            return
        half = sqs.get_queue_by_name(QueueName="orders-half")
        if args.command == "order":
            place_order(db, half, args.customer, args.item, roll_back=args.roll_back)
        else:
            check(db, half, sqs.get_queue_by_name(QueueName="orders"))


if __name__ == "__main__":
    main()
