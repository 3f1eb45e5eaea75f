"""The key, restricted modes, and what other sites and hostile data must not achieve."""

import re
from urllib.parse import quote

import pytest
from harness import http, web_server
from playwright.sync_api import Error, expect

KEY = "a+test/key=0123456789"
MARKUP = "<img src=x onerror=alert(1)><script>alert(1)</script><a href=javascript:alert(1)>x</a>"


@pytest.fixture
def key_file(tmp_path):
    (tmp_path / "key").write_text(KEY)
    return tmp_path / "key"


def test_login_link_new_tab_and_sign_out(start, key_file, console):
    console.allow_errors("status of 401")
    broker = start(console_key=key_file)
    context = console.page.context
    console.page.goto(f"{broker.console_url}#key={KEY}")
    console.shows("No queues yet")
    assert console.page.url == f"{broker.console_url}#/queues"
    assert context.cookies() == [] and console.page.evaluate("localStorage.length") == 0
    tab = context.new_page()
    tab.goto(broker.console_url)
    expect(tab.get_by_text("No queues yet")).to_be_visible()
    console.click("Preferences")
    console.click("Sign out")
    console.shows("Sign in to CMQ")
    expect(tab.get_by_text("Sign in to CMQ")).to_be_visible()


def test_wrong_and_replaced_key(start, key_file, console):
    console.allow_errors("status of 401")
    console.open(start(console_key=key_file), "cluster")
    console.field("Console key").fill("wrong ключ")
    console.click("Sign in")
    console.shows("This key is wrong")
    console.field("Console key").fill(f" {KEY} ")
    console.click("Sign in")
    console.shows("Members")
    key_file.with_name("next").write_text(KEY[::-1])
    key_file.with_name("next").replace(key_file)
    console.shows("has been replaced")
    expect(console.rows).to_have_count(0)


def test_read_only_with_hidden_bodies(broker, console):
    broker.send("orders", "confidential")
    broker.fail_all("orders")
    broker.restart(console_changes="off", admin_bodies="off")
    console.open(broker, "queues/orders-dead")
    console.rows.click()
    console.shows("This broker hides bodies")
    console.shows("Read-only")
    expect(console.field("Search in messages")).to_be_disabled()
    expect(console.button(re.compile("Send|Purge|Redrive|Delete"))).to_have_count(0)
    assert "confidential" not in console.page.content()
    console.open(broker, "search?text=confidential")
    console.shows("finds messages only by ID")
    assert http("POST", f"{broker.url}api/v1/queues/orders/purge", headers={"X-Requested-By": "test"}).status == 403


def test_markup_stays_text(start, console):
    broker = start(name="<img src=x>")
    broker.call("PUT", "queues/jobs.fifo")
    attributes = [{"name": "__proto__", "type": "String", "value": MARKUP}]
    broker.send("jobs.fifo", f'{{"{MARKUP}":"{MARKUP}"}}', group="<script>", attributes=attributes)
    console.open(broker, f"queues/jobs.fifo?contains={quote(MARKUP)}")
    console.rows.click()
    expect(console.detail.get_by_text(MARKUP)).to_have_count(3)
    console.shows("<img src=x>")
    expect(console.page.locator("body").locator("img[src=x], script, a:not([href^='#/'])")).to_have_count(0)


def test_a_link_cannot_put_commands_into_a_snippet(broker, console):
    console.allow_errors("status of 40[04]")
    console.open(broker, "queues/$(planted)")
    console.click("Connect")
    console.shows("Connect to orders")
    expect(console.dialog).not_to_contain_text("planted")


def test_policy_forbids_markup_from_strings(broker, console):
    console.allow_errors("TrustedHTML")
    headers = console.page.goto(broker.url).headers
    assert headers["x-content-type-options"] == "nosniff"
    assert "default-src 'none'" in headers["content-security-policy"]
    with pytest.raises(Error, match="TrustedHTML"):
        console.page.evaluate("document.body.innerHTML = '<b>'")


def test_another_site_can_neither_frame_nor_call(broker, servers, console):
    console.allow_errors("frame-ancestors|CORS|net::ERR_|status of 403")
    broker.send("orders", "safe")
    purge = f"{broker.url}api/v1/queues/orders/purge"
    page = f'<iframe name=f src="{broker.url}"></iframe><form target=f method=post action="{purge}"><button>Go</button>'
    site = servers.enter_context(web_server(lambda *_: (200, {"Content-Type": "text/html"}, page.encode())))
    with console.page.expect_console_message(lambda entry: "frame-ancestors" in entry.text):
        console.page.goto(site)
    for call in [[f"{broker.url}api/v1/queues"], [purge, {"method": "POST", "headers": {"X-Requested-By": "site"}}]]:
        with pytest.raises(Error, match="Failed to fetch"):
            console.page.evaluate("call => fetch(...call)", call)
    with console.page.expect_response(purge) as response:
        console.click("Go")
    assert response.value.status == 403
    assert broker.bodies("orders") == ["safe"]


def test_a_rebound_host_name_reads_nothing(broker):
    for path in ["api/v1/queues", "metrics"]:
        assert http("GET", broker.url + path, headers={"Host": "rebound.example"}).status == 403
