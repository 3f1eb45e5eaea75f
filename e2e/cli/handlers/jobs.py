"""A Lambda handler for bodies of the form `NAME [ACTION [ARGUMENT]]`. It logs each name before it acts."""

import os
import signal
import subprocess
import time
from pathlib import Path

if Path("broken").exists():
    os._exit(7)
leaked = []


def append(file, line):
    with open(file, "a") as log:
        log.write(f"{line}\n")


def shut_down(*_):
    append("hooks", "SIGTERM")
    os._exit(0)


# The client lets a hook run while it waits only with this variable, which Lambda's images set.
if "AWS_EXECUTION_ENV" in os.environ:
    signal.signal(signal.SIGTERM, shut_down)
append("runtimes", os.getpid())


def handler(event, context):
    failures = []
    for record in event["Records"]:
        name, action, argument = [*record["body"].split(), "", ""][:3]
        append("handled", name)
        is_first = record["attributes"]["ApproximateReceiveCount"] == "1"
        if action == "sleep":
            time.sleep(float(argument))
        elif action == "wait":
            while not Path("go").exists():
                time.sleep(0.05)
        elif action == "describe":
            text, binary = record["messageAttributes"]["text"], record["messageAttributes"]["bytes"]
            seen = text["stringValue"], binary["binaryValue"], context.function_name, context.aws_request_id
            append("described", " ".join(seen))
        elif action == "leak":
            leaked.append(b"x" * (int(argument) << 20))
        elif action == "crash":
            os._exit(1)
        elif is_first and action == "raise":
            raise ValueError("no \x1b[31mgood")
        elif is_first and action == "exit":
            os._exit(0)
        elif is_first and action == "hang":
            subprocess.run(["sh", "-c", "echo $$ >>descendants; exec sleep 600"], check=True)
        elif is_first and action == "report":
            failures.append({"itemIdentifier": argument or record["messageId"]})
    return {"batchItemFailures": failures}
