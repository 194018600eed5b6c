"""gRPC calls, the choice among several daemons, and the rules for reconnecting."""

import os
import queue
import random
import threading
from collections.abc import Iterator, Sequence
from typing import Generic, TypeVar

import grpc

from . import _wire
from ._deadline import Deadline
from ._endpoints import Endpoint
from ._errors import ClosedError, MembershipError, TimedOutError, UnavailableError, from_rpc

Response = TypeVar("Response", bound=_wire.Message)

_RETRY_SECONDS_MIN = 0.02
_RETRY_SECONDS_MAX = 0.5


class Transport:
    """The daemons of one client."""

    def __init__(self, endpoints: Sequence[Endpoint], connect_timeout: float | None, call_timeout: float) -> None:
        self.endpoints = endpoints
        self.current = endpoints[0]
        self.connect_timeout = connect_timeout
        self.call_timeout = call_timeout
        self.has_connected = False
        self.closed = threading.Event()
        self._process = os.getpid()

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a fork of the one that created the client. The client's threads do not exist in a fork."""
        return os.getpid() != self._process

    def check_open(self) -> None:
        if self.is_inherited:
            raise ClosedError("the client belongs to the parent process: create a new Client after fork()")
        if self.closed.is_set():
            raise ClosedError("the client is closed")

    def skip(self, failed: Endpoint) -> None:
        """Selects the next daemon, unless another call has already done so."""
        if self.current is failed:
            self.current = self.endpoints[(self.endpoints.index(failed) + 1) % len(self.endpoints)]

    def call(self, method: str, request: _wire.Message, response: type[Response]) -> Response:
        """Makes a read-only unary call on the first daemon that responds."""
        retry = Retry(self)
        while True:
            self.check_open()
            try:
                with Stream(self, method, response, self.call_timeout) as stream:
                    stream.send(request)
                    stream.finish()
                    return stream.receive()
            except (UnavailableError, TimedOutError):
                if (delay := retry.next_delay(reconnects=False)) is None:
                    raise
                self.closed.wait(delay)


class Retry:
    """Tries each daemon once, then backs off. Gives up after `connect_timeout`, unless the client has been connected before."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._deadline = Deadline(transport.connect_timeout)
        self.reset()

    def reset(self) -> None:
        self._failures = 0
        self._delay = _RETRY_SECONDS_MIN

    def next_delay(self, *, reconnects: bool = True) -> float | None:
        """Records a failure. Returns the seconds until the next attempt, or None to give up."""
        self._failures += 1
        if self._failures % len(self._transport.endpoints):
            return 0
        if not reconnects if self._transport.has_connected else self._deadline.expired:
            return None
        self._delay = min(2 * self._delay, _RETRY_SECONDS_MAX)
        return self._delay * random.uniform(0.5, 1)


class Stream(Generic[Response]):
    """One call on its own connection. A shared channel would delay reconnections by gRPC's backoff and keep old TLS files."""

    def __init__(self, transport: Transport, method: str, response: type[Response], timeout: float | None = None) -> None:
        self._transport = transport
        self.endpoint = transport.current
        self._requests: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        try:
            self._channel = self.endpoint.open_channel()
        except UnavailableError:
            transport.skip(self.endpoint)
            raise
        start = self._channel.stream_stream(f"/membership.v1.{method}", response_deserializer=response.FromString)
        self._call = start(iter(self._requests.get, None), timeout=timeout)

    def send(self, request: _wire.Message) -> None:
        """Queues a request without blocking."""
        self._requests.put(request.SerializeToString())

    def finish(self) -> None:
        """Ends the requests gracefully."""
        self._requests.put(None)

    def cancel(self) -> None:
        """Aborts the call from any thread."""
        self._call.cancel()

    def receive(self) -> Response:
        """Waits for the next response. The end of the call is raised as an error."""
        failure: MembershipError
        try:
            response: Response = next(self._call)
        except StopIteration:
            failure = UnavailableError(f"{self.endpoint}: the daemon ended the call")
        except grpc.RpcError as error:
            failure = from_rpc(error, str(self.endpoint))
        else:
            self._transport.has_connected = True
            return response
        if isinstance(failure, UnavailableError | TimedOutError) and not self._call.cancelled():
            self._transport.skip(self.endpoint)
        raise failure

    def __iter__(self) -> Iterator[Response]:
        while True:
            yield self.receive()

    def __enter__(self) -> "Stream[Response]":
        return self

    def __exit__(self, *_: object) -> None:
        # Cancel first: the daemon would take a graceful end for the release of all locks.
        self.cancel()
        self.finish()
        self._channel.close()
