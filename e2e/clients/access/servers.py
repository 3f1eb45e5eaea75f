"""MinIO and Alertmanager on loopback, without update checks and clustering."""

import json
import os
import shutil
import socket
import subprocess
from pathlib import Path

import boto3
from botocore.config import Config
from fixture import refusal, until

# The import of `fixture` puts this module on the path.
from broker_process import free_address  # isort: skip

MINIO_KEY = {"AWS_ACCESS_KEY_ID": "AKIDother", "AWS_SECRET_ACCESS_KEY": "the-other-secret"}


def serve(site, command, address, **environment):
    """Runs a server in the site's directory, until the test ends."""
    process = site.stack.enter_context(
        subprocess.Popen(command, cwd=site.dir, env={"PATH": os.environ["PATH"], "HOME": site.dir} | environment)
    )
    site.stack.callback(process.kill)
    host, port = address.split(":")

    def listens():
        assert process.poll() is None, f"{command} ended with {process.returncode}"
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0

    until(f"{command} listens", listens)


def start_minio(site, **environment):
    """Serves the bucket `uploads` with the site's certificate, and trusts the site's CA. Returns a client."""
    (site.dir / "certs/CAs").mkdir(parents=True)
    for source, target in ("tls.crt", "public.crt"), ("tls.key", "private.key"), ("ca.crt", "CAs/ca.crt"):
        shutil.copy(site.dir / source, site.dir / "certs" / target)
    address, (user, password) = free_address(), MINIO_KEY.values()
    environment |= {"MINIO_ROOT_USER": user, "MINIO_ROOT_PASSWORD": password}
    environment |= dict.fromkeys(("MINIO_UPDATE", "MINIO_CALLHOME_ENABLE", "MINIO_BROWSER"), "off")
    serve(site, f"minio server --quiet --certs-dir certs --address {address} objects".split(), address, **environment)
    s3 = boto3.client(
        "s3",
        endpoint_url=f"https://{address}",
        verify=str(site.dir / "ca.crt"),
        aws_access_key_id=user,
        aws_secret_access_key=password,
        config=Config(proxies={}),
    )
    until("MinIO is ready", lambda: not refusal(s3.list_buckets))
    s3.create_bucket(Bucket="uploads")
    return s3


def start_alertmanager(site, receivers):
    """Sends every alert at once to the receiver `cmq`. Returns the URL of the API."""
    route = {"receiver": "cmq", "group_by": ["alertname"], "group_wait": "0s", "group_interval": "1s"}
    site.write("alertmanager.yml", f"route: {json.dumps(route)}\n{receivers}")
    address = free_address()
    flags = [
        f"--web.listen-address={address}",
        "--cluster.listen-address=",
        "--storage.path=alerts",
        "--log.level=warn",
    ]
    # Debian's build reads its templates from /usr/share, also where the package is only unpacked.
    program = Path(shutil.which("prometheus-alertmanager"))
    mounted = [
        "unshare",
        "--mount",
        "sh",
        "-c",
        'mount --bind "$0" /usr/share && exec "$@"',
        program.parents[1] / "share",
    ]
    serve(site, [*mounted, program, "--config.file=alertmanager.yml", *flags], address)
    return f"http://{address}/api/v2"
