"""Typed calls, the choice among several daemons, and the rules for reconnecting. Only the engine uses this module."""

import asyncio
import random
from collections.abc import Callable, Sequence
from typing import Generic, TypeVar

from . import _wire
from ._deadline import Changes, Deadline
from ._endpoints import Endpoint
from ._engine import Engine
from ._errors import ClosedError, TimedOutError, UnavailableError, from_status
from ._grpc import Call, Status

Response = TypeVar("Response", bound=_wire.Message)

_RETRY_SECONDS_MIN = 0.02
_RETRY_SECONDS_MAX = 0.5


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
        self._changes = Changes()

    def check_open(self) -> None:
        if self.is_closed:
            raise ClosedError("the client is closed")

    def close(self) -> None:
        self.is_closed = True
        self._changes.notify()

    async def pause(self, seconds: float) -> None:
        """Sleeps until the time has passed or the client is closed."""
        await self._changes.wait_for(lambda: self.is_closed, seconds)

    def skip(self, failed: Endpoint) -> None:
        """Selects the next daemon, unless another call has already done so."""
        if self.current is failed:
            self.current = self.endpoints[(self.endpoints.index(failed) + 1) % len(self.endpoints)]

    async def open(self, method: str, response: type[Response]) -> "Stream[Response]":
        """Starts a call on its own connection, so that no call inherits the backoff or the TLS files of another."""
        endpoint = self.current
        try:
            return Stream(self, endpoint, await endpoint.open(self.engine, f"/membership.v1.{method}"), response.FromString)
        except UnavailableError:
            self.skip(endpoint)
            raise

    async def call(self, method: str, request: _wire.Message, response: type[Response]) -> Response:
        """Makes a repeatable unary call on the first daemon that responds."""
        retry = Retry(self)
        while True:
            self.check_open()
            try:
                return await self._call_once(method, request, response)
            except (UnavailableError, TimedOutError):
                if (delay := retry.next_delay(reconnects=False)) is None:
                    raise
                await self.pause(delay)

    async def _call_once(self, method: str, request: _wire.Message, response: type[Response]) -> Response:
        endpoint = self.current
        try:
            async with asyncio.timeout(self.call_timeout):
                with await self.open(method, response) as stream:
                    stream.send(request)
                    stream.finish()
                    return await stream.receive()
        except TimeoutError as error:
            self.skip(endpoint)
            raise TimedOutError(f"{endpoint}: no response within {self.call_timeout} s") from error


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
    """One call. Leaving its `with` block drops the connection."""

    def __init__(self, transport: Transport, endpoint: Endpoint, call: Call, parse: Callable[[bytes], Response]) -> None:
        self._transport = transport
        self.endpoint = endpoint
        self._call = call
        self._parse = parse
        self._is_cancelled = False

    def send(self, request: _wire.Message) -> None:
        """Queues a request."""
        self._call.send(request.SerializeToString())

    def finish(self) -> None:
        """Ends the requests gracefully. For a lock session, that releases all locks."""
        self._call.finish()

    def cancel(self) -> None:
        self._is_cancelled = True
        self._call.cancel()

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

    def __enter__(self) -> "Stream[Response]":
        return self

    def __exit__(self, *_: object) -> None:
        self.cancel()
