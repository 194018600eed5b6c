"""The same as Program.cs without an SDK: LockService.Hold of proto/membership/v1/locks.proto by grpcio.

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
from membership.v1.locks_pb2 import HoldRequest, HoldResponse, LockAcquire, LockAsk, LockClose, LockHello, LockRelease

ASK_EVERY = 0.05  # seconds; an eighth of run_ms or less


class Locks:
    """The locks of this program, in one call. It may act on them as long as is_mine() says so; the call ends when they are lost."""

    def __init__(self, channel):
        self.words, self.granted, self.numbers, self.until = queue.Queue(), {}, itertools.count(1), 0
        self.changed = threading.Condition()
        hold = channel.stream_stream("/membership.v1.LockService/Hold", HoldRequest.SerializeToString, HoldResponse.FromString)
        self.call = hold(self.say())
        threading.Thread(target=self.listen, daemon=True).start()

    def say(self):
        """What is asked for, and again and again time for what is held."""
        yield HoldRequest(hello=LockHello(lease_ms=0))
        ask_at = 0
        while True:
            if time.monotonic() >= ask_at:
                ask_at = time.monotonic() + ASK_EVERY
                yield HoldRequest(ask=LockAsk(sent=time.monotonic_ns()))
            try:
                word = self.words.get(timeout=max(0, ask_at - time.monotonic()))
            except queue.Empty:
                continue
            if word is None:
                return
            yield word

    def listen(self):
        try:
            for told in self.call:
                with self.changed:
                    if told.HasField("time"):
                        self.until = told.time.sent + told.time.run_ms * 1_000_000  # from when the question was sent
                    elif told.HasField("granted"):
                        self.granted[told.granted.request] = told.granted.token
                    self.changed.notify_all()
        except grpc.RpcError as lost:
            print("lost:", lost.details(), flush=True)
        with self.changed:
            self.until = None
            self.changed.notify_all()

    def is_mine(self):
        return self.until is not None and time.monotonic_ns() < self.until

    def acquire(self, name):
        """Waits for a lock. Returns its number in this call, and its token."""
        number = next(self.numbers)
        self.words.put(HoldRequest(acquire=LockAcquire(request=number, name=name)))
        with self.changed:
            self.changed.wait_for(lambda: self.until is None or (number in self.granted and self.is_mine()))
            if self.until is None:
                raise ConnectionError("all locks are lost")
            return number, self.granted.pop(number)

    def release(self, number):
        self.words.put(HoldRequest(release=LockRelease(request=number)))

    def close(self):
        self.words.put(HoldRequest(close=LockClose()))
        self.words.put(None)


def change(path, token=None, balance=None):
    """The newest balance. With a token: adds an entry, unless somebody with a higher one has written; then None."""
    with open(path, "a+", encoding="ascii") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # the check and the entry are one step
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
                time.sleep(0.1)  # work; a program that is frozen here wakes when another one has the lock
                print(f"balance {balance}" if change(sys.argv[1], token, balance) else f"refused, token {token}", flush=True)
                locks.release(lock)
        except ConnectionError:
            time.sleep(0.1)
        locks.close()
print("stopped")
