"""A real OpenID Connect issuer, and oauth2-proxy, both on loopback."""

import hashlib
import json
import os
import secrets
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Self
from urllib.parse import parse_qs, urlencode, urlsplit
from urllib.request import HTTPCookieProcessor, ProxyHandler, build_opener

from harness import free_address, http, wait_until
from pods import base64url

CLIENT_ID = "cmq"
CLIENT_SECRET = "made-up"
ROLES = [
    *({"group": role, "role": role} for role in ["view", "read", "operate", "admin"]),
    {"group": "shop", "namespace": "shop", "role": "operate"},
]


class Issuer:
    """Runs issuer/issuer.js with one client, and writes the file of --people."""

    def __init__(self, directory: Path, redirect_uri: str, **client: object) -> None:
        self.url = f"http://{free_address()}"
        self.people_file = directory / "people.json"
        self._log = directory / "issuer.log"
        self._redirect_uri = redirect_uri
        self._client = {
            "client_id": CLIENT_ID,
            "redirect_uris": [redirect_uri],
            "grant_types": ["authorization_code", "refresh_token"],
            "token_endpoint_auth_method": "none",
        } | client
        self.set_roles(ROLES)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        """Each start has a new signing key, and no sessions."""
        command = ["node", Path(__file__).with_name("issuer") / "issuer.js", self.url, json.dumps(self._client)]
        with self._log.open("a") as log:
            self._process = subprocess.Popen(command, stdout=log)
        wait_for(self._process, f"{self.url}/jwks")

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()

    def count(self, event: str) -> int:
        """How often a type of grant has succeeded, or how often one was `revoked`."""
        return self._log.read_text().splitlines().count(event)

    def set_roles(self, roles: list[dict[str, str]]) -> None:
        draft = self.people_file.with_suffix(".draft")
        draft.write_text(json.dumps({"issuer": self.url, "clientId": CLIENT_ID, "roles": roles}))
        draft.replace(self.people_file)

    def token(self, account: str) -> str:
        """Signs in without a browser, and returns the ID token."""
        opener, verifier = build_opener(ProxyHandler({}), HTTPCookieProcessor()), secrets.token_urlsafe(32)
        client = {"client_id": CLIENT_ID, "redirect_uri": self._redirect_uri}
        request = client | {
            "response_type": "code",
            "scope": "openid email profile",
            "code_challenge": base64url(hashlib.sha256(verifier.encode()).digest()),
            "code_challenge_method": "S256",
        }
        form = opener.open(f"{self.url}/auth?{urlencode(request)}")
        returned = opener.open(form.url, urlencode({"account": account}).encode())
        [code] = parse_qs(urlsplit(returned.url).query)["code"]
        grant = client | {"grant_type": "authorization_code", "code": code, "code_verifier": verifier}
        return json.load(opener.open(f"{self.url}/token", urlencode(grant).encode()))["id_token"]


@contextmanager
def oauth2_proxy(address: str, issuer: Issuer, upstream: str, renew_after: str) -> Iterator[None]:
    """Each start has a new secret for its cookies, and so no sessions."""
    flags = {
        "http-address": address,
        "upstream": upstream,
        "provider": "oidc",
        "oidc-issuer-url": issuer.url,
        "client-id": CLIENT_ID,
        "client-secret": CLIENT_SECRET,
        "code-challenge-method": "S256",
        "redirect-url": f"http://{address}/oauth2/callback",
        "scope": "openid email profile",
        "email-domain": "*",
        "pass-authorization-header": "true",
        "cookie-secret": secrets.token_hex(16),
        "cookie-secure": "false",
        "cookie-refresh": renew_after,
        "request-logging": "false",
    }
    command = ["oauth2-proxy", *(f"--{name}={value}" for name, value in flags.items())]
    with subprocess.Popen(command, env={"PATH": os.environ["PATH"]}) as process:
        try:
            wait_for(process, f"http://{address}/ping")
            yield
        finally:
            process.kill()


def wait_for(process: subprocess.Popen[bytes], url: str) -> None:
    wait_until(lambda: process.poll() is not None or http("GET", url).status == 200)
    assert process.poll() is None, f"{process.args} has ended"
