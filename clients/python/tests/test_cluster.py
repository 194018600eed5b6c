"""The client against three real daemons. Tests that disturb a daemon wait for leases, and run only in ./test.sh system python-faults."""

import asyncio
import ctypes
import gc
import json
import os
import queue
import re
import signal
import socket
import subprocess
import sys
import threading
import unittest
from subprocess import DEVNULL, PIPE

from membership_client import (
    AsyncClient,
    CheckpointFullError,
    Client,
    ClosedError,
    ConflictError,
    DeniedError,
    FencedError,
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
    cases = [Locks, Checkpoints, Services, Asyncio, Groups, Views, MutualTls, Manual, *faults]
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, cases))


class ClusterCase(unittest.TestCase):
    def setUp(self):
        self.name = self.id()
        self.a, self.b, self.c = (self.enterContext(Client(cluster.socket(node))) for node in cluster.NODES)

    def wait_for_waiter(self):
        eventually(lambda: self.c.lock_state(self.name).waiters)


RELAY = """
import select, socket, sys
near, far = socket.socket(fileno=int(sys.argv[1])).accept()[0], socket.socket(socket.AF_UNIX)
far.connect(sys.argv[2])
while True:
    for ready in select.select([near, far], [], [])[0]:
        (far if ready is near else near).sendall(ready.recv(65536))
"""


class Locks(ClusterCase):
    def test_exit_of_a_relay_does_not_free_the_lock_of_its_client(self):
        path = f"{cluster.socket(1)}.relay"
        with socket.create_server(path, family=socket.AF_UNIX) as listener:
            command = sys.executable, "-c", RELAY, str(listener.fileno()), cluster.socket(1)
            relay = self.enterContext(subprocess.Popen(command, pass_fds=[listener.fileno()]))
            self.addCleanup(relay.kill)
        with Client(path, lease=20) as client, client.lock(self.name, timeout=LIMIT) as held:
            relay.kill()
            state = first(self.c.watch_lock(self.name), lambda state: not state.leader)
            self.assertEqual([(held.fencing_token, True)], [(holder.fencing_token, holder.reserved) for holder in state.holders])
            os.unlink(path)
            os.symlink(cluster.socket(1), path)
            self.assertEqual(held.fencing_token, first(self.c.watch_lock(self.name), lambda state: state.leader).leader.fencing_token)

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

    def test_holder_waiter_and_member_carry_their_process(self):
        with Client(cluster.socket(1), label="job 7") as client, client.lock(self.name, timeout=LIMIT), client.join(self.name):
            background(lambda: self.b.lock(self.name))
            state = first(self.c.watch_lock(self.name), lambda state: state.waiters and state.leader.process and state.waiters[0].process)
            (member,) = eventually(lambda: self.c.members(self.name)).values()
        self.assertEqual((socket.gethostname(), os.getpid(), "job 7"), (member.host, member.pid, member.label))
        self.assertEqual((member, ""), (state.leader.process, state.waiters[0].process.label))
        self.assertEqual({}, self.c.members("nobody"))

    def test_chosen_lease_covers_a_lock_from_its_grant_and_has_a_limit(self):
        with Client(cluster.socket(1), lease=60) as client, client.lock(self.name, timeout=LIMIT) as held:
            self.assertGreater(held.remaining, 20)
        with Client(cluster.socket(1), lease=61) as client, self.assertRaisesRegex(MembershipError, "limit of 60 s") as raised:
            client.lock(self.name, timeout=LIMIT)
        self.assertEqual("60000", raised.exception.metadata["limit_ms"])


