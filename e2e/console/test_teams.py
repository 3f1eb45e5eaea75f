import base64
import json
import time

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from harness import free_addresses, resource
from playwright.sync_api import expect


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def offer_self_service(directory, namespace):
    """Writes the files of --identity, and returns a token for the namespace."""
    key, now = rsa.generate_private_key(65537, 2048), int(time.time())
    usable = {"kid": "k", "kty": "RSA", "e": "AQAB", "n": base64url(key.public_key().public_numbers().n.to_bytes(256))}
    keys = [usable, {"kid": "es512", "kty": "EC", "crv": "P-521"}]
    (directory / "issuer.yaml").write_text(json.dumps({"issuer": "cluster", "audience": "main", "keys": keys}))
    (directory / "signing.key").write_text("k" * 32)
    (directory / "tokens.yaml").write_text("selfService: true")
    subject = f"system:serviceaccount:{namespace}:cmq-console"
    claims = {"iss": "cluster", "aud": "main", "sub": subject, "iat": now, "exp": now + 3600}
    signed = ".".join(base64url(json.dumps(part).encode()) for part in [{"alg": "RS256", "kid": "k"}, claims])
    return f"{signed}.{base64url(key.sign(signed.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


def test_a_team_sees_its_own_namespace_on_every_page(start, console, tmp_path):
    token, broker = offer_self_service(tmp_path, "shop"), start()
    [address] = free_addresses(1)
    broker.restart(identity=tmp_path, console_addr=address)
    broker.console_url = f"http://{address}/"
    for team in ["shop", "bank"]:
        broker.apply(resource("Queue", f"{team}-jobs", team), resource("Topic", f"{team}-news", team))
        broker.send(f"{team}-jobs", f"work for {team}")
    console.page.goto(f"{broker.console_url}#key={token}")
    console.shows("Namespace shop")
    for page, text in [
        ("queues", "shop-jobs"),
        ("queues/shop-jobs", "work for shop"),
        ("topics", "shop-news"),
        ("cluster", "Members"),
        ("access", "es512 are refused"),
    ]:
        console.open(broker, page)
        console.shows(text)
        expect(console.page.locator("body")).not_to_contain_text("bank")
