"""`cmq` reaches the API server as kubectl does. All servers are mocks on loopback."""

import contextlib
import json
import re
import shutil
import ssl
import subprocess
import threading
import time
import urllib.request
from pathlib import Path

import pytest
from api_server import ApiServer, Handler, base64url
from support import CMQ, ROOT, serve

VERSION = "client.authentication.k8s.io/v1"


def id_token(lifetime):
    return f"e30.{base64url(json.dumps({'exp': int(time.time()) + lifetime}).encode())}.c2ln"


FRESH = id_token(86_400)


class Authenticator(Handler):
    """Takes the token `FRESH` or a client certificate, and is the OIDC issuer too."""

    def do_GET(self):
        if self.path == "/.well-known/openid-configuration":
            self.respond({"token_endpoint": f"{self.server.url}/token"})
        elif self.path == "/token":
            self.server.renewals.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.respond({"access_token": "unused", "id_token": FRESH, "refresh_token": "second"})
        elif self.headers["Authorization"] != f"Bearer {self.server.valid}" and not self.connection.getpeercert():
            self.refuse(401, "Unauthorized")
        elif self.path.startswith("/version"):
            self.respond({})
        else:
            del self.headers["Authorization"]
            self.headers["Authorization"] = "admin"
            super().do_GET()


@pytest.fixture
def naming():
    return "shared"


@pytest.fixture
def api(cluster):
    """An API server with TLS, without which kubectl sends no credentials."""
    script = re.search(r"```sh\n(umask.*?)```", (ROOT / "docs/cluster.md").read_text(), re.DOTALL)[1]
    subprocess.check_call(["bash", "-ec", script.replace("10.0.0.", "127.0.0.")])
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("127.0.0.1/tls.crt", "127.0.0.1/tls.key")
    tls.load_verify_locations("ca.crt")
    tls.verify_mode = ssl.CERT_OPTIONAL
    cluster.queue("platform", "jobs")
    with ApiServer(0) as api:
        api.ports, api.RequestHandlerClass = cluster.api.ports, Authenticator
        api.url, api.valid, api.renewals = f"https://127.0.0.1:{api.server_port}", FRESH, []
        api.socket = tls.wrap_socket(api.socket, server_side=True)
        threading.Thread(target=api.serve_forever, daemon=True).start()
        yield api
        api.shutdown()


def configure(api, user, **cluster):
    config = {
        "clusters": [{"name": "c", "cluster": {"server": api.url, "certificate-authority": "ca.crt", **cluster}}],
        "users": [{"name": "u", "user": user}],
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u", "namespace": "platform"}}],
        "current-context": "c",
    }
    Path("config").write_text(json.dumps(config))


def cmq(line, code=0, stdin="", flag="--kubeconfig=config"):
    command = [CMQ, flag, *line.split()]
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == code, result.stderr
    return result.stdout + result.stderr


def plugin(**status):
    """A user whose plugin notes each run, reads all its input, and issues this status."""
    Path("issued").write_text(json.dumps({"apiVersion": VERSION, "kind": "ExecCredential", "status": status}))
    script = 'echo "$KUBERNETES_EXEC_INFO" >>runs; cat >/dev/null; cat "$FILE"'
    command = {"command": "sh", "args": ["-c", script], "env": [{"name": "FILE", "value": "issued"}]}
    return {"exec": {"apiVersion": VERSION, "interactiveMode": "IfAvailable", "provideClusterInfo": True, **command}}


def runs():
    return [json.loads(line) for line in Path("runs").read_text().splitlines()]


def test_no_proxy_and_a_missing_file_are_no_obstacle(api, monkeypatch):
    with serve(lambda *_: (403, "")) as proxy:
        monkeypatch.setenv("HTTPS_PROXY", proxy.replace("127.0.0.1", "localhost"))
        monkeypatch.setenv("NO_PROXY", "<local>, 127.0.0.1,")
        monkeypatch.setenv("KUBECONFIG", "missing:empty:config")
        Path("empty").write_text('current-context: ""')
        configure(api, {"token": FRESH})
        assert "jobs" in cmq("queues", flag="--namespace=platform")
        configure(api, {"token": FRESH}, **{"proxy-url": proxy})
        assert "tunnel" in cmq("queues", code=1)


@pytest.mark.parametrize("kind", ["token", "certificate"])
def test_a_plugin_runs_once_and_gets_no_messages(api, cluster, kind):
    certificate, key = (Path(f"admin/tls.{end}").read_text().strip() for end in ["crt", "key"])
    issued = {"token": FRESH} if kind == "token" else {"clientCertificateData": certificate, "clientKeyData": key}
    configure(api, plugin(expirationTimestamp="2100-01-01T00:00:00Z", **issued))
    cmq("status")
    [run] = runs()
    assert (run["spec"]["interactive"], run["spec"]["cluster"]["server"]) == (False, api.url)
    cmq("send jobs", stdin="piped")
    assert cluster.broker.bodies("jobs") == ["piped"]


def test_a_failed_login_names_its_remedy_and_is_not_repeated(api):
    configure(api, {"exec": {"command": "./absent", "installHint": "ask the platform team"}})
    assert "ask the platform team" in cmq("queues", code=1)
    configure(api, plugin(token="wrong"))
    assert "Unauthorized" in cmq("status", code=1) and len(runs()) == 1


@pytest.mark.parametrize("expiry", [None, "2000-01-01T00:00:00Z"])
def test_an_open_console_outlasts_its_token(api, expiry):
    configure(api, {"token": "", **plugin(token=FRESH, expirationTimestamp=expiry)})
    with subprocess.Popen(
        [CMQ, "--kubeconfig=config", "console"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
    ) as console:
        try:
            url = console.stdout.readline().split("#")[0]
            api.valid = "next"
            if expiry:
                plugin(token="next", clientCertificateData="", clientKeyData="")
            else:
                configure(api, {"token": "next"})
                # Only a refusal can tell that this token has ended.
                with contextlib.suppress(OSError):
                    urllib.request.urlopen(url).close()
            with urllib.request.urlopen(url) as page:
                assert b"<html" in page.read()
        finally:
            console.kill()


@pytest.mark.skipif(not shutil.which("kubectl"), reason="kubectl is not installed")
def test_an_expired_oidc_token_is_renewed_and_saved(api, monkeypatch):
    provider = {"idp-issuer-url": api.url, "idp-certificate-authority": "ca.crt", "client-id": "test"}
    provider["id-token"] = id_token(-60)
    user = {"auth-provider": {"name": "oidc", "config": provider}}
    configure(api, user)
    assert "log in again" in cmq("queues", code=1)
    provider["refresh-token"] = "first"
    configure(api, user)
    assert "jobs" in cmq("queues")
    assert len(api.renewals) == 1 and "refresh-token: second" in Path("config").read_text()
    monkeypatch.setenv("PATH", "absent")
    assert "jobs" in cmq("queues")
