"""An edit changes only what was edited."""

import base64

import pytest
import shop
from playwright.sync_api import expect

MIXED = "\ufeffone\r\ntwo\nthree\r\r\n\nfour \x00\u2028 😀\r\n"
ATTRIBUTES = [
    {"name": "blob", "type": "Binary.gzip", "value": base64.b64encode(bytes(range(256))).decode()},
    {"name": "blank", "type": "String", "value": "\r\n"},
    {"name": "price", "type": "Number.float", "value": "1.50"},
    {"name": "text", "type": "String", "value": " a\r\nb\nc\rd "},
]


def edit(broker, console, body, **options):
    broker.send("orders", body, **options)
    console.open(broker, "queues/orders")
    console.rows.click()
    console.click("Edit and replace")
    return console.field("Body")


def replaced(broker, console):
    [original] = broker.messages("orders")
    console.confirm("Replace")
    [message] = broker.messages("orders")
    assert message["id"] != original["id"]
    return message


def select(field, start, end=None):
    field.focus()
    field.evaluate("(field, range) => field.setSelectionRange(...range)", [start, end or start])


def by_name(attributes):
    return {attribute["name"]: attribute for attribute in attributes}


@pytest.mark.parametrize(
    ("body", "selection", "keys", "expected"),
    [
        ("a\r\nb\r\n", [3], ["!", "Enter", "c"], "a\r\nb!\r\nc\r\n"),
        ("a\r\nb", [3], ["Enter"], "a\r\nb\r\n"),
        ("a\rb\nc\r\n", [0, 1], ["x", "ControlOrMeta+End", "y"], "x\rb\nc\r\ny"),
        ("a\r\n\n\rb", [2], ["Backspace"], "a\n\rb"),
        ("a\r\n\n\rb", [2], ["Delete"], "a\r\n\rb"),
        ("a\rb\nc", [3], ["Backspace", "x"], "a\rx\nc"),
        ("a\r\nb\rc\nd", [1, 6], ["Delete", "ControlOrMeta+z"], "a\r\nb\rc\nd"),
    ],
)
def test_typing_keeps_the_other_line_breaks(broker, console, body, selection, keys, expected):
    field = edit(broker, console, body)
    select(field, *selection)
    for key in keys:
        field.press(key)
    assert replaced(broker, console)["body"] == {"text": expected}


@pytest.mark.parametrize(
    ("pasted", "expected"),
    [("A\nb\nc\nD", "A\r\nb\nc\rD"), ("A\nnew\nb\nc\nD", "A\r\nnew\r\nb\nc\rD")],
)
def test_a_paste_over_the_whole_body_keeps_its_line_breaks(broker, console, pasted, expected):
    edit(broker, console, "a\r\nb\nc\rd").fill(pasted)
    assert replaced(broker, console)["body"] == {"text": expected}


def test_an_edit_of_the_body_keeps_all_else(broker, console):
    field = edit(broker, console, MIXED, attributes=ATTRIBUTES, priority=3, tags=["red"], traceHeader=shop.TRACE_HEADER)
    [original] = broker.messages("orders")
    select(field, 1, 4)
    field.press("1")
    message = replaced(broker, console)
    assert message["body"] == {"text": MIXED.replace("one", "1")}
    for key in ["attributes", "priority", "tags", "traceHeader"]:
        assert message[key] == original[key]


def test_an_edit_of_an_attribute_keeps_its_line_breaks_and_all_else(broker, console):
    edit(broker, console, MIXED, attributes=ATTRIBUTES, group="shop")
    field = console.field("Attribute value")
    expect(field).to_have_value(" a\nb\nc\nd ")
    console.check_accessibility("edit")
    select(field, 4)
    field.press("!")
    message = replaced(broker, console)
    edited = {**ATTRIBUTES[-1], "value": " a\r\nb!\nc\rd "}
    assert by_name(message["attributes"]) == by_name([*ATTRIBUTES, edited])
    assert (message["body"], message["group"]) == ({"text": MIXED}, "shop")
