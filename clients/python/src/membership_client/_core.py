"""The operations of a client, written once for the engine. The blocking and the asyncio client only wait for them."""

import asyncio
import math
import secrets
import weakref
from collections.abc import Callable, Collection
from typing import Any

from . import _endpoints, _lock_state, _process, _services, _views, _wire
from ._deadline import Deadline
from ._endpoints import Tls
from ._engine import Engine, get_engine
from ._errors import LockLostError, MembershipError, TimedOutError, UnavailableError
from ._grant import Grant
from ._group_session import GroupSession
from ._group_updates import Member, to_member
from ._lock_session import LockSession
from ._registration import Registration
from ._subscription import Item, Subscription
from ._transport import Retry, Transport

_NAME_BYTES_MAX = 255
_LABEL_BYTES_MAX = 128
_SLOTS_MAX = 65535
_LEASE_MILLISECONDS_MAX = 2**32 - 1


class Settings:
    """The arguments of a client. Each process that uses the client gets a core of its own, so a client works after fork()."""

    def __init__(
        self,
        endpoint: str | None,
        tls: Tls | None,
        connect_timeout: float | None,
        call_timeout: float,
        trusted_users: Collection[int],
        lease: float | None,
        label: str,
        group_lease: float | None,
    ) -> None:
        if not 0 < call_timeout < math.inf or not (connect_timeout is None or connect_timeout >= 0):
            raise ValueError("call_timeout must be positive and finite, and connect_timeout must be None or at least 0")
        for name, seconds in (("lease", lease), ("group_lease", group_lease)):
            if seconds is not None and not 0 <= seconds < math.inf:
                raise ValueError(f"{name} must be None or a finite number of seconds, at least 0, not {seconds}")
        if len(label.encode()) > _LABEL_BYTES_MAX or _services.has_control_characters(label):
            raise ValueError(f"a label must have at most {_LABEL_BYTES_MAX} bytes of UTF-8 and no control characters")
        self.endpoint = _endpoints.discover() if endpoint is None else endpoint
        self.endpoints = [_endpoints.parse(part.strip(), tls, trusted_users) for part in self.endpoint.split(",")]
        self.connect_timeout = connect_timeout
        self.call_timeout = call_timeout
        self.lease = lease
        self.group_lease = (lease or 0) if group_lease is None else group_lease
        self.label = label
        self.is_closed = False
        self._cores: dict[Engine, Core] = {}

    def get_core(self) -> "Core":
        """Returns the core of this process. Raises ClosedError if the client is closed."""
        engine = get_engine()
        core = self._cores.get(engine) or self._cores.setdefault(engine, Core(engine, self))
        core.transport.is_closed |= self.is_closed
        core.transport.check_open()
        return core

    def close(self) -> "Core | None":
        """Refuses further use, and returns the core that this process must close."""
        self.is_closed = True
        return next((core for engine, core in list(self._cores.items()) if not engine.is_inherited), None)


