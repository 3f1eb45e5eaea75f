"""Unmodified SDKs with only a token and a private CA: `sdk_test.py COMMAND...`.

For each line of its input, a command sends a message, tries a receive, and prints the error of the receive.
"""

import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from fixture import Site, refusal, until


def check(programs, expected):
    for program in programs:
        print(file=program.stdin, flush=True)
        said = program.stdout.readline()
        assert expected in said, f"{program.args}: {said!r}"
        print(f"ok, {expected}:", *program.args)


with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
    site = Site(Path(directory), stack)
    site.start()
    site.grant([{"serviceAccount": "*", "rights": ["send"]}])
    site.write("token", site.issuer.token("shop/web"))
    environment = site.binding()
    if any(command.startswith("java ") for command in sys.argv):
        keytool = "keytool -importcert -noprompt -file ca.crt -keystore ca.jks -storetype JKS -storepass public"
        subprocess.run(keytool.split(), cwd=directory, check=True)
        environment["JAVA_TOOL_OPTIONS"] = f"-Djavax.net.ssl.trustStore={directory}/ca.jks"
    options = {"env": environment, "stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    programs = [stack.enter_context(subprocess.Popen(command.split(), **options)) for command in sys.argv[1:]]
    check(programs, "shop/web lacks the right receive")

    # A new signing key ends all temporary keys. The new name shows that an SDK has read its token again.
    probe = site.client("sqs", site.key("shop/web"))
    site.write("token", site.issuer.token("shop/renewed"))
    site.write("signing.key", os.urandom(16).hex())
    until("the old keys have ended", lambda: "ExpiredToken" in refusal(probe.list_queues))
    # The SDK for Java renews only by the clock, as docs/access.md warns.
    java = [program for program in programs if program.args[0] == "java"]
    check(java, "the temporary key has expired")
    check([program for program in programs if program not in java], "shop/renewed lacks the right receive")
