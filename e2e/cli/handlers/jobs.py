"""A Lambda handler for bodies of the form `NAME [ACTION [ARGUMENT]]`. It logs each name before it acts."""

import os
import subprocess
import time
from pathlib import Path

if Path("broken").exists():
    os._exit(7)
with open("runtimes", "a") as runtimes:
    runtimes.write(f"{os.getpid()}\n")


def handler(event, context):
    failures = []
    for record in event["Records"]:
        name, action, argument = [*record["body"].split(), "", ""][:3]
        with open("handled", "a") as log:
            log.write(f"{name}\n")
        is_first = record["attributes"]["ApproximateReceiveCount"] == "1"
        if action == "sleep":
            time.sleep(float(argument))
        elif is_first and action == "raise":
            raise ValueError("no \x1b[31mgood")
        elif is_first and action == "exit":
            os._exit(0)
        elif is_first and action == "hang":
            subprocess.run(["sh", "-c", "echo $$ >>descendants; exec sleep 600"], check=True)
        elif is_first and action == "report":
            failures.append({"itemIdentifier": argument or record["messageId"]})
    return {"batchItemFailures": failures}
