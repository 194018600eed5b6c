"""The Python version of Program.cs, without an SDK. Calls LockService.Hold (proto/membership/v1/locks.proto) through grpcio.

    protoc -I proto --python_out=DIR membership/v1/locks.proto membership/v1/access.proto
    PYTHONPATH=DIR MBR_SOCKET=unix:///run/membership/api.sock python3 ledger.py FILE
"""
import fcntl
import itertools
import os
import queue
import signal
import sys
import threading
import time

import grpc
from membership.v1.locks_pb2 import HoldRequest, HoldResponse, LockAcquire, LockAsk, LockRelease

RENEW_INTERVAL = 0.05  # seconds; an eighth of run_ms or less


class Locks:
    """A lock session on one streaming call. The locks are valid while has_lease() is true. The call ends when they are lost."""

    def __init__(self, channel):
        self.outbox, self.granted, self.numbers, self.until = queue.Queue(), {}, itertools.count(1), 0
        self.changed = threading.Condition()
        hold = channel.stream_stream("/membership.v1.LockService/Hold", HoldRequest.SerializeToString, HoldResponse.FromString)
        self.call = hold(self.requests())
        threading.Thread(target=self.listen, daemon=True).start()

    def requests(self):
        """Yields the queued requests and periodic lease renewals."""
        renew_at = 0
        while True:
            if time.monotonic() >= renew_at:
                renew_at = time.monotonic() + RENEW_INTERVAL
                yield HoldRequest(ask=LockAsk(sent=time.monotonic_ns()))
            try:
                request = self.outbox.get(timeout=max(0, renew_at - time.monotonic()))
            except queue.Empty:
                continue
            if request is None:
                return
            yield request

    def listen(self):
        try:
            for response in self.call:
                with self.changed:
                    if response.HasField("time"):
                        self.until = response.time.sent + response.time.run_ms * 1_000_000  # The lease counts from when the request was sent.
                    elif response.HasField("granted"):
                        self.granted[response.granted.request] = response.granted.token
                    self.changed.notify_all()
        except grpc.RpcError as lost:
            print("lost:", lost.details(), flush=True)
        with self.changed:
            self.until = None
            self.changed.notify_all()

    def has_lease(self):
        return self.until is not None and time.monotonic_ns() < self.until

    def acquire(self, name):
        """Waits for a lock. Returns its request number and its fencing token."""
        number = next(self.numbers)
        self.outbox.put(HoldRequest(acquire=LockAcquire(request=number, name=name)))
        with self.changed:
            self.changed.wait_for(lambda: self.until is None or (number in self.granted and self.has_lease()))
            if self.until is None:
                raise ConnectionError("all locks are lost")
            return number, self.granted.pop(number)

    def release(self, number):
        self.outbox.put(HoldRequest(release=LockRelease(request=number)))

    def close(self):
        self.outbox.put(None)


def change(path, token=None, balance=None):
    """Without a token, returns the latest balance. With one, appends an entry, or returns None if a higher token has written."""
    with open(path, "a+", encoding="ascii") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # Makes the token check and the write atomic.
        file.seek(0)
        last = (file.read().splitlines() or ["0 0"])[-1].split()
        if token is None:
            return int(last[1])
        if token < int(last[0]):
            return None
        print(token, balance, file=file)
        return balance


is_stopped = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: is_stopped.set())
signal.signal(signal.SIGINT, lambda *_: is_stopped.set())
with grpc.insecure_channel(os.environ.get("MBR_SOCKET", "unix:///run/membership/api.sock")) as channel:
    while not is_stopped.is_set():
        locks = Locks(channel)
        try:
            while not is_stopped.is_set():
                lock, token = locks.acquire("ledger")
                print("has the lock, token", token, flush=True)
                balance = change(sys.argv[1]) + 1
                time.sleep(0.1)  # Simulated work. A process paused here resumes after another has acquired the lock.
                print(f"balance {balance}" if change(sys.argv[1], token, balance) else f"refused, token {token}", flush=True)
                locks.release(lock)
        except ConnectionError:
            time.sleep(0.1)
        locks.close()
print("stopped")
