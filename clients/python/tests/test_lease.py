"""The lease rules, against a scripted daemon and with a clock that only the test advances."""

import os
import queue
import tempfile
import threading
import types
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import grpc
from membership_client import Client, LockLostError, _wire
from support import LIMIT, background, eventually


class ScriptedCall:
    def __init__(self, requests):
        self._requests = requests
        self.responses = queue.Queue()

    def expect(self, kind):
        """Skips to the next request of a kind."""
        return background(lambda: next(getattr(each, kind) for each in self._requests if each.HasField(kind))).result(LIMIT)

    def reply(self, **response):
        self.responses.put(_wire.HoldResponse(**response))


class Leases(unittest.TestCase):
    def setUp(self):
        self.now = 100.0
        self.enterContext(mock.patch("membership_client._lease.time", types.SimpleNamespace(monotonic=lambda: self.now)))
        self.path = f"{self.enterContext(tempfile.TemporaryDirectory())}/api.sock"
        self.calls = queue.Queue()
        hold = grpc.stream_stream_rpc_method_handler(self.serve, _wire.HoldRequest.FromString, _wire.HoldResponse.SerializeToString)
        server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler("membership.v1.LockService", {"Hold": hold})])
        server.add_insecure_port(f"unix:{self.path}")
        server.start()
        self.client = self.enterContext(Client(self.path))
        self.addCleanup(lambda: server.stop(None).wait())

    def serve(self, requests, context):
        call = ScriptedCall(requests)
        if context.add_callback(lambda: call.responses.put(None)):
            call.reply(opened={"session": "name", "chosen_leases": True})
            self.calls.put(call)
            yield from iter(call.responses.get, None)

    def acquire(self, delay=0.0):
        """Grants a lock under a lease of 0.5 s, whose response takes `delay`."""
        pending = background(lambda: self.client.lock("orders"))
        self.call = self.calls.get(timeout=LIMIT)
        sent, self.number = self.call.expect("ask").sent, self.call.expect("acquire").request
        self.now += delay
        self.call.reply(granted={"request": self.number, "token": 7})
        self.call.reply(time={"sent": sent, "run_ms": 500})
        return pending.result(LIMIT)

    def test_lease_counts_from_the_request_and_is_renewed(self):
        held = self.acquire(delay=0.125)
        self.assertEqual(0.375, held.remaining)
        self.call.reply(time={"sent": self.call.expect("ask").sent, "run_ms": 500})
        eventually(lambda: held.remaining == 0.5)

    def test_expiry_is_visible_at_once_and_fails_the_block(self):
        with self.assertRaisesRegex(LockLostError, "lease expired"), self.acquire() as held:
            self.now += 0.5
            self.assertTrue(held.lost.is_set())

    def test_callbacks_run_without_the_daemon_even_if_one_blocks(self):
        held, called = self.acquire(), threading.Event()
        held.lost.add_callback(called.wait)
        held.lost.add_callback(called.set)
        self.now += 0.5
        self.assertTrue(called.wait(LIMIT))

    def test_late_renewal_does_not_revive_a_lock(self):
        held, called = self.acquire(delay=0.125), threading.Event()
        held.lost.add_callback(called.set)
        sent = self.call.expect("ask").sent
        self.now += 0.375
        self.call.reply(time={"sent": sent, "run_ms": 500})
        self.assertTrue(called.wait(LIMIT))

    def test_loss_does_not_hide_the_exception_of_the_block(self):
        with self.assertRaises(KeyError), self.acquire():
            self.now += 0.5
            raise KeyError

    def test_abandoned_request_is_released(self):
        self.acquire()
        self.assertIsNone(self.client.try_lock("other", timeout=0.001))
        self.assertEqual(self.call.expect("acquire").request, self.call.expect("release").request)

    def test_lock_is_lost_if_the_next_daemon_does_not_confirm_it(self):
        self.client = self.enterContext(Client(f"{self.path},{self.path}"))
        held = self.acquire()
        self.call.reply(leaving={})
        second = self.calls.get(timeout=LIMIT)
        self.assertEqual("name", second.expect("resume").session)
        self.assertFalse(held.lost)
        second.reply(resumed={})
        self.assertTrue(held.lost.wait(LIMIT))

    def restart(self):
        """Issues a restart lease of 15 s, ends the call, and continues on the client's next one."""
        self.call.reply(restarting={"sent": 100_000_000, "run_ms": 15_000, "ordinary_run_ms": 500})
        self.call.reply(time={"sent": 100_000_000, "run_ms": 0})
        self.call.responses.put(None)
        self.call = self.calls.get(timeout=LIMIT)
        self.assertEqual(_wire.LockResume(session="name", reclaims=True), self.call.expect("resume"))

    def reclaim(self):
        self.call.reply(granted={"request": self.number, "token": 7})
        self.call.reply(resumed={})
        self.call.reply(time={"sent": self.call.expect("ask").sent, "run_ms": 500})
        self.call.expect("end_restart_lease")

    def test_restart_lease_ends_if_the_daemon_does_not_return(self):
        held = self.acquire()
        self.restart()
        self.now += 14
        self.assertEqual(0.5, held.remaining)
        self.now += 1
        self.assertTrue(held.lost)

    def test_ordinary_lease_replaces_the_restart_lease(self):
        held = self.acquire()
        self.restart()
        self.now += 5
        self.reclaim()
        self.assertFalse(held.lost)
        self.now += 0.5
        self.assertTrue(held.lost)

    def test_write_and_release_during_a_restart_reach_the_next_daemon(self):
        with self.acquire() as held:
            self.restart()
            held.write(b"last")
        self.reclaim()
        self.assertEqual((b"last", self.number), (self.call.expect("write").value, self.call.expect("release").request))

    def test_forked_process_does_not_inherit_a_lock(self):
        held = self.acquire()
        with mock.patch("os.getpid", return_value=os.getpid() + 1):
            self.assertRaisesRegex(LockLostError, "parent process", held.check)
        held.check()

    def acquire_with_chosen_lease(self):
        """Grants a lock, which is used only when a chosen lease of 20 s covers it."""
        self.client = self.enterContext(Client(self.path, lease=20, call_timeout=0.1))
        pending = background(lambda: self.client.lock("orders"))
        self.call = self.calls.get(timeout=LIMIT)
        self.assertEqual(20_000, self.call.expect("hello").lease_ms)
        sent, self.number = self.call.expect("ask").sent, self.call.expect("acquire").request
        self.call.reply(granted={"request": self.number, "token": 7, "chosen_lease": _wire.LOCK_COVERAGE_PENDING})
        self.call.reply(time={"sent": sent, "run_ms": 500})
        self.now += 0.125
        sent = self.call.expect("ask").sent
        self.assertFalse(pending.done())
        self.call.reply(time={"sent": sent, "run_ms": 500, "chosen_run_ms": 20_000, "chosen_lease": "lease"})
        return pending.result(LIMIT)

    def test_chosen_lease_outlasts_the_daemon_and_restores_the_locks(self):
        held = self.acquire_with_chosen_lease()
        self.call.responses.put(None)
        self.call = self.calls.get(timeout=LIMIT)
        self.assertEqual(_wire.LockResume(session="lease", chosen_lease=True), self.call.expect("resume"))
        self.now += 19
        self.call.reply(unlisted={})
        self.assertEqual([("orders", 7)], [(claim.lock.name, claim.token) for claim in self.call.expect("restore").locks])
        self.assertEqual(1, held.remaining)
        self.now += 1
        self.assertTrue(held.lost)

    def test_lock_that_the_chosen_lease_does_not_cover_ends_it_for_all_locks(self):
        held = self.acquire_with_chosen_lease()
        pending = background(lambda: self.client.lock("other"))
        self.call.reply(granted={"request": self.call.expect("acquire").request, "chosen_lease": _wire.LOCK_COVERAGE_UNAVAILABLE})
        self.assertEqual((0.5, 0.5), (pending.result(LIMIT).remaining, held.remaining))
