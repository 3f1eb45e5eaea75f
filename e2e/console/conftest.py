from contextlib import ExitStack

import pytest
from console import Console
from harness import OUTPUT, brokers, chromium, dead_letter_policy


def pytest_addoption(parser):
    parser.addoption("--brokers", type=int, default=1, help="how many processes each test runs against")


@pytest.fixture(scope="session")
def browser():
    with chromium() as browser:
        yield browser


@pytest.fixture
def servers():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def start(request, servers):
    """Starts brokers with these flags, and returns the last of them."""
    return lambda **flags: servers.enter_context(brokers(request.config.option.brokers, **flags))[-1]


@pytest.fixture
def broker(start):
    broker = start()
    broker.call("PUT", "queues/orders-dead")
    broker.call("PUT", "queues/orders", deadLetter=dead_letter_policy("orders-dead"), visibilityTimeoutSeconds=600)
    return broker


@pytest.fixture
def console(request, browser, servers):
    """Depends on `servers`, so that the page closes before they stop."""
    context = browser.new_context(timezone_id="Asia/Kolkata")
    console = Console(context)
    failures = request.session.testsfailed
    yield console
    if request.session.testsfailed > failures:
        console.page.screenshot(path=OUTPUT / f"{request.node.name}.png", full_page=True)
    context.close()
    assert console.unexpected_errors() == []
