"""The fixture `cmq`. A test that does not ask for it notices nothing of this plugin."""

# pytest 6 lacks the types of the annotations, and loads this plugin too.
from __future__ import annotations

import os
from collections.abc import Iterator
from importlib.metadata import PackageNotFoundError, version
from importlib.util import find_spec
from typing import Any

import pytest

from . import Broker

# With these, an SDK would use real credentials or another endpoint, and `cmq` the credentials of another broker.
REMOVED_VARIABLES = (
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_SESSION_TOKEN",
    "AWS_SECURITY_TOKEN",
    "AWS_CREDENTIAL_EXPIRATION",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "CMQ_CONSOLE_KEY",
    "CMQ_ADMIN_TLS",
)
# The first version that reads AWS_ENDPOINT_URL_SQS.
BOTOCORE_MIN = (1, 31)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("cmq_manifests", "the manifests of the fixture cmq: a file or directory, relative to the rootdir")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "cmq(manifests=None, clock='manual'): the options of the fixture cmq")


@pytest.fixture
def cmq(request: pytest.FixtureRequest) -> Iterator[Broker]:
    """A broker for this test alone. AWS clients that the test creates send their SQS, SNS and STS calls to it."""
    _refuse_old_botocore()
    # The test's own `monkeypatch` is not used, because its `undo()` would point the SDKs at Amazon again.
    with Broker(**_options(request)) as broker, pytest.MonkeyPatch.context() as patch:
        _redirect_sdks(broker, patch)
        yield broker
    # pytest shows this section only for a test that has failed.
    request.node.add_report_section("teardown", "cmq-broker log", broker.log())


@pytest.fixture(autouse=True)
def _cmq_first(request: pytest.FixtureRequest) -> None:
    """Starts the broker before a test's other fixtures create their clients, and also for a test that has only the marker."""
    if "cmq" in request.fixturenames or request.node.get_closest_marker("cmq"):
        request.getfixturevalue("cmq")


def _options(request: pytest.FixtureRequest) -> dict[str, Any]:
    """Merges the configuration with the markers of module, class and test. The closest one wins."""
    options = {"manifests": request.config.getini("cmq_manifests")}
    for marker in reversed(list(request.node.iter_markers("cmq"))):
        if marker.args or marker.kwargs.keys() - {"manifests", "clock"}:
            pytest.fail("the marker cmq takes only the keywords manifests and clock", pytrace=False)
        options.update(marker.kwargs)
    options["manifests"] = request.config.rootpath / options["manifests"] if options["manifests"] else None
    return options


def _refuse_old_botocore() -> None:
    try:
        found = version("botocore")
    except PackageNotFoundError:
        return
    if tuple(map(int, found.split(".")[:2])) < BOTOCORE_MIN:
        pytest.fail(f"botocore {found} would call Amazon, not the broker; install boto3 1.28 or later", pytrace=False)


def _redirect_sdks(broker: Broker, patch: pytest.MonkeyPatch) -> None:
    for name in REMOVED_VARIABLES:
        patch.delenv(name, raising=False)
    for name, value in broker.env.items():
        patch.setenv(name, value)
    # The variable overrides the same setting in ~/.aws/config.
    patch.setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "false")
    patch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    unproxied = os.environ.get("no_proxy") or os.environ.get("NO_PROXY")
    if unproxied != "*":
        for name in ("no_proxy", "NO_PROXY"):
            patch.setenv(name, f"{unproxied},127.0.0.1" if unproxied else "127.0.0.1")
    # boto3's default session keeps the credentials and the region that it first found.
    if find_spec("boto3"):
        patch.setattr("boto3.DEFAULT_SESSION", None)
