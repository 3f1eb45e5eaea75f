"""The examples of docs/connect.md, so that the tests run what the manual shows."""

import re
from pathlib import Path


def block(start):
    """The one block of code that begins so."""
    page = (Path(__file__).parents[3] / "docs/connect.md").read_text()
    [code] = [
        code for code in re.findall(r"^```\w+\n(.*?)\n```$", page, re.MULTILINE | re.DOTALL) if code.startswith(start)
    ]
    return code
