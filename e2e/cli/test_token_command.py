"""`--token-command`, against a broker that trusts a key of the test."""

import base64
import json
import subprocess
import time
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from support import CMQ, at_terminal, free_address, manifest, serve

ISSUER = "http://127.0.0.1:1"
KEY = rsa.generate_private_key(65537, 2048)


def encode(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def token(group, seconds=600, audience="cmq"):
    now = int(time.time())
    claims = {"iss": ISSUER, "aud": audience, "sub": "1", "email": "kim@example.com", "groups": [group]}
    parts = [{"alg": "RS256", "kid": "1"}, claims | {"iat": now - 7200, "exp": now + seconds}]
    signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
    return f"{signed}.{encode(KEY.sign(signed.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


def printing(*outputs):
    """A command that prints the next of `outputs` each time, and counts its runs in the file `runs`."""
    Path("outputs").write_text("".join(output + "\n" for output in outputs))
    Path("runs").write_text("")
    return 'echo >> runs; sed -n "$(wc -l < runs)p" outputs'


def runs():
    return len(Path("runs").read_text())


def cmq(url, command, *arguments, code=0, stdin=""):
    line = [CMQ, "--url", url, "--token-command", command, *arguments]
    result = subprocess.run(line, input=stdin, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == code, result.stdout + result.stderr
    return result.stdout + result.stderr


@pytest.fixture
def people(start):
    """A broker with a message in `orders` of the namespace `shop`, and the URL of its sign-in."""
    modulus = encode(KEY.public_key().public_numbers().n.to_bytes(256, "big"))
    keys = {"keys": [{"kty": "RSA", "kid": "1", "alg": "RS256", "use": "sig", "n": modulus, "e": "AQAB"}]}
    roles = [{"group": role, "role": role} for role in ["view", "operate", "admin"]]
    roles += [{"group": "teams", "namespace": name, "role": role} for name, role in [("a", "view"), ("b", "read")]]
    Path("people").write_text(
        json.dumps({"issuer": ISSUER, "clientId": "cmq", "jwks": json.dumps(keys), "roles": roles})
    )
    address = free_address()
    broker = start("--people=people", f"--people-addr={address}").ready()
    broker.cmq("apply", "-f", "-", stdin=manifest("Queue", "orders"))
    broker.cmq("send", "orders", "espresso")
    return broker, f"http://{address}"


def test_the_token_is_bare_or_an_exec_credential(people):
    broker, url = people
    credential = json.dumps({"kind": "ExecCredential", "status": {"token": token("operate")}})
    assert "orders" in cmq(url, printing(token("view")), "queues") and runs() == 1
    # The command must not eat the message.
    cmq(url, "test -t 0 || cat > /dev/null; " + printing(credential), "send", "orders", stdin="latte")
    assert broker.bodies("orders") == ["espresso", "latte"]
    assert cmq(url, printing(token("view")), "console") == f"{url}/\n"

    command = "echo Password: >&2; read -r word; test $word = sesame && " + printing(token("view"))
    code, shown = at_terminal([CMQ, "queues"], b"sesame\n", CMQ_URL=url, CMQ_TOKEN_COMMAND=command)
    assert code == 0 and "Password:" in shown
    broker.url = url
    assert "Pass --token-command" in broker.error("queues")


def test_only_an_expired_token_is_renewed(people):
    broker, url = people
    expired, foreign = token("operate", seconds=-3600), token("operate", audience="other")
    cmq(url, printing(expired, token("operate")), "send", "orders", "latte")
    assert runs() == 2 and broker.bodies("orders") == ["espresso", "latte"]
    for outputs, cause, expected_runs in [([expired] * 3, "expired", 2), ([foreign] * 3, "audience", 1)]:
        error = cmq(url, printing(*outputs), "queues", code=1)
        assert cause in error and outputs[0] not in error and runs() == expected_runs
    assert "has expired, and --token-command must print" in cmq(url, printing(expired), "queues", code=1)


def test_a_command_with_two_steps_checks_the_role_first(people):
    broker, url = people
    error = cmq(url, printing(token("operate")), "purge", "orders", "--erase", "--yes", code=1)
    assert "--erase needs the role admin, and kim@example.com has operate" in error
    assert broker.bodies("orders") == ["espresso"]
    cmq(url, printing(token("admin")), "purge", "orders", "--erase", "--yes")
    assert broker.backlog("orders") == 0 and broker.json("trash") == []
    assert "no role may change the members" in cmq(url, "false", "members", "remove", "2", code=1)


def test_the_namespace_chooses_the_scope(people):
    _, url = people
    for namespace, role in [("a", "view"), ("b", "read")]:
        assert f"has {role} here" in cmq(url, printing(token("teams")), "-n", namespace, "edit", "q", "1", code=1)


def test_the_token_is_neither_shown_nor_sent_in_the_clear():
    secret = "head.SECRET.signature"

    def quote(request, _):
        return 401, {"error": {"code": "token_refused", "message": f"no {request.headers['Authorization']}"}}

    with serve(quote) as url:
        for command, expected in [
            (f"echo {secret}", "no Bearer (the token)"),
            (f"echo {secret}; exit 7", "ended with exit status: 7"),
            (f"echo Welcome; echo {secret}", "must print an ID token"),
            (f"""echo '{{"token": "{secret}"}}'""", "must print an ID token"),
        ]:
            error = cmq(url, command, "queues", code=1)
            assert expected in error and "SECRET" not in error
        assert "cannot be combined" in cmq(f"{url}/#key=0123456789abcdef", "false", "queues", code=1)
    # The command fails, so nothing would be sent even without the refusal.
    assert "only to this machine" in cmq("http://cmq.invalid", "false", "queues", code=1)
    alone = subprocess.run([CMQ, "queues", "--token-command=false"], capture_output=True, text=True, check=False)
    assert "need the address of the sign-in" in alone.stderr
