"""The client against three real daemons. Tests that disturb a daemon wait for leases, and run only in ./test.sh system python-faults."""

import os
import queue
import re
import signal
import subprocess
import sys
import threading
import unittest
from subprocess import PIPE

from membership_client import (
    Client,
    ClosedError,
    DeniedError,
    Interrupted,
    LockLostError,
    MembersChanged,
    MembershipError,
    Message,
    SendError,
    TimedOutError,
    Tls,
    UnavailableError,
)
from support import LIMIT, MBR, ROOT, Cluster, background, eventually, first, run

cluster: Cluster


def setUpModule():
    global cluster
    cluster = Cluster()
    unittest.addModuleCleanup(cluster.close)
    cluster.start()


def load_tests(loader, *_):
    faults = [Faults] if os.environ.get("MEMBERSHIP_TEST_DEPTH") == "system" else []
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, [Locks, Groups, Views, MutualTls, Manual, *faults]))


class ClusterCase(unittest.TestCase):
    def setUp(self):
        self.name = self.id()
        self.a, self.b, self.c = (self.enterContext(Client(cluster.socket(node))) for node in cluster.NODES)

    def wait_for_waiter(self):
        eventually(lambda: self.c.lock_state(self.name).waiters)


class Locks(ClusterCase):
    def test_lock_excludes_others_and_passes_on_its_value_with_a_higher_token(self):
        with self.a.lock(self.name, timeout=LIMIT) as held:
            self.assertIsNone(self.b.try_lock(self.name))
            waiter = background(lambda: self.b.lock(self.name))
            self.wait_for_waiter()
            held.write(b"42")
            self.assertFalse(waiter.done())
        with waiter.result(LIMIT) as successor:
            self.assertGreater(successor.fencing_token, held.fencing_token)
            self.assertEqual(b"42", successor.value)
        self.assertFalse(held.lost)
        self.assertRaisesRegex(LockLostError, "released", held.check)

    def test_timeout_withdraws_the_request(self):
        with self.a.lock(self.name, timeout=LIMIT), self.b.lock("keeps the session alive", timeout=LIMIT):
            self.assertRaises(TimeoutError, self.b.lock, self.name, timeout=0.05)
            eventually(lambda: not self.b.lock_state(self.name).waiters)

    def test_readers_and_slots_admit_only_compatible_holders(self):
        for options, excluded in ({"shared": True}, {}), ({"slots": 2}, {"slots": 2}):
            with self.a.lock(self.name, timeout=LIMIT, **options), self.b.lock(self.name, timeout=LIMIT, **options):
                self.assertIsNone(self.c.try_lock(self.name, **excluded))
                self.assertIsNone(self.c.lock_state(self.name).leader)

    def test_different_slot_counts_are_logged(self):
        with self.a.lock(self.name, slots=2, timeout=LIMIT), self.assertLogs("membership_client", "WARNING") as logs:
            eventually(lambda: self.b.lock_state(self.name).holders)
            with self.b.lock(self.name, slots=3, timeout=LIMIT):
                eventually(lambda: any("3 slots here, but 2" in line for line in logs.output))

    def test_threads_on_several_nodes_never_overlap(self):
        history = []

        def work(client):
            for _ in range(10):
                with client.lock(self.name) as held:
                    history.append(held.fencing_token)
                    held.lost.wait(0.001)
                    history.append(held.fencing_token)

        for worker in [background(lambda client=client: work(client)) for client in (self.a, self.b, self.c) * 2]:
            worker.result(LIMIT)
        self.assertEqual(sorted(history), history)
        self.assertEqual(60, len(set(history)))

    def test_standby_leads_when_the_leader_returns(self):
        leaders, resign = queue.Queue(), threading.Event()
        leader = background(lambda: self.a.elect(self.name, lambda held: (leaders.put(held), resign.wait(LIMIT))))
        token = leaders.get(timeout=LIMIT).fencing_token
        standby = background(lambda: self.b.elect(self.name, lambda held: (leaders.put(held), held.lost.wait())))
        self.wait_for_waiter()
        self.assertEqual(token, self.c.lock_state(self.name).leader.fencing_token)

        resign.set()
        leader.result(LIMIT)
        self.assertGreater(leaders.get(timeout=LIMIT).fencing_token, token)
        self.b.close()
        standby.result(LIMIT)

    def test_watch_follows_the_leader_and_its_value(self):
        states = self.c.watch_lock(self.name)
        self.assertIsNone(first(states).leader)
        with self.a.lock(self.name, timeout=LIMIT) as held:
            held.write(b"address")
            self.assertEqual(held.fencing_token, first(states, lambda state: state.value == b"address").leader.fencing_token)
        self.assertEqual((), first(states, lambda state: not state.leader).holders)

    def test_close_ends_a_wait(self):
        with self.a.lock(self.name, timeout=LIMIT):
            waiter = background(lambda: self.b.lock(self.name))
            self.wait_for_waiter()
            self.b.close()
            self.assertRaises(ClosedError, waiter.result, LIMIT)


