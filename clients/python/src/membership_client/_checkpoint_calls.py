"""The checkpoint operations, written once for the engine."""

import asyncio
import secrets
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from . import _wire
from ._deadline import Deadline
from ._errors import CheckpointFullError, ConflictError, FencedError, OutcomeUnknownError, TimedOutError, UnavailableError
from ._grant import Grant
from ._transport import Response, Transport

_VALUE_BYTES_MAX = 2048
_RETRY_SECONDS_MIN = 0.01
_RETRY_SECONDS_MAX = 0.25


@dataclass(frozen=True)
class Checkpoint:
    """A small named value on the daemons' disks. It `may_be_stale` if an operator has accepted a loss since its last write."""

    name: str
    value: bytes
    version: int
    token: int
    may_be_stale: bool = False


async def get(transport: Transport, name: str) -> Checkpoint | None:
    response = await _call(transport, "GetCheckpoint", _wire.GetCheckpointRequest(name=name), _wire.GetCheckpointResponse)
    return _to_checkpoint(response.checkpoint) if response.HasField("checkpoint") else None


async def get_all(transport: Transport, prefix: str) -> list[Checkpoint]:
    response = await _call(transport, "ListCheckpoints", _wire.ListCheckpointsRequest(prefix=prefix), _wire.ListCheckpointsResponse)
    return [_to_checkpoint(record) for record in response.checkpoints]


async def put(transport: Transport, name: str, value: bytes, version: int, token: int) -> Checkpoint:
    if not isinstance(value, bytes):
        raise TypeError(f"a checkpoint value must be bytes, not {type(value).__name__}")
    if len(value) > _VALUE_BYTES_MAX:
        raise CheckpointFullError(f"the value has {len(value)} bytes, and the limit is {_VALUE_BYTES_MAX}", "CHECKPOINTS_FULL")
    request = _wire.PutCheckpointRequest(name=name, value=value, expected_version=version, token=token, write_id=secrets.randbits(63) + 1)
    response = await _call(transport, "PutCheckpoint", request, _wire.PutCheckpointResponse, is_change=True)
    return Checkpoint(name, value, response.version, token)


async def delete(transport: Transport, name: str, version: int, token: int) -> None:
    request = _wire.DeleteCheckpointRequest(name=name, expected_version=version, token=token)
    await _call(transport, "DeleteCheckpoint", request, _wire.DeleteCheckpointResponse, is_change=True)


class OpenCheckpoint:
    """Tracks the version of a lock's checkpoint, so that a delayed write cannot replace a later one."""

    def __init__(self, transport: Transport, opened: Checkpoint) -> None:
        self.engine = transport.engine
        self.value = opened.value
        self._transport = transport
        self._known = opened
        self._is_in_doubt = False  # An unfinished change may replace the known version.
        self._turn = asyncio.Lock()

    async def write(self, value: bytes) -> None:
        async def attempt(known: Checkpoint) -> None:
            self._known = await put(self._transport, known.name, value, known.version, known.token)

        await self._change(attempt)
        self.value = value

    async def delete(self) -> None:
        await self._change(lambda known: delete(self._transport, known.name, known.version, known.token))
        self.value = b""

    async def _change(self, attempt: Callable[[Checkpoint], Awaitable[None]]) -> None:
        async with self._turn:
            try:
                try:
                    await attempt(self._known)
                except ConflictError:
                    if not self._is_in_doubt:
                        raise
                    if (found := await get(self._transport, self._known.name)) and found.token == self._known.token:
                        self._known = found
                    await attempt(self._known)
            except (OutcomeUnknownError, asyncio.CancelledError):
                self._is_in_doubt = True
                raise
            self._is_in_doubt = False


async def open_checkpoint(grant: Grant) -> OpenCheckpoint:
    """Rewrites the current value under the lock's token."""
    if not grant.is_exclusive:
        raise ValueError("a checkpoint needs an exclusive lock")
    while True:
        grant.check()
        found = await get(grant.transport, grant.name) or Checkpoint(grant.name, b"", 0, 0)
        try:
            opened = await put(grant.transport, grant.name, found.value, found.version, grant.granted.token)
        except ConflictError:
            continue  # An earlier holder wrote after the read.
        except OutcomeUnknownError as error:
            if isinstance(error.__cause__, ConflictError):
                continue
            raise
        grant.check()
        return OpenCheckpoint(grant.transport, opened)


async def _call(
    transport: Transport, method: str, request: _wire.Message, response: type[Response], *, is_change: bool = False
) -> Response:
    """Repeats a request that a view change or a lost connection has interrupted."""
    if not transport.has_connected:  # Waits as `connect_timeout` says, and leaves no doubt if there is no daemon.
        await transport.call("QuorumService/GetQuorum", _wire.GetQuorumRequest(), _wire.GetQuorumResponse)
    deadline, delay, is_in_doubt = Deadline(transport.call_timeout), _RETRY_SECONDS_MIN, False
    while True:
        transport.check_open()
        try:
            return await transport.call_once(f"CheckpointService/{method}", request, response)
        except (UnavailableError, TimedOutError, OutcomeUnknownError, ConflictError, FencedError, CheckpointFullError) as error:
            is_refusal = isinstance(error, ConflictError | FencedError | CheckpointFullError)
            is_in_doubt |= is_change and not is_refusal and error.code != "CHECKPOINTS_UNAVAILABLE"
            if is_refusal or deadline.expired:
                if is_in_doubt:  # The refusal of a repetition does not show that the first attempt had no effect.
                    raise OutcomeUnknownError(str(error), "CHECKPOINT_OUTCOME_UNKNOWN") from error
                raise
        await transport.pause(delay)
        delay = min(2 * delay, _RETRY_SECONDS_MAX)


def _to_checkpoint(record: _wire.CheckpointRecord) -> Checkpoint:
    return Checkpoint(record.name, record.value, record.version, record.token, record.may_be_stale)