class Checkpoints(ClusterCase):
    def test_the_next_holder_continues_and_fences_the_former(self) -> None:
        with self.a.lock(self.name) as held:
            former = held.open_checkpoint()
            former.write(b"1")
        self.assertRaises(LockLostError, held.open_checkpoint)

        async def take_over() -> None:
            async with AsyncClient(cluster.socket(2)) as client, client.lock(self.name) as successor:
                cursor = await successor.open_checkpoint()
                self.assertRaises(FencedError, former.write, b"0")
                await cursor.write(cursor.value + b"2")
                self.assertEqual([b"12"], [each.value for each in await client.checkpoints(self.name)])
                await cursor.delete()

        asyncio.run(take_over())
        self.assertIsNone(self.c.checkpoint(self.name))

    def test_refusals_change_nothing(self) -> None:
        written = self.a.put_checkpoint(self.name, b"1", expected_version=0)
        self.assertRaises(ConflictError, self.b.put_checkpoint, self.name, b"1", expected_version=0)
        self.assertRaises(ConflictError, self.b.delete_checkpoint, self.name, expected_version=1)
        self.assertRaises(CheckpointFullError, self.b.put_checkpoint, self.name, bytes(2049), expected_version=written.version)
        with Client(f"{cluster.url(4)},{cluster.url(3)}", tls=cluster.tls("reader")) as reader:
            self.assertRaises(DeniedError, reader.delete_checkpoint, self.name, expected_version=written.version)
            self.assertEqual(written, reader.checkpoint(self.name))

    def test_mbr_shares_the_checkpoints(self) -> None:
        def mbr(*arguments: str) -> tuple[int, bytes]:
            command = [MBR, "checkpoint", *arguments, "--socket", cluster.socket(1)]
            done = subprocess.run(command, input=b"\xff\n", capture_output=True, timeout=LIMIT, check=False)
            return done.returncode, done.stdout

        version = json.loads(mbr("put", self.name, "-", "--token", "7", "--json")[1])["version"]
        self.assertEqual(int(version), self.b.checkpoint(self.name).version)
        self.assertEqual((1, b""), mbr("put", self.name, "fenced"))
        self.assertEqual((0, b"\xff\n"), mbr("get", self.name))
        self.assertEqual(0, mbr("delete", self.name, "--token", "7", "--if-version", version)[0])
        self.assertEqual((4, b""), mbr("get", self.name))


class Services(ClusterCase):
    def test_instances_come_change_and_go(self):
        watch = self.c.watch_service(self.name)
        self.assertEqual((), first(watch).instances)

        def wait_for_values(*values):
            first(watch, lambda service: tuple(instance.value for instance in service.instances) == values)

        with self.a.register(self.name, "a:1", instance_id="a") as one, self.a.register(f"{self.name}2", "other"):
            self.assertEqual([("a", "a:1")], [(each.id, each.value) for each in self.a.service(self.name).instances])
            self.assertEqual([self.name, f"{self.name}2"], [service.name for service in self.a.services()])
            self.assertRaises(TimedOutError, self.b.register, self.name, "taken", instance_id="a", timeout=0.05)
            self.b.register(self.name, "b:1", instance_id="b")
            one.update("a:2")
            wait_for_values("a:2", "b:1")
        self.assertFalse(one.is_registered)
        wait_for_values("b:1")
        self.b.close()
        wait_for_values()

    def test_holder_is_not_listed_with_the_value_of_its_predecessor(self):
        with self.a.register(self.name, "dead", instance_id="db"):
            standby = background(lambda: self.b.lock(f"@service/{self.name}/db"))
            eventually(lambda: self.c.lock_state(f"@service/{self.name}/db").waiters)
        with standby.result(LIMIT) as held:
            self.assertTrue(held.value.endswith(b"dead"))
            self.assertEqual((), self.b.service(self.name).instances)

    def test_mbr_kills_the_command_of_an_instance_whose_id_is_lost(self):
        def mbr(*arguments):
            return MBR, *arguments[:2], "--socket", cluster.socket(1), *arguments[2:]

        command = mbr("service", "register", self.name, "a:1", "--instance", "db", "--", "sleep", "1000")
        active = self.enterContext(subprocess.Popen(command, stderr=PIPE))
        self.addCleanup(active.kill)
        self.assertEqual("a:1", first(self.a.watch_service(self.name), lambda service: service.instances).instances[0].value)
        self.assertIn("a:1", run(*mbr("service", "list", self.name)))
        run(*mbr("lock", "release", f"@service/{self.name}/db"))
        self.assertEqual(75, active.wait(LIMIT))


