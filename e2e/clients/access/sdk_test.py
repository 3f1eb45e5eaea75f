"""Unmodified SDKs with only a token and a private CA: `sdk_test.py COMMAND...`.

For each line of its input, a command sends a message, tries a receive, and prints the error of the receive.
"""

import contextlib
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from fixture import Site, fake_clock, refusal, until

KEY_SECONDS = 3600
SHORT_KEY_SECONDS = 20


def start(site, token):
    """Starts the commands with the binding, and with what docs/access.md adds for a private CA."""
    site.grant([{"serviceAccount": "*", "rights": ["send"]}])
    site.write("token", token)
    programs = []
    for command in sys.argv[1:]:
        environment = site.binding()
        if command.startswith("java "):
            keytool = "keytool -importcert -noprompt -file ca.crt -keystore ca.jks -storetype JKS -storepass public"
            subprocess.run(keytool.split(), cwd=site.dir, check=True)
            environment["JAVA_TOOL_OPTIONS"] = f"-Djavax.net.ssl.trustStore={site.dir}/ca.jks"
        if command.endswith("rust-sender"):
            environment["SSL_CERT_FILE"] = str(site.dir / "ca.crt")
        options = {"env": environment, "stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        programs.append(site.stack.enter_context(subprocess.Popen(command.split(), **options)))
    return programs


def call(program, expected):
    print(file=program.stdin, flush=True)
    said = program.stdout.readline()
    assert expected in said, f"{program.args}: {said!r}"
    return said


def check(programs, expected):
    for program in programs:
        call(program, expected)
        print(f"ok, {expected}:", *program.args)


def keys_that_end_early(site):
    site.start()
    programs = start(site, site.issuer.token("shop/web"))
    check(programs, "shop/web lacks the right receive")

    # A new signing key ends all temporary keys. The new name shows that an SDK has read its token again.
    probe = site.client("sqs", site.key("shop/web"))
    site.write("token", site.issuer.token("shop/renewed"))
    site.write("signing.key", os.urandom(16).hex())
    until("the old keys have ended", lambda: "ExpiredToken" in refusal(probe.list_queues))
    check(programs, "shop/renewed lacks the right receive")


def keys_that_near_their_end(site):
    # The broker's clock is behind, so SDKs see keys with seconds left. The broker refuses none of these keys,
    # so only an SDK's own clock can cause a renewal.
    site.start("--clock-skew=0", "--replay-guard=off", **fake_clock(f"-{KEY_SECONDS - SHORT_KEY_SECONDS}"))
    issued = int(time.time()) - KEY_SECONDS
    programs = start(site, site.issuer.token("shop/web", iat=issued))
    check(programs, "shop/web lacks the right receive")
    site.write("token", site.issuer.token("shop/renewed", iat=issued))
    for program in programs:
        until(f"{program.args} renews", lambda sdk=program: "shop/renewed" in call(sdk, "lacks the right receive"))
    check(programs, "shop/renewed lacks the right receive")


for test in keys_that_end_early, keys_that_near_their_end:
    print("---", test.__name__)
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        test(Site(Path(directory), stack))
