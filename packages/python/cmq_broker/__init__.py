"""Starts the production broker for one test, on free ports and with an empty directory."""

from ._broker import Broker, BrokerError

__all__ = ["Broker", "BrokerError"]
