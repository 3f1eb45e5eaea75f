"""Each example starts its broker in another way. `pytest examples/tests` runs those whose package is installed."""

from importlib.util import find_spec

PACKAGES = {"test_dead_letters.py": "cmq_broker", "test_container.py": "testcontainers"}
collect_ignore = [example for example, package in PACKAGES.items() if not find_spec(package)]
