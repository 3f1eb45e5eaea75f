"""People sign in at a real issuer, and the console offers what their role allows."""

import json
import re
import shutil
import subprocess

import pytest
from harness import ROOT, brokers, dead_letter_policy, free_address, http, resource, wait_until
from people import CLIENT_SECRET, ROLES, Issuer, oauth2_proxy
from playwright.sync_api import expect

CMQ = ROOT / "target/debug/cmq"
TOKEN_NEARLY_OVER_MS = 50 * 60_000


@pytest.fixture
def site(servers, tmp_path):
    """Starts an issuer with these settings of its client, and a broker whose `console_url` is that for people."""

    def start(**client):
        address = free_address()
        issuer = servers.enter_context(Issuer(tmp_path, f"http://{address}/", **client))
        [broker] = servers.enter_context(brokers(1, people=issuer.people_file, people_addr=address))
        broker.console_url = f"http://{address}/"
        broker.call("PUT", "queues/orders-dead")
        broker.call("PUT", "queues/orders", deadLetter=dead_letter_policy("orders-dead"))
        broker.send("orders", "confidential")
        return issuer, broker

    return start


def log_in(console, account):
    console.field("Account").fill(account)
    console.click("Continue")
    console.shows(f"Signed in as {account}@example.com")


def sign_in(console, broker, account, route="queues/orders"):
    console.allow_errors("status of 401")
    console.open(broker, route)
    console.click("Sign in")
    log_in(console, account)


def age_token(*pages):
    """Moves the clock of the pages until they load again."""
    for page in pages:
        page.evaluate("ms => { const now = Date.now; Date.now = () => now() + ms }", TOKEN_NEARLY_OVER_MS)


def wait_for_grant(console, issuer, kind, count=1):
    wait_until(lambda: console.page.wait_for_timeout(100) or issuer.count(kind) >= count)


def test_sign_in_deep_link_renewal_lost_role_and_sign_out(site, console):
    console.allow_errors("status of 40[13]")
    issuer, broker = site()
    page, context, addresses = console.page, console.page.context, []
    context.on("request", lambda request: addresses.append(request.url))
    link = f"queues/orders?message={broker.messages('orders')[0]['id']}"
    console.open(broker, link)
    expect(console.button("Sign in")).to_be_visible()
    expect(console.field("Console key")).to_have_count(0)
    console.check_accessibility("people-sign-in")
    console.click("Sign in")
    log_in(console, "operate")
    expect(console.body).to_have_text("confidential")
    assert page.url == f"{broker.console_url}#/{link}"
    console.check_accessibility("people-signed-in")

    tab = context.new_page()
    tab.goto(broker.console_url)
    expect(tab.get_by_text("Signed in as operate@example.com")).to_be_visible()
    console.click("Close message")
    console.click("Send message")
    console.dialog.locator("textarea").fill("typed before the renewal")
    with context.expect_event("response", lambda it: it.url == f"{issuer.url}/token") as renewal:
        age_token(page, tab)
    bearer = f"Bearer {renewal.value.json()['id_token']}"
    for each in [page, tab]:
        each.wait_for_event("request", lambda request: request.headers.get("authorization") == bearer)
    assert (issuer.count("refresh_token"), issuer.count("revoked")) == (1, 0)
    console.confirm("Send")
    assert broker.bodies("orders") == ["confidential", "typed before the renewal"]
    assert not [address for address in addresses if "eyJ" in address]
    assert "eyJ" not in json.dumps(context.storage_state(indexed_db=True))

    issuer.set_roles([{"group": "others", "role": "admin"}])
    console.shows("You need a role")
    expect(console.rows).to_have_count(0)
    console.check_accessibility("people-no-role")
    console.click("Sign out")
    for each in [page, tab]:
        expect(each.get_by_text("Sign in to CMQ")).to_be_visible()
        assert "eyJ" not in each.evaluate("JSON.stringify(sessionStorage)")
    wait_for_grant(console, issuer, "revoked")
    console.click("Sign in")
    expect(console.field("Account")).to_be_visible()


def test_without_a_refresh_token_a_redirect_returns_to_the_page(site, console):
    issuer, broker = site(grant_types=["authorization_code"])
    sign_in(console, broker, "read", "queues/orders?tab=consumers")
    age_token(console.page)
    wait_for_grant(console, issuer, "authorization_code", 2)
    console.shows("No consumer was seen")
    assert console.page.url == f"{broker.console_url}#/queues/orders?tab=consumers"


def test_each_role_is_offered_what_it_allows(site, console):
    """The fixture `console` fails the test if the broker refuses any call with 403."""
    issuer, broker = site()
    broker.call("POST", "queues/orders/purge")
    broker.send("orders", "confidential")
    broker.fail_all("orders")
    broker.call("PUT", "topics/news")
    broker.call("PUT", "topics/news/subscriptions/all", target={"queue": "orders"})
    message = broker.messages("orders-dead")[0]["id"]
    sign_in(console, broker, "view")
    for route in [
        f"queues/orders-dead?message={message}",
        "queues/orders?tab=trace",
        f"trace?id={message}",
        "search?text=confidential",
        "topics/news/all",
    ]:
        console.open(broker, "cluster")
        console.shows("Members")
        console.open(broker, route)
        console.shows("Messages and traces need the role read")

    pages = {
        "queues": ("2 queues at", [], ["Create queue"]),
        "queues/orders-dead?tab=settings": ("Manifest", ["Purge", "Redrive all"], ["Delete queue", "Change settings"]),
        "topics": ("No failures", [], ["Create topic"]),
        "topics/news": ("Delivering", ["Publish message", "Test filters", "Pause"], ["Subscribe", "Delete"]),
        "trash": ("Purged queue", ["Undo"], ["Erase", "Erase by text"]),
    }
    for role in ["view", "operate", "admin"]:
        issuer.set_roles([{"group": "view", "role": role}])
        console.shows(f"Role {role}")
        for route, (text, of_operate, of_admin) in pages.items():
            console.open(broker, route)
            console.shows(text)
            offered = [name for name in of_operate + of_admin if console.button(name).count()]
            assert offered == {"view": [], "operate": of_operate, "admin": of_operate + of_admin}[role], route


