"""Tencent Cloud API 3.0 through unmodified clients. See README.md."""

import json
import os
import subprocess
import sys
import tempfile
import time
from functools import partial
from pathlib import Path
from unittest import mock

from actions import CHECKS
from fixture import KEY, REGION, has, refused, start
from tencentcloud.cmq.v20190304.cmq_client import CmqClient
from tencentcloud.common.common_client import CommonClient
from tencentcloud.tdmq.v20200217.tdmq_client import TdmqClient
from urllib3.util import connection


def every_action(site):
    for check in CHECKS:
        check(site)
    offered = {name for name in vars(TdmqClient) if "Cmq" in name} | {
        name for name in vars(CmqClient) if name[0] != "_"
    }
    assert site.served == offered, site.served ^ offered
    with refused("InvalidAction", "CreateCmqQueue"):
        site.sdk(CmqClient).call_json("CreateQueue", {})
    with refused("NoSuchVersion"):
        site.sdk(partial(CommonClient, "tdmq", "2001-01-01")).call_json("DescribeCmqQueues", {})
    with refused("UnsupportedOperation", "TC3-HMAC-SHA256"):
        site.call("DescribeCmqQueues", site.sdk(sign="HmacSHA256"))
    metrics = b"".join(broker.request("admin", "GET", "/metrics")[1] for broker in site.brokers)
    assert b'{action="CreateCmqQueue",api="api3",code="ResourceInUse.Queue"} 1' in metrics


def signatures(site):
    site.call("DescribeCmqQueues", site.sdk(endpoint=site.address().replace("127.0.0.1", "LocalHost")))
    unsigned = site.sdk()
    unsigned.profile.unsignedPayload = True
    for code, sdk in [
        ("SecretIdNotFound", site.sdk(key=("AKIDother", KEY[1]))),
        ("SignatureFailure", site.sdk(key=(KEY[0], "other"))),
        ("InvalidAuthorization", unsigned),
    ]:
        with refused(f"AuthFailure.{code}"):
            site.call("DescribeCmqQueues", sdk)
    with mock.patch("time.time", return_value=time.time() - 3600), refused("AuthFailure.SignatureExpire"):
        site.call("DescribeCmqQueues")


def other_clients(site):
    environment = {"PATH": os.environ["PATH"], "HOME": site.dir, "LANG": "C.UTF-8"}
    run = partial(subprocess.run, env=environment, capture_output=True, text=True, timeout=300)

    def tccli(*arguments):
        where = ["--endpoint", f"http://{site.address()}", "--region", REGION, "--QueueName", "tccli"]
        key = ["--secretId", KEY[0], "--secretKey", KEY[1]]
        return run([Path(sys.executable).with_name("tccli"), "tdmq", *arguments, *where, *key])

    made = tccli("CreateCmqQueue")
    assert made.returncode == 0 and json.loads(made.stdout)["QueueId"] == site.queue("tccli")["QueueId"], made
    assert "ResourceInUse.Queue" in tccli("CreateCmqQueue").stderr
    for at, command in enumerate(sys.argv[1:]):
        ran = run([*command.split(), site.address(), *KEY, f"client-{at}"])
        assert ran.stdout == "1 ResourceInUse.Queue\n" and site.take(f"client-{at}") == "你好", ran


def from_the_network():
    """Connects as the proxy of a service mesh does, whose calls do not count as local."""
    connect = connection.create_connection

    def as_proxy(*arguments, **options):
        return connect(*arguments, **options | {"source_address": ("127.0.0.6", 0)})

    return mock.patch.object(connection, "create_connection", as_proxy)


def signed_calls_need_tls():
    with start() as site:
        site.call("CreateCmqQueue", QueueName="kept")
        site.call("SendCmqMsg", QueueName="kept", MsgContent="m")
        for action, fields in [("ClearCmqQueue", {}), ("SendCmqMsg", {"MsgContent": "m"}), ("DescribeCmqQueues", {})]:
            with from_the_network(), refused("AuthFailure.UnauthorizedOperation", "--api3-allow-plain-http"):
                site.call(action, QueueName="kept", **fields)
            has(site.queue("kept"), ActiveMsgNum=1)
    for flag in ("--api3-allow-plain-http", "--identity-allow-plain-http"):
        with start(flag) as site, from_the_network():
            site.call("CreateCmqQueue", QueueName="meshed")
    with tempfile.TemporaryDirectory() as tls:
        request = "openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=cmq -keyout tls.key -out tls.crt"
        request += " -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1"
        subprocess.run(request.split(), cwd=tls, check=True, capture_output=True)
        with start("--client-tls", tls) as site, from_the_network():
            site.call("CreateCmqQueue", site.sdk(protocol="https", certification=f"{tls}/tls.crt"), QueueName="private")


def flags_apply():
    with start("--api-queues=deny") as site:
        for kind in ("Queue", "Topic"):
            with refused("FailedOperation", "--api-queues deny"):
                site.call(f"CreateCmq{kind}", **{f"{kind}Name": "new"})
    with start("--manage-rate=1") as site, refused("RequestLimitExceeded"):
        for _ in range(1000):
            site.call("DescribeCmqQueues")


def main():
    for count, keys in [(1, False), (1, True), (3, True)]:
        with start(count=count, keys=keys) as site:
            every_action(site)
            other_clients(site)
            if keys:
                signatures(site)
            print(f"ok: {len(site.served)} actions, tccli and {len(sys.argv) - 1} other clients; {count=} {keys=}")
    for check in (signed_calls_need_tls, flags_apply):
        check()
        print("ok:", check.__name__)


if __name__ == "__main__":
    main()
