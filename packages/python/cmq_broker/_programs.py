"""Finds the wheel's programs without PATH, which lacks them unless the virtual environment is activated."""

import os
import sys
from importlib.metadata import files
from pathlib import Path


def program(name: str) -> Path:
    recorded = [Path(file.locate()) for file in files("cmq-broker") or [] if file.name == name]
    # `pip install --target` moves the programs after it has recorded their place.
    for path in [*recorded, Path(__file__).parents[1] / "bin" / name]:
        if path.is_file():
            return path
    raise FileNotFoundError(f"the program {name} is missing; install the wheel of cmq-broker again")


def kubectl_cmq() -> None:
    """Runs `cmq` under the name that makes it a plugin of kubectl. A wheel cannot hold a symbolic link."""
    os.execv(program("cmq"), ["kubectl-cmq", *sys.argv[1:]])