class Groups(ClusterCase):
    def test_members_receive_the_same_messages_at_the_positions_of_the_receipts(self):
        groups = [client.join(self.name, timeout=LIMIT) for client in (self.a, self.b)]
        sends = {str(number): background(lambda n=number: groups[n % 2].send(str(n), safe=n % 3 == 0)) for number in range(20)}

        one, other = ([first(group, lambda update: isinstance(update, Message)) for _ in sends] for group in groups)

        self.assertEqual(one, other)
        self.assertEqual({text: send.result(LIMIT) for text, send in sends.items()}, {each.text: each.position for each in one})

    def test_join_and_leave_are_reported(self):
        group = self.a.join(self.name, timeout=LIMIT)
        me = group.receive(LIMIT).me
        with self.b.join(self.name, timeout=LIMIT) as leaver:
            other = leaver.receive(LIMIT).me

        self.assertEqual(MembersChanged((me, other), (other,), (), "join", me), group.receive(LIMIT))
        self.assertEqual(MembersChanged((me,), (), (other,), "leave", me), group.receive(LIMIT))
        self.assertRaises(TimedOutError, group.receive, 0)
        self.assertEqual([], list(leaver))

    def test_messages_larger_than_the_window_are_delivered(self):
        group, sender = self.a.join(self.name, timeout=LIMIT), self.a.join(self.name, updates=False, timeout=LIMIT)
        for payload in b"", os.urandom(4200_000), b"after":
            sender.send(payload)
            self.assertTrue(payload == first(group, lambda update: isinstance(update, Message)).payload)

    def test_rejections_are_raised(self):
        with self.assertRaises(MembershipError) as raised:
            self.a.join("a\nb", timeout=LIMIT)
        self.assertEqual("GROUP_NAME", raised.exception.code)
        with self.assertRaises(SendError) as raised:
            self.a.join(self.name, timeout=LIMIT).send(bytes(17 << 20))
        self.assertFalse(raised.exception.in_doubt)


class Views(ClusterCase):
    def test_watch_starts_with_the_current_view_and_ends_with_the_client(self):
        views = self.a.watch_views()
        self.assertEqual(self.a.view().members, first(views).members)
        self.assertEqual(["n1", "n2", "n3"], [node.name for node in self.a.view().members])
        rest = background(lambda: list(views))
        self.a.close()
        self.assertEqual([], rest.result(LIMIT))

    def test_unreachable_daemon_of_a_list_is_skipped(self):
        for use in Client.quorum, lambda client: client.lock(self.name, timeout=LIMIT), lambda client: client.join(self.name):
            with Client(f"{cluster.folder}/missing.sock, {cluster.socket(2)}") as client:
                self.assertIsNotNone(use(client))


class MutualTls(ClusterCase):
    def test_certificates_come_from_files_or_bytes(self):
        files = cluster.tls()
        for tls in files, Tls(files.ca.read_bytes(), files.certificate.read_bytes(), files.key.read_bytes()):
            with Client(cluster.url(1), tls=tls) as client, client.lock(self.name, timeout=LIMIT):
                self.assertIsNone(self.b.try_lock(self.name))

    def test_missing_role_is_named(self):
        with Client(cluster.url(1), tls=cluster.tls("reader")) as client, self.assertRaises(DeniedError) as raised:
            client.lock(self.name, timeout=LIMIT)
        self.assertEqual(("PERMISSION_DENIED", "app"), (raised.exception.code, raised.exception.metadata["role_needed"]))

    def test_daemon_of_another_authority_is_refused(self):
        files = cluster.tls()
        with Client(cluster.url(1), tls=Tls(files.certificate, files.certificate, files.key)) as client:
            self.assertRaises(UnavailableError, client.quorum)


