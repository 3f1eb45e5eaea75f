from harness import resource
from playwright.sync_api import expect


def test_grants_permissions_and_quotas(start, console):
    broker = start(
        access_keys=[{"id": "AKIDexample", "secret": "not-a-secret"}],
        quotas=[{"namespace": "shop", "queues": 1, "backlog": "5Gi", "sendsPerSecond": 2000}],
    )
    grants = [{"serviceAccount": "web", "rights": ["send"]}]
    broker.apply(resource("Queue", "orders", grants=grants), resource("Topic", "prices", "catalog", grants=grants))
    console.open(broker, "queues/orders?tab=settings")
    expect(console.region("Grants").get_by_role("cell")).to_have_text(["shop/web", "send"])
    expect(console.region("Settings")).to_contain_text("- serviceAccount: web namespace: shop rights: [send]")
    console.open(broker, "topics/prices")
    expect(console.region("Grants").get_by_role("cell")).to_have_text(["catalog/web", "send"])
    console.follow("Access")
    expect(console.rows.last.get_by_role("cell")).to_contain_text(["At its quota", "1 of 1", "of 5 GiB", "2,000/s"])
    console.field("ServiceAccount").fill("shop/web")
    console.field("Name").fill("orders")
    console.click("Check")
    console.shows("Allowed:")
    console.field("Right").select_option("receive")
    console.click("Check")
    console.shows("Denied:")