class Asyncio(ClusterCase, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.client = await self.enterAsyncContext(AsyncClient(cluster.socket(1)))

    async def test_cancelled_wait_leaves_the_queue(self):
        with self.b.lock(self.name, timeout=LIMIT):
            waiter = asyncio.create_task(self.client.lock(self.name))
            await asyncio.to_thread(self.wait_for_waiter)
            waiter.cancel()
            await asyncio.wait([waiter])
            eventually(lambda: not self.c.lock_state(self.name).waiters)

    async def test_lock_that_is_granted_to_a_cancelled_task_is_released(self):
        waiter = asyncio.create_task(self.client.lock(self.name))
        await asyncio.sleep(0)
        eventually(lambda: self.c.lock_state(self.name).holders)  # Blocks the loop, so that the task has not seen the grant.
        waiter.cancel()
        await asyncio.wait([waiter])
        self.b.lock(self.name, timeout=LIMIT).release()

    async def test_lock_of_an_abandoned_pool_thread_is_released_but_not_that_of_another_thread(self):
        self.a.lock(f"{self.name} for life", timeout=LIMIT)
        with self.assertLogs("membership_client", "WARNING") as logs:
            with self.b.lock(self.name, timeout=LIMIT):
                waiter = asyncio.create_task(asyncio.to_thread(self.a.lock, self.name))
                await asyncio.to_thread(self.wait_for_waiter)
                waiter.cancel()
                await asyncio.wait([waiter])
            await asyncio.to_thread(eventually, lambda: gc.collect() < 0 or logs.output)
        self.b.lock(self.name, timeout=LIMIT).release()
        self.assertIsNone(self.b.try_lock(f"{self.name} for life"))

    async def test_loss_cancels_the_block(self):
        with self.assertRaisesRegex(LockLostError, "closed"):
            async with self.client.lock(self.name, timeout=LIMIT):
                closing = asyncio.create_task(self.client.close())
                await asyncio.Event().wait()
        await closing
        self.assertEqual(0, asyncio.current_task().cancelling())

    async def test_cancelled_reads_lose_no_update(self):
        async with self.client.join(self.name) as group, self.client.watch_lock(self.name) as watch:
            self.assertEqual(("join", ()), ((await anext(group)).reason, (await anext(watch)).holders))
            for source in group, watch:
                with self.assertRaises(TimeoutError):
                    await asyncio.wait_for(anext(source), 0.01)
            position = await group.send("hello")
            async with self.client.lock(self.name) as held:
                self.assertEqual((position, held.fencing_token), ((await anext(group)).position, (await anext(watch)).leader.fencing_token))


class Groups(ClusterCase):
    def test_members_receive_the_same_messages_at_the_positions_of_the_receipts(self):
        groups = [client.join(self.name, timeout=LIMIT) for client in (self.a, self.b)]
        sends = {str(number): background(lambda n=number: groups[n % 2].send(str(n), safe=n % 3 == 0)) for number in range(20)}

        one, other = ([first(group, lambda update: isinstance(update, Message)) for _ in sends] for group in groups)

        self.assertEqual(one, other)
        self.assertEqual({text: send.result(LIMIT) for text, send in sends.items()}, {each.text: each.position for each in one})

    def test_trace_context_arrives_beside_the_payload(self):
        context = f"00-{7:032x}-{8:016x}-01"
        with self.a.join(self.name) as sending, self.b.join(self.name) as receiving:
            sending.send("traced", traceparent=context)
            message = first(receiving, lambda update: isinstance(update, Message))
        self.assertEqual(("traced", context), (message.text, message.traceparent))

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

    def test_burst_of_queries_shares_one_connection(self):
        async def query():
            async with AsyncClient(cluster.url(1), tls=cluster.tls()) as client, client.lock(self.name):
                before = len(os.listdir("/proc/self/fd"))
                await asyncio.gather(*(client.service("web") for _ in range(400)))
                self.assertLessEqual(len(os.listdir("/proc/self/fd")), before + 1)

        asyncio.run(query())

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
        examples = re.findall(r"```python\n(.*?)```", (ROOT / "docs/reference/python.md").read_text(), re.DOTALL)
        environment = {**os.environ, "MBR_SOCKET": cluster.socket(1), "PYTHONPATH": str(ROOT / "clients/python/src")}
        # A background job of a shell inherits an ignored SIGINT.
        command = ["env", "--default-signal=INT", sys.executable, "-Buc"]
        outputs = (b"mine, with token ", b"leading with token ", b"['10.0.0.7:8080']", b") hello", b"['n1', 'n2', 'n3']",
                   b"working with token ")
        for example, expected in zip(examples, outputs, strict=True):
            program = self.enterContext(subprocess.Popen([*command, example], env=environment, stdin=DEVNULL, stdout=PIPE, stderr=PIPE))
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

    def test_chosen_lease_survives_a_crash_of_all_daemons_and_a_blocked_interpreter(self):
        with Client(cluster.socket(1), lease=20) as client, client.lock(self.name, timeout=LIMIT) as held:
            registration = client.register("web", "address")
            for node in cluster.NODES:
                cluster.stop(node, signal.SIGKILL)
            cluster.start()
            self.b.lock("another lock", timeout=15).release()
            ctypes.PyDLL(None).sleep(3)  # Keeps the global interpreter lock.
            self.assertIsNone(self.b.try_lock(self.name))
            self.assertEqual(held.fencing_token, self.b.lock_state(self.name).leader.fencing_token)
            self.assertEqual([registration.id], [instance.id for instance in self.c.service("web").instances])

    def test_chosen_lease_moves_from_a_frozen_daemon(self):
        with Client(f"{cluster.url(1)},{cluster.url(2)}", tls=cluster.tls(), lease=20) as client, client.lock(self.name, timeout=LIMIT):
            cluster.daemons[1].send_signal(signal.SIGSTOP)
            first(self.c.watch_lock(self.name), lambda state: state.leader and state.leader.node == 2)

    def test_watch_reports_that_its_only_daemon_is_frozen(self):
        states = self.a.watch_lock(self.name)
        first(states, lambda state: state.quorate)
        cluster.daemons[1].send_signal(signal.SIGSTOP)
        try:
            first(states, lambda state: not state.quorate)
        finally:
            cluster.daemons[1].send_signal(signal.SIGCONT)
        first(states, lambda state: state.quorate)

    def test_member_with_a_lease_stays_while_idle_and_leaves_while_frozen(self):
        group = self.enterContext(Client(cluster.socket(1), lease=1)).join(self.name)
        group.receive(LIMIT)
        self.assertRaises(TimedOutError, group.receive, 2)
        ctypes.PyDLL(None).sleep(3)  # Keeps the interpreter's lock.
        self.assertIn("lease", str(group.receive(LIMIT).cause))

    def test_revoked_client_gives_up_its_chosen_lease(self):
        with Client(cluster.socket(1), lease=60) as client:
            held = client.lock(self.name, timeout=LIMIT)
            release = background(lambda: run(MBR, "lock", "release", self.name, "--socket", cluster.socket(2)))
            with self.b.lock(self.name, timeout=LIMIT):
                self.assertTrue(held.lost)
            release.result(LIMIT)

    def test_instance_registers_again_after_a_crash(self):
        with self.a.register("web", "address") as registration:
            cluster.stop(1, signal.SIGKILL)
            first(self.b.watch_service("web"), lambda service: service.current and not service.instances)
            eventually(lambda: not registration.is_registered)
            cluster.start()
            eventually(lambda: [instance.id for instance in self.b.service("web").instances] == [registration.id])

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
