"""Both ends of a move."""

from harness import brokers, resource
from playwright.sync_api import expect

# A source that is drained or failing is counted only every 20 seconds.
COUNTED_WITHIN_MS = 60_000


def test_a_source_shows_what_is_left_and_why_it_fails(broker, console, servers):
    [old] = servers.enter_context(brokers(1))
    old.call("PUT", "queues/jobs")
    old.send("jobs", "later", delaySeconds=900)
    url = f"http://{old.address('client')}/000000000000/jobs"
    key = {"AWS_ACCESS_KEY_ID": "AKIDexample", "AWS_SECRET_ACCESS_KEY": "not-a-secret"}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "key", "namespace": "shop"}, "stringData": key}
    broker.apply(secret, resource("Queue", "jobs", source={"url": url, "secretRef": {"name": "key"}}))
    console.open(broker)
    console.shows("Source moving")
    console.open(broker, "queues/jobs")
    card = console.region("Source")
    for text in [url, "0 ready · 0 in flight · 1 delayed", "Keep it"]:
        expect(card).to_contain_text(text)
    console.check_accessibility("source")
    old.call("POST", "queues/jobs/purge")
    expect(card).to_contain_text("It can go", timeout=COUNTED_WITHIN_MS)
    old.kill()
    expect(card).to_contain_text("Source failing", timeout=COUNTED_WITHIN_MS)
    expect(card).to_contain_text("Cause")
    expect(console.page.locator("body")).not_to_contain_text("not-a-secret")


def test_the_old_queue_says_where_it_drains_to(broker, console):
    spec = {"drainTo": {"name": "new", "namespace": "finance"}}
    queue = {"namespace": "shop", "name": "old", "spec": spec, "drainSecret": "made-up-" * 4}
    broker.call("POST", "declare", queues=[queue])
    broker.send("old", "left")
    console.open(broker)
    console.shows("Drains to finance/new")
    console.open(broker, "queues/old")
    console.shows("This queue drains to finance/new. It still has 1 message.")
