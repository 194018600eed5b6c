"""The client where Python applications run: in forks, greenlets, gunicorn and Celery. The daemon is membershipd --dev."""

import importlib.util
import os
import socket
import subprocess
import sys
import tempfile
import textwrap
import unittest
import urllib.request
from pathlib import Path

from membership_client import Client
from support import LIMIT, ROOT, background, eventually, run, start_daemon


def needs(module):
    return unittest.skipUnless(importlib.util.find_spec(module), f"needs the Debian package python3-{module}")


class Hosts(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="membership-python-")))
        daemon = start_daemon(cls.folder / "log", "--dev", "--state-dir", cls.folder / "dev")
        cls.addClassCleanup(daemon.wait)
        cls.addClassCleanup(daemon.kill)
        endpoint = str(cls.folder / "dev/api.sock")
        cls.environment = {**os.environ, "MBR_SOCKET": endpoint, "PYTHONPATH": f"{ROOT}/clients/python/src:{cls.folder}"}
        cls.client = cls.enterClassContext(Client(endpoint, connect_timeout=LIMIT))
        cls.client.lock("ready", timeout=LIMIT).release()

    def python(self, program):
        done = subprocess.run(
            [sys.executable, "-Bc", textwrap.dedent(program)], env=self.environment, capture_output=True, text=True, timeout=LIMIT
        )
        self.assertEqual((0, ""), (done.returncode, done.stderr))
        return done.stdout

    def start(self, *arguments, **options):
        """Starts a server and kills all its processes at the end of the test."""
        log = self.enterContext(open(self.folder / "servers.log", "a"))
        server = subprocess.Popen(
            [sys.executable, "-B", *arguments], env=self.environment, cwd=self.folder, stdout=log, stderr=log, process_group=0, **options
        )
        self.addCleanup(server.wait)
        self.addCleanup(os.killpg, server.pid, 9)
        return server

    def test_development_lease_outlasts_a_breakpoint_unless_the_client_declines(self):
        with self.client.lock("default") as held, Client(self.client.endpoint, lease=0) as other, other.lock("ordinary") as ordinary:
            self.assertGreater(held.remaining, 300)
            self.assertLess(ordinary.remaining, 1)

    def test_children_use_new_and_inherited_clients_but_not_the_locks_of_their_parent(self):
        output = self.python("""
            import asyncio, os, sys
            from membership_client import AsyncClient, Client
            client, async_client = Client(), AsyncClient()
            held = client.lock("parent")
            asyncio.run(async_client.quorum())
            if not os.fork():
                assert held.lost and client.try_lock("parent") is None
                held.release()
                with client.lock("inherited"), Client() as own, own.lock("new"):
                    print(asyncio.run(async_client.try_lock("async")).name)
                client.close()
                sys.exit()
            print(os.wait()[1], client.lock_state("parent").leader.fencing_token == held.fencing_token, bool(held.lost))
        """)
        self.assertEqual("async\n0 True False\n", output)

    def test_child_does_not_keep_the_lock_of_its_killed_parent(self):
        program = "import os, time, membership_client; held = membership_client.Client().lock('orphan'); os.fork() and open('forked', 'w')"
        parent = self.start("-c", f"{program}; time.sleep(600)")
        eventually((self.folder / "forked").exists)
        parent.kill()
        self.client.lock("orphan", timeout=LIMIT).release()

    def test_interrupts_at_any_point_leave_the_client_and_its_loss_signal_working(self):
        output = self.python("""
            import gc, random, signal, threading
            from membership_client import Client
            gc.disable()  # In any program, Python discards an interrupt that arrives in a callback of its cycle collector.
            def interrupt(*_):
                raise KeyboardInterrupt
            signal.signal(signal.SIGALRM, interrupt)
            client, signalled = Client(), threading.Event()
            leader = client.lock("leader")
            leader.lost.add_callback(signalled.set)
            for attempt in range(300):
                try:
                    signal.setitimer(signal.ITIMER_REAL, random.uniform(0.00001, 0.003))
                    with client.lock(f"task {attempt}") as held:
                        while not held.lost.wait(0):
                            leader.check(), held.write(b"x"), client.lock_state("leader")
                except KeyboardInterrupt:
                    pass
            leader.check()
            client.lock("afterwards", timeout=10).release()
            client.close()
            print(signalled.wait(10))
        """)
        self.assertEqual("True\n", output)

    def run_greenlets(self, patch):
        output = self.python(f"""
            {patch}
            import queue, threading, time
            from membership_client import Client
            events = queue.Queue()
            with Client(lease=0) as client:
                with client.lock("green {patch}") as held:
                    threading.Thread(target=lambda: events.put(client.lock("green {patch}"))).start()
                    while not client.lock_state("green {patch}").waiters:
                        time.sleep(0.01)
                    end = time.monotonic() + 2 * held.remaining
                    while time.monotonic() < end:  # No other greenlet runs meanwhile.
                        pass
                events.get(timeout=10).lost.add_callback(lambda: events.put("lost"))
            print(events.get(timeout=10))
        """)
        self.assertEqual("lost\n", output)

    @needs("gevent")
    def test_gevent_runs_other_greenlets_during_a_wait_and_cannot_starve_the_lease(self):
        self.run_greenlets("from gevent import monkey; monkey.patch_all()")

    @needs("gevent")
    def test_gevent_waits_use_no_file_descriptors(self):
        output = self.python("""
            from gevent import monkey; monkey.patch_all()
            import gevent, resource
            from membership_client import Client
            resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
            with Client() as client:
                print(len(gevent.joinall([gevent.spawn(lambda: client.lock("crowd").release()) for _ in range(100)], raise_error=True)))
        """)
        self.assertEqual("100\n", output)

    @needs("eventlet")
    def test_eventlet_does_the_same(self):
        self.run_greenlets("import eventlet; eventlet.monkey_patch()")

    @needs("gunicorn")
    @needs("gevent")
    def test_gunicorn_workers_use_the_client_of_a_preloaded_application(self):
        (self.folder / "site_app.py").write_text(
            textwrap.dedent("""
                import os
                from membership_client import Client
                client = Client()
                migration = client.lock(f"migration {os.getpid()}")
                def application(environment, respond):
                    with client.lock("request", timeout=20) as held:
                        respond("200 OK", [])
                        return [str(held.fencing_token).encode()]
            """)
        )
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for kind in "sync", "gthread", "gevent":
            listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
            options = "--preload", "-w", "2", "-k", kind, "-b", f"fd://{listener.fileno()}"
            server = self.start("-m", "gunicorn", *options, "site_app", pass_fds=[listener.fileno()])
            url = f"http://127.0.0.1:{listener.getsockname()[1]}/"
            requests = [background(lambda url=url: opener.open(url, timeout=LIMIT).read()) for _ in range(6)]
            self.assertEqual(6, len({request.result(LIMIT) for request in requests}))
            self.assertEqual(server.pid, self.client.lock_state(f"migration {server.pid}").leader.process.pid)

    @needs("celery")
    @needs("gevent")
    def test_celery_task_that_exceeds_its_time_limit_releases_its_lock(self):
        (self.folder / "site_tasks.py").write_text(
            textwrap.dedent("""
                import os, pathlib, celery
                from membership_client import Client
                os.makedirs("queue", exist_ok=True)
                app = celery.Celery(broker="filesystem://")
                app.conf.broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue", "polling_interval": 0.05}
                client = Client()
                client.quorum()
                @app.task(soft_time_limit=0.3, time_limit=1)
                def spin():
                    with client.lock("task") as held:
                        while not held.lost.wait(0.001):
                            held.check()
                @app.task
                def finish(name):
                    with client.lock("task", timeout=20):
                        pathlib.Path(name).touch()
            """)
        )
        for pool in "prefork", "gevent":
            tasks = f"spin.apply_async(queue='{pool}'); finish.apply_async(['{pool}'], queue='{pool}', countdown=1)"
            run(sys.executable, "-Bc", f"from site_tasks import *; {tasks}", env=self.environment, cwd=self.folder)
            options = "-P", pool, "-c", "2", "-Q", pool, "--without-mingle", "--without-gossip", "--without-heartbeat"
            self.start("-m", "celery", "-A", "site_tasks", "worker", *options)
            eventually((self.folder / pool).exists)
