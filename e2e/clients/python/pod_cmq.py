"""One call of the CMQ SDK with the variables of a binding, and nothing else: `send BODY` or `take [QUEUE]`.

Prints `sent`, the body that it has received and deleted, or `refused CODE`.
"""

import os
import sys

from cmq.account import Account
from cmq.cmq_exception import CMQServerException
from cmq.queue import Message


def call(arguments: list[str]) -> str:
    account = Account(
        *(os.environ[f"AWS_{name}"] for name in ("ENDPOINT_URL_SQS", "ACCESS_KEY_ID", "SECRET_ACCESS_KEY"))
    )
    match arguments:
        case ["send", body]:
            account.get_queue(os.environ["QUEUE_NAME"]).send_message(Message(body))
            return "sent"
        case ["take", *other]:
            queue = account.get_queue(other[0] if other else os.environ["QUEUE_NAME"])
            message = queue.receive_message(10)
            queue.delete_message(message.receiptHandle)
            return str(message.msgBody)
        case _:
            sys.exit(__doc__)


try:
    print(call(sys.argv[1:]))
except CMQServerException as refusal:
    print("refused", refusal.code)
