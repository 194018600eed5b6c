"""The connections that queries, watches and probes share. Only the engine uses this module."""

import asyncio
import copy

from ._endpoints import Endpoint
from ._engine import Engine
from ._errors import MembershipError
from ._grpc import Connection


class Pool:
    """Makes one TLS handshake at a time with one daemon, however many calls are waiting."""

    def __init__(self, engine: Engine, endpoint: Endpoint) -> None:
        self._engine = engine
        self._endpoint = endpoint
        self._connections: list[Connection] = []
        self._connecting: asyncio.Task[Connection | MembershipError] | None = None

    async def get(self) -> Connection:
        """Returns a connection with room for a call, which the caller must start at once."""
        while True:
            self._connections = [each for each in self._connections if not each.is_retired]
            if ready := next((each for each in self._connections if not each.is_full), None):
                return ready
            if not self._connecting or self._connecting.done():
                self._connecting = self._engine.start(self._connect())
            outcome = await asyncio.shield(self._connecting)
            if isinstance(outcome, MembershipError):
                raise copy.copy(outcome) from outcome.__cause__
            if not outcome.is_full:
                return outcome

    def retire(self) -> None:
        """Makes later calls use a new connection."""
        for connection in self._connections:
            connection.retire()

    async def _connect(self) -> Connection | MembershipError:
        try:
            connection = await self._endpoint.connect(self._engine)
        except MembershipError as error:
            return error  # Not raised, because all callers may have stopped waiting.
        self._connections.append(connection)
        return connection
