"""Typed calls, the monitoring of the daemons in use, and the rules for reconnecting. Only the engine uses this module."""

import asyncio
import contextlib
import random
from collections.abc import Callable, Sequence
from typing import Any, Generic, TypeVar

from . import _wire
from ._choice import Health, choose
from ._deadline import Changes, Deadline
from ._endpoints import Endpoint
from ._engine import Engine
from ._errors import ClosedError, MembershipError, TimedOutError, UnavailableError, from_status
from ._grpc import Call, Status, StatusCode
from ._pool import Pool

Response = TypeVar("Response", bound=_wire.Message)

_RETRY_SECONDS_MIN = 0.02
_RETRY_SECONDS_MAX = 0.5
_PROBE_INTERVAL_SECONDS = 0.5
_PROBE_SECONDS = 3
_QUERIES_MAX = 16  # Bounds the work for queries in one turn of the engine, which also renews the lease.
_UNSAMPLED = f"00-{1:032x}-{1:016x}-00"  # This trace context keeps probes out of the daemon's traces.
_SESSIONS = ("LockService/Hold", "GroupService/Session")  # Each has a connection of its own, so it never waits behind other calls.
_STATE_WATCH = "LockService/WatchLock"  # Must report a silent daemon, even if there is no other.


class Transport:
    """The daemons of one client."""

    def __init__(self, engine: Engine, endpoints: Sequence[Endpoint], connect_timeout: float | None, call_timeout: float) -> None:
        self.engine = engine
        self.endpoints = endpoints
        self.current = endpoints[0]
        self.connect_timeout = connect_timeout
        self.call_timeout = call_timeout
        self.has_connected = False
        self.is_closed = False
        self.streams: set[Stream[Any]] = set()
        self._changes = Changes()
        self._pools = {endpoint: Pool(engine, endpoint) for endpoint in endpoints}
        self._queries = asyncio.Semaphore(_QUERIES_MAX)
        self._connecting: dict[asyncio.Timeout, Endpoint] = {}
        self._monitor: asyncio.Task[None] | None = None
        self._first_choice: asyncio.Task[None] | None = None
        self._lease_waits: dict[Endpoint, Deadline] = {}

    def check_open(self) -> None:
        if self.is_closed:
            raise ClosedError("the client is closed")

    def close(self) -> None:
        self.is_closed = True
        self._changes.notify()
        for pool in self._pools.values():
            pool.retire()

    async def pause(self, seconds: float) -> None:
        """Sleeps until the time has passed or the client is closed."""
        await self._changes.wait_for(lambda: self.is_closed, seconds)

    def skip(self, failed: Endpoint) -> None:
        """Selects the next daemon, unless another call has already done so."""
        if self.current is failed:
            self.current = self.endpoints[(self.endpoints.index(failed) + 1) % len(self.endpoints)]

    async def try_leave(self, endpoint: Endpoint) -> bool:
        """Checks a daemon without waiting for the next probe. Returns whether the client now uses another."""
        await self._check(endpoint)
        return self.current is not endpoint

    async def open(self, method: str, response: type[Response]) -> "Stream[Response]":
        """Starts a call to the current daemon. It fails with UnavailableError when the client leaves that daemon."""
        if len(self.endpoints) > 1:
            self._first_choice = self._first_choice or self.engine.start(self._check(self.current))
            await asyncio.shield(self._first_choice)
        endpoint, limit = self.current, asyncio.timeout(None)
        if self._needs_monitor(method) and (not self._monitor or self._monitor.done()):
            self._monitor = self.engine.start(self._monitor_daemons())
        self._connecting[limit] = endpoint
        try:
            async with limit:
                connection = await (endpoint.connect(self.engine) if method in _SESSIONS else self._pools[endpoint].get())
        except UnavailableError:
            self.skip(endpoint)
            raise
        except TimeoutError as error:
            raise UnavailableError(f"cannot connect to {endpoint}: no response") from error
        finally:
            del self._connecting[limit]
        call = connection.start(f"/membership.v1.{method}")
        if method in _SESSIONS:
            connection.retire()
        return Stream(self, endpoint, method, call, response.FromString)

    async def call(self, method: str, request: _wire.Message, response: type[Response]) -> Response:
        """Makes a repeatable unary call on the first daemon that responds."""
        retry = Retry(self)
        while True:
            self.check_open()
            try:
                return await self.call_once(method, request, response)
            except (UnavailableError, TimedOutError):
                if (delay := retry.next_delay(reconnects=False)) is None:
                    raise
                await self.pause(delay)

    async def notify_all(self, method: str, request: _wire.Message, response: type[Response], timeout: float) -> None:
        """Makes a best-effort unary call on every daemon. It uses connections of its own, so it also works after `close`."""

        async def notify(endpoint: Endpoint) -> None:
            with contextlib.suppress(TimeoutError, MembershipError):
                async with asyncio.timeout(timeout):
                    connection = await endpoint.connect(self.engine)
                    call = connection.start(f"/membership.v1.{method}")
                    connection.retire()
                    with Stream(self, endpoint, method, call, response.FromString) as stream:
                        stream.send(request)
                        stream.finish()
                        await stream.receive_last()

        await asyncio.gather(*map(notify, self.endpoints))

    async def call_once(self, method: str, request: _wire.Message, response: type[Response]) -> Response:
        endpoint = self.current
        try:
            async with asyncio.timeout(self.call_timeout), self._queries:
                with await self.open(method, response) as stream:
                    stream.send(request)
                    stream.finish()
                    return await stream.receive_last()
        except TimeoutError as error:
            self.skip(endpoint)
            raise TimedOutError(f"{endpoint}: no response within {self.call_timeout} s") from error

    def _needs_monitor(self, method: str) -> bool:
        return len(self.endpoints) > 1 or method == _STATE_WATCH

    async def _monitor_daemons(self) -> None:
        while True:
            await self.pause(_PROBE_INTERVAL_SECONDS)
            if self.is_closed:
                return
            in_use = {self.current, *self._connecting.values(), *(stream.endpoint for stream in self.streams)}
            await asyncio.gather(*map(self._check, in_use))
            if not self._connecting and not any(self._needs_monitor(stream.method) for stream in self.streams):
                return

    async def _check(self, endpoint: Endpoint) -> None:
        chosen = await choose(endpoint, self.endpoints, lambda each: self.engine.start(self._probe(each)))
        if chosen is endpoint:
            return
        if chosen:
            self.current = chosen if self.current is endpoint else self.current
            for limit in [limit for limit, target in self._connecting.items() if target is endpoint and not limit.expired()]:
                limit.reschedule(0)
        for stream in [each for each in self.streams if each.endpoint is endpoint and (chosen or each.method == _STATE_WATCH)]:
            stream.cancel("the daemon does not respond or has no quorum")
        self._pools[endpoint].retire()

    async def _probe(self, endpoint: Endpoint) -> Health:
        """Unlike an HTTP/2 ping, the quorum state also shows an isolated daemon or a hung ring thread."""
        call = None
        try:
            async with asyncio.timeout(_PROBE_SECONDS):
                call = (await self._pools[endpoint].get()).start("/membership.v1.QuorumService/GetQuorum", _UNSAMPLED)
                call.send(b"")
                call.finish()
                response = await call.receive()
                await call.receive()
        except (TimeoutError, MembershipError):
            return Health.SILENT
        finally:
            if call:
                call.cancel()
        if isinstance(response, Status):
            return Health.SILENT if response.code == StatusCode.UNAVAILABLE else Health.RESPONSIVE
        quorum = _wire.GetQuorumResponse.FromString(response).quorum
        if quorum.quorate and quorum.quorate_until_ns and quorum.quorate_for_ms <= 0:
            return Health.SILENT if self._lease_waits.setdefault(endpoint, Deadline(_PROBE_SECONDS)).expired else Health.RESPONSIVE
        self._lease_waits.pop(endpoint, None)
        return Health.QUORATE if quorum.quorate else Health.RESPONSIVE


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
    """One call. Leaving its `with` block cancels it."""

    def __init__(self, transport: Transport, endpoint: Endpoint, method: str, call: Call, parse: Callable[[bytes], Response]) -> None:
        self._transport = transport
        self.endpoint = endpoint
        self.method = method
        self._call = call
        self._parse = parse
        self._is_cancelled = False
        transport.streams.add(self)

    def send(self, request: _wire.Message) -> None:
        """Queues a request."""
        self._call.send(request.SerializeToString())

    def finish(self) -> None:
        """Ends the requests gracefully."""
        self._call.finish()

    def cancel(self, reason: str = "the call was cancelled") -> None:
        self._is_cancelled = True
        self._transport.streams.discard(self)
        self._call.cancel(reason)

    async def receive(self) -> Response:
        """Waits for the next response. The end of the call is raised as an error."""
        received = await self._call.receive()
        if not isinstance(received, Status):
            self._transport.has_connected = True
            return self._parse(received)
        failure = from_status(received, str(self.endpoint))
        if isinstance(failure, UnavailableError | TimedOutError) and not self._is_cancelled:
            self._transport.skip(self.endpoint)
        raise failure

    async def receive_last(self) -> Response:
        """Also waits for the status, because servers take frequent resets for an attack."""
        response = await self.receive()
        await self._call.receive()
        return response

    def __enter__(self) -> "Stream[Response]":
        return self

    def __exit__(self, *_: object) -> None:
        self.cancel()
