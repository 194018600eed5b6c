"""The same as Program.cs without an SDK: ResourceService.Serve of proto/membership/v1/resources.proto by grpcio.

    protoc -I proto --python_out=DIR membership/v1/resources.proto membership/v1/access.proto
    PYTHONPATH=DIR MBR_SOCKET=unix:///run/membership/api.sock python3 report.py
"""
import os
import queue
import signal
import threading
import time

import grpc
from membership.v1.resources_pb2 import ServeAsk, ServeEnded, ServeOffer, ServeRequest, ServeResponse, ServeStarted

NAME = "report"
ASK_EVERY = 0.05  # seconds; an eighth of run_ms or less


class Run:
    """One start: works in a thread of its own until it is stopped, or its time runs out."""

    def __init__(self, hold):
        self.hold, self.until, self.reason = hold, 0, ""
        self.is_stopped = threading.Event()
        self.thread = threading.Thread(target=self.work)

    def extend(self, granted):
        self.until = granted.sent + granted.run_ms * 1_000_000  # from when the question was sent
        if self.thread.ident is None:
            self.thread.start()

    def work(self):
        with one_at_a_time:  # an earlier start may be in its last step
            words.put(ServeRequest(started=ServeStarted(hold=self.hold)))
            try:
                while not self.is_stopped.is_set() and time.monotonic_ns() < self.until:
                    print("report", self.hold, "works", time.monotonic_ns(), flush=True)  # each step takes less than end_ms - run_ms
                    self.is_stopped.wait(0.05)
            except Exception as failure:
                self.reason = str(failure)
        words.put(ServeRequest(ended=self.end()))

    def end(self):
        is_late = not self.is_stopped.is_set() and not self.reason
        return ServeEnded(hold=self.hold, failed=bool(self.reason), reason=self.reason, out_of_time=is_late, withdraws=is_closing.is_set())


words = queue.Queue()  # for the daemon
one_at_a_time = threading.Lock()
is_closing = threading.Event()
run = None


def close(*_):
    is_closing.set()
    if run:
        run.is_stopped.set()


def requests():
    """What is said in one call; asks for time while something runs. Ends when the program does."""
    still = run.hold if run and run.thread.is_alive() else 0
    yield ServeRequest(offer=ServeOffer(name=NAME, hold=still))
    while not is_closing.is_set() or (run and run.thread.is_alive()) or not words.empty():
        try:
            yield words.get(timeout=ASK_EVERY)
        except queue.Empty:
            if run and not run.is_stopped.is_set():
                yield ServeRequest(ask=ServeAsk(hold=run.hold, sent=time.monotonic_ns()))


signal.signal(signal.SIGTERM, close)
signal.signal(signal.SIGINT, close)
with grpc.insecure_channel(os.environ.get("MBR_SOCKET", "unix:///run/membership/api.sock")) as channel:
    serve = channel.stream_stream("/membership.v1.ResourceService/Serve", ServeRequest.SerializeToString, ServeResponse.FromString)
    while not is_closing.is_set():
        try:
            for told in serve(requests()):
                if told.HasField("start"):
                    run = Run(told.start.hold)
                elif told.HasField("time") and run and told.time.hold == run.hold:
                    run.extend(told.time)
                elif told.HasField("stop") and run and told.stop.hold == run.hold:
                    run.is_stopped.set()
        except grpc.RpcError as lost:
            print("not connected:", lost.details(), flush=True)
            time.sleep(0.1)