class Core:
    """The coroutines run on the engine. `subscribe` may be called on any thread."""

    def __init__(self, engine: Engine, settings: Settings) -> None:
        self.engine = engine
        self.transport = Transport(engine, settings.endpoints, settings.connect_timeout, settings.call_timeout)
        self._hello = _wire.LockHello(client=_process.describe_self(settings.label), start_ticks=_process.read_start_ticks())
        self._hello.explicit_close = True
        if settings.lease is not None:
            self._hello.lease_ms = min(math.ceil(settings.lease * 1000), _LEASE_MILLISECONDS_MAX)
        group_lease_ms = min(math.ceil(settings.group_lease * 1000), _LEASE_MILLISECONDS_MAX)
        self._group_hello = _wire.LockHello(client=self._hello.client, lease_ms=group_lease_ms)
        self._session: LockSession | None = None
        self._children: weakref.WeakSet[GroupSession | Subscription[Any]] = weakref.WeakSet()
        self._registrations: weakref.WeakSet[Registration] = weakref.WeakSet()

    async def acquire(self, request: _wire.LockAcquire, timeout: float | None, *, election: bool = False) -> Grant | None:
        request.no_wait = timeout == 0
        deadline = Deadline(self.transport.call_timeout if request.no_wait else timeout)
        retry, moves_left = Retry(self.transport), len(self.transport.endpoints) - 1
        while True:
            self.transport.check_open()
            if self._session is None or self._session.failure:
                self._session = LockSession(self.transport, self._hello)
            session, endpoint = self._session, self.transport.current
            try:
                entry = await session.acquire(request, deadline, election=election)
                return Grant(session, entry) if entry else None
            except (UnavailableError, LockLostError) as error:
                if error.code == "NOT_QUORATE" and moves_left and await self.transport.try_leave(endpoint):
                    moves_left -= 1
                    continue
                # The end of the session is a reason to repeat the request. Any other rejection is final.
                is_lost = isinstance(error, LockLostError)
                delay = retry.next_delay(reconnects=is_lost or not request.no_wait) if error is session.failure else None
                if is_lost and deadline.expired:
                    return None
                if delay is None or deadline.expired:
                    raise
                await self.transport.pause(min(delay, deadline.remaining or delay))

    async def read_lock(self, name: str) -> _lock_state.LockState:
        request = _wire.ListLocksRequest(name=check_name(name))
        return _lock_state.to_lock_state(name, await self.transport.call("LockService/ListLocks", request, _wire.ListLocksResponse))

    async def read_quorum(self) -> _views.Quorum:
        response = await self.transport.call("QuorumService/GetQuorum", _wire.GetQuorumRequest(), _wire.GetQuorumResponse)
        return _views.to_quorum(response.quorum)

    async def read_members(self, group: str) -> dict[Member, _process.Process | None]:
        request = _wire.GetGroupRequest(group=check_name(group), with_clients=True)
        try:
            response = await self.transport.call("GroupService/GetGroup", request, _wire.GetGroupResponse)
        except MembershipError as error:
            if error.code == "GROUP_NOT_FOUND":
                return {}
            raise
        processes = dict(enumerate(map(_process.to_process, response.clients)))
        return {to_member(member): processes.get(index) for index, member in enumerate(response.group.members)}

    async def join(self, name: str, *, own_messages: bool, updates: bool, timeout: float | None) -> GroupSession:
        self.transport.check_open()
        group = GroupSession(self.transport, self._group_hello, check_name(name), own_messages=own_messages, updates=updates)
        self._children.add(group)
        try:
            await group.wait_until_joined(timeout)
        except (Exception, asyncio.CancelledError):
            self.leave(group)
            raise
        return group

    def leave(self, group: GroupSession) -> None:
        self.engine.start(group.close())

    async def register(self, service: str, value: str, instance_id: str | None, timeout: float | None) -> Registration:
        instance_id = secrets.token_hex(6) if instance_id is None else _services.check_name(instance_id)
        request = create_request(_services.get_prefix(service) + instance_id)
        registration = Registration(self.transport, instance_id, value, lambda: self.acquire(request, None, election=True))
        self._registrations.add(registration)
        try:
            await registration._wait_until_listed(request.name, timeout)
        except (Exception, asyncio.CancelledError):
            registration.close()
            raise
        return registration

    def subscribe(self, create: Callable[[Transport], Subscription[Item]]) -> Subscription[Item]:
        subscription = create(self.transport)
        self.engine.post(self._own, subscription)
        return subscription

    async def close(self) -> None:
        for registration in self._registrations:
            registration.close()
        self.transport.close()
        await asyncio.sleep(0)  # The releases that were just posted go first.
        await asyncio.gather(*(part.close() for part in (self._session, *self._children) if part))

    def _own(self, subscription: Subscription[Any]) -> None:
        self._children.add(subscription)
        if self.transport.is_closed:
            subscription.stop()


def create_request(name: str, shared: bool = False, slots: int = 1) -> _wire.LockAcquire:
    if not 1 <= slots <= (1 if shared else _SLOTS_MAX):
        raise ValueError(f"slots must be 1 to {_SLOTS_MAX}, and 1 for a shared lock")
    mode = _wire.LOCK_MODE_PROTECTED_READ if shared else _wire.LOCK_MODE_EXCLUSIVE
    return _wire.LockAcquire(name=check_name(name), mode=mode, slots=slots, checks_slots=slots > 1)


def check_name(name: str) -> str:
    if not 1 <= len(name.encode()) <= _NAME_BYTES_MAX:
        raise ValueError(f"a name must have 1 to {_NAME_BYTES_MAX} bytes of UTF-8")
    return name


def create_timeout_error(name: str, timeout: float | None) -> TimedOutError:
    return TimedOutError(f"lock {name!r} was not granted within {timeout} s; `mbr lock list` shows the reason")


def release(grant: Grant | None) -> None:
    """Releases a lock whose caller has stopped waiting."""
    if grant:
        grant.release()