class Manual(unittest.TestCase):
    def test_examples_run_as_written_and_end_on_an_interrupt(self):
        examples = re.findall(r"```python\n(.*?)```", (ROOT / "docs/python.md").read_text(), re.DOTALL)
        environment = {**os.environ, "MBR_SOCKET": cluster.socket(1), "PYTHONPATH": str(ROOT / "clients/python/src")}
        # A background job of a shell inherits an ignored SIGINT.
        command = ["env", "--default-signal=INT", sys.executable, "-Buc"]
        for example, expected in zip(examples, (b"fencing token ", b"leading with token ", b") hello", b"['n1', 'n2', 'n3']"), strict=True):
            program = self.enterContext(subprocess.Popen([*command, example], env=environment, stdout=PIPE, stderr=PIPE))
            self.addCleanup(program.kill)
            first(program.stdout, lambda line, expected=expected: expected in line)
            if example is examples[0]:
                self.assertEqual(0, program.wait(LIMIT))
            else:
                program.send_signal(signal.SIGINT)
                self.assertIn(b"KeyboardInterrupt", program.communicate(timeout=LIMIT)[1])


class Faults(ClusterCase):
    def tearDown(self):
        cluster.daemons[1].send_signal(signal.SIGCONT)
        cluster.start()

    def test_loss_is_signalled_before_the_next_grant(self):
        for fault in signal.SIGSTOP, signal.SIGKILL:
            held, signalled = self.a.lock(self.name, timeout=LIMIT), threading.Event()
            held.lost.add_callback(signalled.set)
            cluster.daemons[1].send_signal(fault)
            with self.b.lock(self.name, timeout=LIMIT):
                self.assertTrue(signalled.is_set())
            self.tearDown()

    def test_leader_stands_again_after_a_revocation(self):
        terms = queue.Queue()
        background(lambda: self.a.elect(self.name, lambda held: (terms.put(held), held.lost.wait())))
        held = terms.get(timeout=LIMIT)
        run(MBR, "lock", "release", self.name, "--socket", cluster.socket(1))
        self.assertGreater(terms.get(timeout=LIMIT).fencing_token, held.fencing_token)

    def test_locks_move_to_the_next_daemon_when_theirs_stops(self):
        with Client(f"{cluster.url(1)},{cluster.url(2)}", tls=cluster.tls()) as client, client.lock(self.name, timeout=LIMIT) as held:
            cluster.stop(1, signal.SIGTERM)
            self.assertFalse(held.lost.wait(2 * held.remaining))
            leader = self.c.lock_state(self.name).leader
            self.assertEqual((2, held.fencing_token), (leader.node, leader.fencing_token))

    def test_lock_survives_a_restart_of_the_local_daemon(self):
        with self.a.lock(self.name, timeout=LIMIT) as held:
            waiter = background(lambda: self.b.lock(self.name))
            self.wait_for_waiter()
            cluster.stop(1, signal.SIGTERM)
            self.assertFalse(held.lost.wait(2 * held.remaining))
            cluster.start()
            self.a.lock("needs an ordinary lease", timeout=LIMIT).release()
            self.assertFalse(waiter.done())
        with waiter.result(LIMIT) as successor:
            self.assertGreater(successor.fencing_token, held.fencing_token)

    def test_groups_watches_and_waiters_continue_after_a_crash(self):
        group, views = self.a.join(self.name, timeout=LIMIT), self.a.watch_views()
        group.receive(LIMIT)
        before = first(views).members[0]
        with self.b.lock(self.name, timeout=LIMIT):
            waiter = background(lambda: self.a.lock(self.name))
            self.wait_for_waiter()
            cluster.stop(1, signal.SIGKILL)
            self.assertIsInstance(group.receive(LIMIT), Interrupted)
            cluster.start()

        waiter.result(LIMIT).release()
        self.assertEqual(group.send("again"), first(group, lambda update: isinstance(update, Message)).position)
        self.assertNotEqual(before.incarnation, first(views).members[0].incarnation)

    def test_member_that_does_not_read_is_interrupted_and_rejoins(self):
        with Client(cluster.url(1), tls=cluster.tls()) as client:
            slow, sender = client.join(self.name, timeout=LIMIT), self.a.join(self.name, own_messages=False, timeout=LIMIT)
            for _ in range(6):
                sender.send(bytes(1 << 20))
            first(sender, lambda change: change.left)

            self.assertEqual("SESSION_CUT", first(slow, lambda update: isinstance(update, Interrupted)).cause.code)
            rejoined = slow.receive(LIMIT)
            self.assertEqual((rejoined.me,), rejoined.joined)
