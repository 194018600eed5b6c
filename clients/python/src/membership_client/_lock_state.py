"""The holders and waiters of a lock, as any client can observe them."""

from dataclasses import dataclass, replace

from . import _wire
from ._process import Process, to_process
from ._subscription import Subscription
from ._transport import Transport


@dataclass(frozen=True)
class LockParty:
    """A client that holds a lock or waits for it.

    A `lost` holder has no session, and its lease is running out. If it is `reserved`, that lease is a long one, and it may return.
    """

    node: int
    session: int
    exclusive: bool
    fencing_token: int
    lost: bool
    process: Process | None = None
    reserved: bool = False


@dataclass(frozen=True)
class LockState:
    """One daemon's knowledge of a lock. Unless `quorate` is true, this is only the last known state."""

    name: str
    holders: tuple[LockParty, ...]
    waiters: tuple[LockParty, ...]
    value: bytes
    quorate: bool

    @property
    def leader(self) -> LockParty | None:
        """The exclusive holder, or None if there is none or the daemon cannot know."""
        return next((holder for holder in self.holders if self.quorate and holder.exclusive and not holder.lost), None)


def to_lock_state(name: str, response: _wire.ListLocksResponse) -> LockState:
    status = response.locks[0] if response.locks else _wire.LockStatus()
    return LockState(name, tuple(map(_to_party, status.holders)), tuple(map(_to_party, status.waiting)), status.value, response.quorate)


def watch_lock(transport: Transport, name: str) -> Subscription[LockState]:
    last: LockState | None = None

    async def extract(response: _wire.ListLocksResponse) -> list[LockState]:
        nonlocal last
        previous, last = last, to_lock_state(name, response)
        return [] if last == previous else [last]

    def mark_stale() -> list[LockState]:
        nonlocal last
        if not last or not last.quorate:
            return []
        last = replace(last, quorate=False)
        return [last]

    request = _wire.WatchLockRequest(name=name)
    return Subscription(transport, "LockService/WatchLock", _wire.ListLocksResponse, lambda: request, extract, mark_stale)


def _to_party(place: _wire.LockPlace) -> LockParty:
    is_exclusive = place.mode == _wire.LOCK_MODE_EXCLUSIVE and place.slots <= 1
    return LockParty(place.node, place.session, is_exclusive, place.token, place.lost, to_process(place.client), place.reserved)