def test_a_role_in_a_namespace(site, console):
    issuer, broker = site()
    for team in ["shop", "bank"]:
        broker.apply(resource("Queue", f"{team}-jobs", team))
        broker.send(f"{team}-jobs", f"work for {team}")
    sign_in(console, broker, "view+shop", "queues/shop-jobs")
    console.shows("Messages and traces need the role read")
    console.field("Scope").select_option(label="Namespace shop (operate)")
    console.shows("work for shop")
    console.shows("Role operate")
    console.check_accessibility("people-namespace")
    console.follow("Queues")
    expect(console.rows).to_have_text([re.compile("shop-jobs")])
    console.allow_errors("status of 404")
    console.open(broker, "queues/bank-jobs")
    console.shows("This is the namespace shop: choose another scope")
    console.follow("Show all queues")

    issuer.set_roles([role for role in ROLES if "namespace" not in role])
    console.shows("bank-jobs")
    console.shows("Role view")
    expect(console.field("Scope")).to_have_count(0)


def test_while_the_issuer_is_down_only_signing_in_fails(site, console):
    console.allow_errors("ERR_CONNECTION_REFUSED")
    issuer, broker = site()
    sign_in(console, broker, "read")
    issuer.stop()
    with console.page.expect_event("requestfailed", lambda request: request.url.startswith(issuer.url)):
        age_token(console.page)
    broker.send("orders", "sent meanwhile")
    console.click("Refresh (1 newer)")
    console.shows("sent meanwhile")
    console.click("Sign out")
    console.click("Sign in")
    console.shows("The issuer does not respond")


@pytest.mark.skipif(not shutil.which("oauth2-proxy"), reason="`.ci/run sign_in` installs oauth2-proxy")
def test_behind_oauth2_proxy(site, servers, console):
    console.allow_errors("status of 40[13]|net::ERR_")
    address = free_address()
    issuer, broker = site(
        redirect_uris=[f"http://{address}/oauth2/callback"],
        client_secret=CLIENT_SECRET,
        token_endpoint_auth_method="client_secret_basic",
    )
    link = f"http://{address}/#/queues/orders"
    with oauth2_proxy(address, issuer, broker.console_url, renew_after="2s"):
        console.page.goto(link)
        console.click("Sign in with OpenID Connect")
        log_in(console, "operate")
        wait_for_grant(console, issuer, "refresh_token")
        console.shows("confidential")

    # The issuer forgets its session too, because its login form is where the address would lose its fragment.
    console.page.context.clear_cookies()
    servers.enter_context(oauth2_proxy(address, issuer, broker.console_url, renew_after="1h"))
    console.shows("Your session has ended")
    console.click("Sign in")
    console.click("Sign in with OpenID Connect")
    log_in(console, "read")
    console.shows("confidential")
    assert console.page.url == link

    issuer.set_roles([{"group": "others", "role": "admin"}])
    console.shows("You need a role")
    console.click("Sign out")
    console.shows("Your session has ended")


def test_the_issuer_rotates_its_key_while_three_brokers_run(servers, tmp_path):
    addresses = [free_address() for _ in range(3)]
    issuer = servers.enter_context(Issuer(tmp_path, f"http://{addresses[0]}/"))
    members = servers.enter_context(brokers(3))
    for member, address in zip(members, addresses, strict=True):
        member.restart(people=issuer.people_file, people_addr=address)

    def statuses(token):
        headers = {"Authorization": f"Bearer {token}"}
        return [http("GET", f"http://{address}/api/v1/queues", headers=headers).status for address in addresses]

    old = issuer.token("view")
    wait_until(lambda: statuses(old) == [200] * 3)
    issuer.stop()
    assert statuses(old) == [200] * 3
    issuer.start()
    new = issuer.token("view")
    wait_until(lambda: statuses(new) == [200] * 3)
    assert statuses(old) == [401] * 3


def test_cmq_takes_a_token_from_a_command(site, tmp_path):
    issuer, broker = site()
    (tmp_path / "token").write_text(issuer.token("view"))

    def cmq(*arguments):
        command = [CMQ, "--url", broker.console_url, "--token-command", "cat token", *arguments]
        return subprocess.run(
            command, cwd=tmp_path, env={"PATH": "/usr/bin:/bin"}, capture_output=True, text=True, check=False
        )

    listed, refused = cmq("queues"), cmq("send", "orders", "more")
    assert listed.returncode == 0 and "orders-dead" in listed.stdout, listed
    assert refused.returncode != 0 and "operate" in refused.stderr, refused
    assert broker.bodies("orders") == ["confidential"]
