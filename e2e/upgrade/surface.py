#!/usr/bin/env python3
"""Prints the public surface of a version, one item a line, or checks that it has every item of a release's list.

    surface.py SOURCE BROKER OPERATOR CMQ > surface-0.5.0.txt
    surface.py SOURCE BROKER OPERATOR CMQ --check surface-*.txt

Flags and variables come from the programs' help. Routes, response fields and metrics come from a running broker.
Resource fields and chart values come from their schemas. Annotations, and metrics that need peers or an operator, come
from tables in the docs, which other tests compare with the code. So does the OpenAPI description. The JSON of `cmq` comes
from running each command.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import parked
import scenario
import schedules
import topics
import yaml
from process import Broker, until

JSON_TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number", float: "number"}


def command_line(program, name, *command):
    text = subprocess.check_output([program, *command, "--help"], text=True)
    label = " ".join([name, *command])
    for flag in re.findall(r"^ {2,6}(?:-\w, )?(--[\w-]+)", text, re.MULTILINE):
        yield f"flag {label} {flag}"
    for short, flag in re.findall(r"^  (-\w), (--[\w-]+)", text, re.MULTILINE):
        yield f"flag {label} {short} for {flag}"
    for variable in re.findall(r"\[env:\s+(\w+)", text):
        yield f"variable {label} {variable}"
    commands = text.partition("Commands:\n")[2].partition("\n\n")[0]
    for subcommand in set(re.findall(r"^  (\w\S*)", commands, re.MULTILINE)) - {"help"}:
        yield from command_line(program, name, *command, subcommand)


def json_fields(value, path):
    if value is not None:
        yield f"{path.rstrip()}: {JSON_TYPES[type(value)]}"
    else:
        yield path
    if isinstance(value, dict):
        for name, field in value.items():
            yield from json_fields(field, f"{path}.{name}")
    elif isinstance(value, list):
        for item in value:
            yield from json_fields(item, f"{path}[]")


def schema_fields(schema, path, root):
    if "$ref" in schema:
        _, section, name = schema["$ref"].split("/")
        schema = root[section][name]
    types = schema.get("type", "any")
    for kind in [types] if isinstance(types, str) else types:
        yield f"{path.rstrip()}: {kind}"
    for value in schema.get("enum", []):
        yield f"{path} = {json.dumps(value)}"
    for name, field in schema.get("properties", {}).items():
        yield from schema_fields(field, f"{path}.{name}", root)
    if "items" in schema:
        yield from schema_fields(schema["items"], f"{path}[]", root)


def reference(source: Path, name: str) -> str:
    return (source / "docs/reference" / name).read_text()


def declared(source):
    for file in source.glob("crds/manifests/*.yaml"):
        spec = yaml.safe_load(file.read_text())["spec"]
        for version in filter(lambda version: version["served"], spec["versions"]):
            schema = version["schema"]["openAPIV3Schema"]
            yield from schema_fields(schema, f"resource {spec['names']['kind']}/{version['name']} ", schema)
    schema = json.loads((source / "charts/cmq/values.schema.json").read_text())
    yield from schema_fields(schema, "chart ", schema)
    for name in re.findall(r"^\| `(cmq\.dev/\S+)`", reference(source, "resources.md"), re.MULTILINE):
        yield f"annotation {name}"
    table = reference(source, "metrics.md")
    for name, kind, labels in re.findall(r"^\| `(cmq_\w+)` \| (\w+) \|(.*?)\|", table, re.MULTILINE):
        yield f"documented metric {name}: {kind}"
        yield from (f"documented metric {name}{{{label}}}" for label in re.findall(r"\w+", labels))


def openapi_fields(schema: Any, path: str, schemas: dict[str, Any]) -> Iterator[str]:
    """Leaves out how schemas are named and composed, which a client does not see."""
    if not isinstance(schema, dict):
        return
    parts = [schemas[schema["$ref"].rpartition("/")[2]]] if "$ref" in schema else []
    for part in parts + [part for keyword in ("allOf", "anyOf", "oneOf") for part in schema.get(keyword, [])]:
        yield from openapi_fields(part, path, schemas)
    types = schema.get("type", [])
    yield from (f"{path.rstrip()}: {kind}" for kind in ([types] if isinstance(types, str) else types) if kind != "null")
    for value in [schema["const"]] if "const" in schema else schema.get("enum", []):
        yield f"{path} = {json.dumps(value)}"
    for name, field in schema.get("properties", {}).items():
        yield from openapi_fields(field, f"{path}.{name}", schemas)
    yield from openapi_fields(schema.get("items"), f"{path}[]", schemas)


def openapi(source: Path) -> Iterator[str]:
    document = json.loads(reference(source, "openapi.json"))
    schemas = document["components"]["schemas"]
    for route, methods in document["paths"].items():
        for method, call in methods.items():
            label = f"openapi {method.upper()} {route}"
            for parameter in call.get("parameters", []):
                if parameter.get("in") == "query":
                    yield from openapi_fields(parameter["schema"], f"{label} ?{parameter['name']}", schemas)
            for name, body in {"request": call.get("requestBody", {}), "200": call["responses"]["200"]}.items():
                for content in body.get("content", {}).values():
                    yield from openapi_fields(content.get("schema"), f"{label} {name} ", schemas)


class Recorder(Broker):
    """Notes the route and the fields of every response. A request that is not accepted any more fails the run."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.items = set()

    def note(self, label, response):
        self.items.update(json_fields(response, f"{label} "))
        return response

    def admin(self, method, path, body=None, status=200):
        route = re.sub(r"/(queues|messages)/[^/]+", r"/\1/*", path.partition("?")[0])
        return self.note(f"route {method} /api/v1{route} {status}", super().admin(method, path, body, status))

    def cmq(self, action, *arguments, **parameters):
        return self.note(f"cmq {action}", super().cmq(action, *arguments, **parameters))

    def sqs(self, action, *arguments, **parameters):
        return self.note(f"sqs {action}", super().sqs(action, *arguments, **parameters))

    def fetch(self, method, path):
        status, body = self.request("admin", method, path)
        self.items.add(f"route {method} {path} {status}")
        return body

    def run(self, cli, label, arguments):
        environment = {
            "CMQ_URL": f"http://{self.address('admin')}",
            "AWS_ACCESS_KEY_ID": "any",
            "AWS_SECRET_ACCESS_KEY": "any",
            "AWS_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        command = [cli, *arguments, "-o", "json", "--yes"]
        done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0 and done.stdout, done
        for line in done.stdout.splitlines():
            self.note(f"output cmq {label}", json.loads(line))


def call_queue_routes(broker):
    scenario.fill_states(broker)
    scenario.describe(broker)
    broker.cmq("ListQueue")
    broker.cmq("GetQueueAttributes", queueName="failing")
    broker.admin("GET", f"/queues?cursor={broker.admin('GET', '/queues?search=e&limit=1')['cursor']}")
    broker.admin("GET", "/queues/states/messages?body=prefix&prefix=2&limit=1&sent_after=1600000000000&min_receives=1")
    broker.admin("GET", "/queues/states/messages?sent_before=1600000000000&group=a&id=18014398509506560")
    broker.admin("GET", "/queues/states/messages?state=lost", status=400)
    scenario.remove(broker, "states", "due")
    broker.admin("POST", "/queues/purged/purge")
    invalid = {"namespace": "shop", "name": "invalid", "adopt": True, "spec": {"broker": {}, "delaySeconds": -1}}
    broker.admin("POST", "/declare", {"queues": [invalid]})


def call_later_routes(broker):
    """The routes that came with 0.1.0, except those of members."""
    scenario.fill_sqs(broker)
    scenario.describe(broker)
    broker.sqs("GetQueueAttributes", "groups.fifo", AttributeNames=["All"])
    broker.admin("POST", f"/queues/dead/messages/{broker.messages('dead')[0]['ref']}/redrive")
    broker.admin("POST", "/queues/dead/redrive", {"to": "states"})
    broker.admin("GET", "/queues/dead/redrive")
    broker.admin("DELETE", "/queues/dead/redrive")
    broker.admin("GET", "/clock")
    broker.admin("POST", "/clock?advance=1s")
    broker.fetch("POST", "/api/v1/backup")
    until("the backup is noted", lambda: Broker.admin(broker, "GET", "/broker")["lastBackup"])


def served(program, work):
    with Recorder(work / "data", "--clock=manual") as broker:
        broker.start(program)
        call_queue_routes(broker)
        call_later_routes(broker)
        broker.admin("GET", "/broker")
        broker.fetch("GET", "/livez")
        broker.fetch("GET", "/readyz")
        for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", broker.fetch("GET", "/metrics").decode(), re.MULTILINE):
            yield f"metric {name}: {kind}"
        yield from broker.items
    for view in ([], ["--queue=states", "--bodies"]):
        output = subprocess.check_output([program, "inspect", "--data-dir", work / "data", "--output=json", *view])
        yield from json_fields(json.loads(output), "output cmq-broker inspect ")


def call_topic_routes(broker: Recorder) -> None:
    """The routes that came with 0.2.0, except those that `cmq` shows."""
    topics.fill_outboxes(broker)
    topics.describe(broker)
    for path in ("/topics/news", "/topics/news/subscriptions", "/access", "/quotas"):
        broker.admin("GET", path)
    broker.cmq("CreateTopic", topicName="plain")
    subscription = {"topicName": "plain", "subscriptionName": "one"}
    broker.cmq("Subscribe", **subscription, protocol="queue", endpoint="purged", notifyContentFormat="SIMPLIFIED")
    broker.cmq("GetSubscriptionAttributes", **subscription)
    broker.cmq("PublishMessage", topicName="plain", msgBody="one")
    for action in ("GetTopicAttributes", "ListSubscriptionByTopic"):
        broker.cmq(action, topicName="plain")
    broker.cmq("ListTopic")


def cli_output(program: Path, cli: Path, source: Path, work: Path) -> set[str]:
    with Recorder(work / "cli", "--clock=manual") as broker, Broker(work / "foreign") as foreign:
        broker.start(program)
        schedules.fill(broker)
        scenario.fill_states(broker)
        scenario.fill_sqs(broker)
        call_topic_routes(broker)
        parked.fill(broker)
        foreign.start(program)
        foreign_queue = foreign.sqs("CreateQueue", QueueName="moved")["QueueUrl"]
        foreign.send("moved", ["one"])
        dead_letter = broker.messages("undelivered")[0]["id"]
        commands = {
            "status": ["status"],
            "console": ["console"],
            "apply": ["apply", "-f", source / "examples/quickstart.yaml"],
            "queues": ["queues"],
            "queues NAME": ["queues", "failing"],
            "topics": ["topics"],
            "send": ["send", "dead", "one", "-a", "table:Number=7"],
            "publish": ["publish", "plain", "two"],
            "peek": ["peek", "dead"],
            "receive": ["receive", "tagged"],
            "redrive --id": ["redrive", "dead", "--id", broker.messages("dead")[0]["id"]],
            "redrive": ["redrive", "dead", "--to", "purged"],
            "delete": ["delete", "states", broker.messages("states")[0]["id"]],
            "rewind": ["rewind", "rewound", "--since", "10m"],
            "purge": ["purge", "purged"],
            "can-i": ["can-i", "send", "topic/news", "-i", "shop/web"],
            "backup": ["backup", "--to", work / "backup"],
            "upgrade finish": ["upgrade", "finish"],
            "import": ["import", "--from", f"http://{broker.address('client')}"],
            "move": ["move", "--from", foreign_queue, "purged"],
            "schedules": ["schedules", "reports"],
            "trace --on": ["trace", "--queue", "purged", "--on"],
            "trace": ["trace", dead_letter],
            "consumers": ["consumers", "tagged"],
            "users": ["users", "tagged"],
            "blocked": ["blocked", "groups.fifo"],
            "test-filter": ["test-filter", "news", "three"],
            "dead-letters": ["dead-letters", "undelivered"],
            "export": ["export", "undelivered"],
            "export --to": ["export", "undelivered", "--to", work / "export"],
            "load": ["load", "purged", work / "export"],
            "edit": ["edit", "undelivered", dead_letter, "--body", "edited", "--to", "purged"],
            "peek TOPIC/SUBSCRIPTION": ["peek", "invoices/shop.small"],
            "redrive TOPIC/SUBSCRIPTION": ["redrive", "invoices/shop.rejecting"],
            "purge TOPIC/SUBSCRIPTION": ["purge", "invoices/shop.small"],
            "search": ["search", "invoice"],
            "history": ["history", "purged"],
            "queue create": ["queue", "create", "made", "--dead-letter-queue", "dead"],
            "queue change": ["queue", "change", "made", "--delay", "5"],
            "topic create": ["topic", "create", "made"],
            "subscription create": ["subscription", "create", "made", "made"],
            "subscription pause": ["subscription", "pause", "made/made"],
            "subscription resume": ["subscription", "resume", "made/made"],
            "subscription delete": ["subscription", "delete", "made/made"],
            "topic delete": ["topic", "delete", "made"],
            "queue delete": ["queue", "delete", "made"],
            "trash": ["trash"],
            "undo": ["undo", "deleted"],
            "purge --erase": ["purge", "deleted", "--erase"],
            "trash empty": ["trash", "empty", "purged"],
        }
        for label, arguments in commands.items():
            broker.run(cli, label, arguments)
        return broker.items


def members(program, cli, work):
    with Recorder(work / "member") as broker:
        broker.start(program)
        broker.stop()
        broker.flags.append("--join")
        broker.start(program)
        volume = Broker.admin(broker, "GET", "/members")["volume"]
        member = {"slot": 1, "volume": volume, "address": broker.address("peer"), "zone": "a"}
        broker.admin("PUT", "/members", {"members": [member], "shards": 1, "replicationFactor": 3})
        broker.admin("GET", "/members")
        broker.run(cli, "members", ["members"])
        return broker.items


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ("source", "broker", "operator", "cmq"):
        parser.add_argument(name, type=Path)
    parser.add_argument("--check", type=Path, nargs="+")
    flags = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        items = {
            *served(flags.broker, Path(work)),
            *members(flags.broker, flags.cmq, Path(work)),
            *declared(flags.source),
        }
        items |= cli_output(flags.broker, flags.cmq, flags.source, Path(work))
    items |= {*command_line(flags.cmq, "cmq"), *openapi(flags.source)}
    items |= {*command_line(flags.broker, "cmq-broker"), *command_line(flags.operator, "cmq-operator")}
    # A field that was only seen as null has no type in the list, and may have any.
    typed = {item.partition(": ")[0] for item in items if ": " in item}
    if not flags.check:
        print(*sorted(items - typed), sep="\n")
        return
    # An enumeration may grow into a free string.
    enumerations = {item.partition(" = ")[0] for item in items if " = " in item}
    free = {item.removesuffix(": string") for item in items if item.endswith(": string")} - enumerations
    for file in flags.check:
        promised = set(file.read_text().splitlines())
        if missing := {item for item in promised - items - typed if item.partition(' = "')[0] not in free}:
            sys.exit("\n".join([f"These items of {file} are gone; see docs/upgrade.md:", *sorted(missing)]))
        print(f"all {len(promised)} items of {file} are still served")


if __name__ == "__main__":
    main()
