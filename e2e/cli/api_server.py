"""As much of a Kubernetes API server as `cmq` calls, for the Broker `platform/main`.

A user's token is the namespace in which they have the role `edit`, or `admin` for all.
"""

import base64
import contextlib
import hashlib
import json
import socket
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

CONSOLE_KEY = "a-console-key-of-this-test"
ADMIN_PORT, CONSOLE_PORT = 9326, 9327
WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
CLOSE, BINARY = 0x88, 0x82
CONTAINER = {"name": "broker", "ready": True, "state": {"running": {}}}
POD = {"metadata": {"name": "main-cmq-0"}, "status": {"containerStatuses": [CONTAINER]}}


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class ApiServer(ThreadingHTTPServer):
    def __init__(self, console_port: int) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.ports = {CONSOLE_PORT: console_port}
        self.secrets: dict[str, dict[str, bytes]] = {}
        self.forbidden: set[str] = set()
        self.key = rsa.generate_private_key(65537, 2048)
        self.objects: dict[tuple[str, str], list[Any]] = {("platform", "brokers"): [{"metadata": {"name": "main"}}]}
        self.accounts: set[str] = set()
        self.may_forward: set[str] = set()

    def issuer(self) -> str:
        modulus = base64url(self.key.public_key().public_numbers().n.to_bytes(256))
        key = {"kid": "k", "kty": "RSA", "e": "AQAB", "n": modulus}
        return json.dumps({"issuer": "cluster", "audience": "main-cmq.platform.svc", "keys": [key]})

    def token(self, namespace: str, spec: Any) -> str:
        if not spec["audiences"]:
            return f"{namespace}/cmq-console"
        now, subject = int(time.time()), f"system:serviceaccount:{namespace}:cmq-console"
        claims = {"iss": "cluster", "aud": spec["audiences"], "sub": subject, "iat": now}
        parts = [{"alg": "RS256", "kid": "k"}, {**claims, "exp": now + spec["expirationSeconds"]}]
        signed = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{base64url(self.key.sign(signed.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: ApiServer

    def do_POST(self) -> None:
        self.do_GET()

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        user = self.headers["Authorization"].removeprefix("Bearer ")
        namespace, *path = self.path.split("?")[0].split("/namespaces/")[1].split("/")
        is_bound = user in self.server.may_forward and path[:2] == ["pods", "main-cmq-0"]
        match path:
            case _ if user not in ("admin", namespace) and not is_bound:
                self.refuse(403, "Forbidden")
            case [kind] if kind in self.server.forbidden:
                self.refuse(403, "Forbidden")
            case ["brokers", "main"]:
                spec = {"allowedNamespaces": {"names": ["staging", "prod"]}}
                self.respond({"metadata": {"name": "main"}, "spec": spec})
            case ["secrets", name] if name in self.server.secrets:
                entries = self.server.secrets[name].items()
                self.respond({"data": {key: base64.b64encode(value).decode() for key, value in entries}})
            case ["secrets", "cmq-console"]:
                self.respond({"data": {"key": base64.b64encode(CONSOLE_KEY.encode()).decode()}})
            case ["serviceaccounts"]:
                self.server.accounts.add(namespace)
                self.respond(json.loads(body))
            case ["serviceaccounts", "cmq-console", "token"] if namespace in self.server.accounts:
                token = self.server.token(namespace, json.loads(body)["spec"])
                self.respond({"status": {"token": token, "expirationTimestamp": "2100-01-01T00:00:00Z"}})
            case ["pods", "main-cmq-0"]:
                self.respond(POD)
            case ["pods", "main-cmq-0", "portforward"]:
                self.forward()
            case [kind]:
                items = [POD] if kind == "pods" else self.server.objects.get((namespace, kind), [])
                self.respond({"metadata": {}, "items": items})
            case _:
                self.refuse(404, "NotFound")

    def refuse(self, code: int, reason: str) -> None:
        self.respond({"status": "Failure", "code": code, "reason": reason, "message": reason}, code)

    def respond(self, value: Any, code: int = 200) -> None:
        body = json.dumps(value).encode()
        self.send_response_only(code)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def forward(self) -> None:
        """Relays a WebSocket whose frames begin with a channel: 0 for data, 1 for errors."""
        accept = hashlib.sha1((self.headers["Sec-WebSocket-Key"] + WEBSOCKET_GUID).encode()).digest()
        self.send_response_only(101)
        self.send_header("Connection", "Upgrade")
        self.send_header("Upgrade", "websocket")
        self.send_header("Sec-WebSocket-Accept", base64.b64encode(accept).decode())
        self.send_header("Sec-WebSocket-Protocol", "v4.channel.k8s.io")
        self.end_headers()
        self.close_connection = True
        port = int(self.path.split("ports=")[1])
        for channel in (0, 1):
            self.write_frame(channel, port.to_bytes(2, "little"))
        with socket.create_connection(("127.0.0.1", self.server.ports[port])) as pod, contextlib.suppress(OSError):
            threading.Thread(target=self.relay_responses, args=[pod], daemon=True).start()
            while (head := self.rfile.read(2)) and head[0] != CLOSE:
                length = head[1] & 127
                if length > 125:
                    length = int.from_bytes(self.rfile.read(2 if length == 126 else 8))
                mask = self.rfile.read(4)
                pod.sendall(bytes(byte ^ mask[at % 4] for at, byte in enumerate(self.rfile.read(length)))[1:])

    def relay_responses(self, pod: socket.socket) -> None:
        with contextlib.suppress(OSError):
            # A frame of up to 125 bytes has its length in one byte.
            while data := pod.recv(124):
                self.write_frame(0, data)

    def write_frame(self, channel: int, data: bytes) -> None:
        self.connection.sendall(bytes([BINARY, 1 + len(data), channel]) + data)
