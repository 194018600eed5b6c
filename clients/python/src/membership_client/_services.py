"""The live instances of services. An instance is the exclusive holder of the lock `@service/NAME/INSTANCE`."""

import dataclasses
import itertools
from dataclasses import dataclass

from . import _wire
from ._process import Process, to_process
from ._subscription import Subscription
from ._transport import Transport

LOCK_PREFIX = "@service/"
_NAME_BYTES_MAX = 120
_VALUE_BYTES_MAX = 200  # Leaves room in the lock's value for a fencing token.


@dataclass(frozen=True)
class Instance:
    """A registered program. It is not `connected` while it stays registered only under its long lease."""

    id: str
    value: str
    node: int
    process: Process | None
    connected: bool


@dataclass(frozen=True)
class Service:
    """The live instances of a service, sorted by id. Unless `current` is true, this is only the last known state."""

    name: str
    instances: tuple[Instance, ...]
    current: bool


def check_name(name: str) -> str:
    if not 1 <= len(name.encode()) <= _NAME_BYTES_MAX or "/" in name or has_control_characters(name):
        raise ValueError(f"the name of a service or an instance must have 1 to {_NAME_BYTES_MAX} bytes, without / or control characters")
    return name


def encode_value(value: str) -> bytes:
    if not 1 <= len(encoded := value.encode()) <= _VALUE_BYTES_MAX:
        raise ValueError(f"the value of an instance must have 1 to {_VALUE_BYTES_MAX} bytes of UTF-8")
    return encoded


def get_value_prefix(token: int) -> bytes:
    """A lock value begins with its holder's token, because the next holder inherits it."""
    return b"%d " % token


def has_control_characters(text: str) -> bool:
    return any(letter < " " or "\x7f" <= letter <= "\x9f" for letter in text)


def get_prefix(service: str) -> str:
    return f"{LOCK_PREFIX}{check_name(service)}/"


async def read_services(transport: Transport) -> list[Service]:
    listing = await _list(transport, LOCK_PREFIX)
    locks = [status for status in listing.locks if status.name.startswith(LOCK_PREFIX) and status.name.count("/") == 2]
    groups = itertools.groupby(locks, lambda status: status.name.split("/")[1])
    services = (_to_service(name, _wire.ListLocksResponse(locks=list(each)), _is_current(listing)) for name, each in groups)
    return sorted((service for service in services if service.instances), key=lambda service: service.name)


async def read_service(transport: Transport, name: str) -> Service:
    listing = await _list(transport, get_prefix(name))
    return _to_service(name, listing, _is_current(listing))


def watch_service(transport: Transport, name: str) -> Subscription[Service]:
    request = _wire.WatchLockRequest(prefix=get_prefix(name))
    last: Service | None = None

    async def extract(response: _wire.ListLocksResponse) -> list[Service]:
        nonlocal last
        service = await read_service(transport, name) if response.more else _to_service(name, response, _is_current(response))
        previous, last = last, service if service.current or last is None else dataclasses.replace(last, current=False)
        return [] if last == previous else [last]

    def mark_stale() -> list[Service]:
        nonlocal last
        if not last or not last.current:
            return []
        last = dataclasses.replace(last, current=False)
        return [last]

    return Subscription(transport, "LockService/WatchLock", _wire.ListLocksResponse, lambda: request, extract, mark_stale)


async def _list(transport: Transport, prefix: str) -> _wire.ListLocksResponse:
    locks: list[_wire.LockStatus] = []
    while True:
        request = _wire.ListLocksRequest(prefix=prefix, after=locks[-1].name if locks else "")
        page = await transport.call("LockService/ListLocks", request, _wire.ListLocksResponse)
        locks += page.locks
        if not page.more:
            return _wire.ListLocksResponse(
                locks=locks, quorate=page.quorate, unlisted_leases=page.unlisted_leases, recovering=page.recovering
            )


def _is_current(listing: _wire.ListLocksResponse) -> bool:
    """After the loss of the lock table, clients first restore their locks and then write their values again."""
    awaits_value = any(each.in_doubt and not each.value and holder.lease_ms for each in listing.locks for holder in each.holders)
    return listing.quorate and not listing.unlisted_leases and not listing.recovering and not awaits_value


def _to_service(name: str, listing: _wire.ListLocksResponse, is_current: bool) -> Service:
    prefix = f"{LOCK_PREFIX}{name}/"
    instances = (
        Instance(
            status.name[len(prefix) :],
            status.value.partition(b" ")[2].decode(errors="replace"),
            holder.node,
            to_process(holder.client),
            not holder.reserved,
        )
        for status in listing.locks
        if status.name.startswith(prefix) and status.name.count("/") == 2 and len(status.holders) == 1
        for holder in status.holders
        if (holder.reserved or not holder.lost) and status.value.startswith(get_value_prefix(holder.token))
    )
    return Service(name, tuple(instances), is_current)
