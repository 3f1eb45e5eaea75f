"""The ledger of load.py finds what it is there for: python -m unittest discover e2e/clients/python."""

import time
import unittest
from types import SimpleNamespace

from load import Ledger, drain


class TheLedger(unittest.TestCase):
    def setUp(self):
        self.ledger = Ledger(SimpleNamespace(bytes=64, lease=30))
        self.number = self.ledger.begin()
        self.ledger.send_acknowledged(self.number)

    def message(self, number, body=None, identity="1"):
        return SimpleNamespace(msgId=identity, msgBody=body or self.ledger.body(number))

    def assert_found(self, what, count=1):
        verdict = self.ledger.verdict()
        self.assertEqual({**verdict, **verdict["doubles"]}[what], count)
        self.assertFalse(verdict["clean"])

    def test_nothing_wrong(self):
        self.ledger.received(self.message(self.number))
        self.ledger.deleted(self.message(self.number))
        self.assertTrue(self.ledger.verdict()["clean"])
        self.assertEqual(self.ledger.outstanding(), 0)

    def test_a_loss(self):
        self.assert_found("lost")
        self.assertEqual(self.ledger.outstanding(), 1)

    def test_a_message_that_is_never_deleted(self):
        self.ledger.received(self.message(self.number))
        for hidden, is_drained in [(1, False), (0, True)]:
            queue = SimpleNamespace(get_attributes=lambda: SimpleNamespace(activeMsgNum=0, inactiveMsgNum=hidden))
            self.assertEqual(drain(queue, self.ledger, 0), is_drained)

    def test_a_message_that_two_hold(self):
        self.ledger.received(self.message(self.number))
        self.ledger.received(self.message(self.number))
        self.assert_found("early")

    def test_a_lease_that_ended_while_its_answer_was_on_the_way(self):
        self.ledger.received(self.message(self.number), asked=time.monotonic() - 30)
        self.ledger.received(self.message(self.number))
        self.assertTrue(self.ledger.verdict()["clean"])

    def test_a_message_that_was_sent_twice(self):
        self.ledger.received(self.message(self.number))
        self.ledger.received(self.message(self.number, identity="2"))
        self.assertTrue(self.ledger.verdict()["clean"])
        self.assertEqual(self.ledger.verdict()["doubles"]["again"], 1)

    def test_a_deleted_message(self):
        self.ledger.received(self.message(self.number))
        self.ledger.deleted(self.message(self.number))
        self.ledger.received(self.message(self.number))
        self.assert_found("afterDelete")

    def test_a_damaged_message(self):
        self.ledger.received(self.message(self.number, self.ledger.body(self.number)[:-1] + "?"))
        self.assert_found("damaged")

    def test_a_message_that_was_never_sent(self):
        self.ledger.received(self.message(self.number))
        self.ledger.received(self.message(self.number + 1, identity="2"))
        self.assert_found("invented")

    def test_a_message_that_was_refused(self):
        self.ledger.received(self.message(self.number))
        refused = self.ledger.begin()
        self.ledger.send_refused(refused, RuntimeError("6000"))
        self.ledger.received(self.message(refused, identity="2"))
        self.assert_found("invented")

    def test_a_message_that_the_broker_was_not_sure_of(self):
        self.ledger.received(self.message(self.number))
        doubtful = self.ledger.begin()
        self.ledger.send_refused(doubtful, RuntimeError("6000: the call may have been done, or not"))
        self.ledger.received(self.message(doubtful, identity="2"))
        self.assertTrue(self.ledger.verdict()["clean"])

    def test_another_runs_message(self):
        self.ledger.received(self.message(self.number))
        self.ledger.received(self.message(self.number, "somebody else's", identity="2"))
        self.assertEqual(self.ledger.verdict()["foreign"], 1)
        self.assertTrue(self.ledger.verdict()["clean"])


if __name__ == "__main__":
    unittest.main()
