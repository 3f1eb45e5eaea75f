"""Three brokers as docs/teams.md sets them up: TLS, tokens, names per namespace and quotas. There is no plain key.

`production.py DIRECTORY` writes the files of such brokers, and prints their flags.
"""

import contextlib
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).parent / "access"))
from fixture import PROGRAM, Broker, Site, refusal, until

__all__ = ["CREATOR", "Production", "production", "refusal", "until"]

# The only ServiceAccount of `shop` that may create. Its token is in the file `token`.
CREATOR = "shop/creator"
CONSOLE_KEY = "a-console-key-for-tests"


class Production(Site):
    def __init__(self, directory, stack=None):
        super().__init__(directory, stack)
        self.write("keys.yaml", "- { id: AKIDshop, secret: not-a-secret, namespaces: [shop], mayCreate: true }\n")
        self.write("may-create.yaml", f"[{CREATOR}, rival/*]")
        self.write("quotas.yaml", '[{ namespace: "*", queues: 500, sendsPerSecond: 3000, backlog: 1Gi }]')
        self.write("token", self.issuer.token(CREATOR))
        self.write("console.key", CONSOLE_KEY)

    def flags(self):
        return [
            *(f"--{flag}={self.dir}" for flag in ("client-tls", "peer-tls", "identity")),
            f"--access-keys={self.dir}/keys.yaml",
            f"--console-key={self.dir}/console.key",
            f"--quotas={self.dir}/quotas.yaml",
            "--naming=per-namespace",
            "--shards=3",
        ]

    def environment(self, identity):
        """All that a pod of this ServiceAccount has."""
        name = f"token-{identity.replace('/', '-')}"
        self.write(name, self.issuer.token(identity))
        # No call may reach AWS, whatever its service.
        return self.binding() | {"AWS_WEB_IDENTITY_TOKEN_FILE": str(self.dir / name), "AWS_ENDPOINT_URL": self.url()}

    def clients(self, identity, at=0):
        """For SQS and SNS."""
        key = self.key(identity)
        return self.client("sqs", key, at), self.client("sns", key, at)


@contextlib.contextmanager
def production(*more_flags):
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        site = Production(Path(directory), stack)
        flags = [*site.flags(), "--push-loopback-only", *more_flags]
        site.brokers = [stack.enter_context(Broker(site.dir / f"broker-{at}", *flags)) for at in range(3)]
        for broker in site.brokers:
            broker.flags += ["--peers", ",".join(peer.address("peer") for peer in site.brokers)]
            broker.console_key = CONSOLE_KEY
            broker.spawn(PROGRAM)
        until("the brokers are ready", lambda: all(broker.is_ready() for broker in site.brokers))
        yield site


if __name__ == "__main__":
    print(*Production(Path(sys.argv[1])).flags())
