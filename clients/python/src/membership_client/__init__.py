"""Locks, leader election, service discovery, process groups and views of a Membership cluster. Start with `Client` or `AsyncClient`."""

from ._async_client import AsyncClient
from ._async_handles import AsyncGroup, AsyncHeldLock, AsyncLossSignal, AsyncWatch
from ._client import Client
from ._endpoints import Tls
from ._errors import ClosedError, DeniedError, LockLostError, MembershipError, SendError, TimedOutError, UnavailableError
from ._group import Group
from ._group_updates import GroupUpdate, Interrupted, Member, MembersChanged, Message, Position
from ._held_lock import HeldLock, LossSignal
from ._lock_state import LockParty, LockState
from ._process import Process
from ._registration import Registration
from ._services import Instance, Service
from ._views import Node, Quorum, View
from ._watch import Watch

__all__ = [
    "AsyncClient",
    "AsyncGroup",
    "AsyncHeldLock",
    "AsyncLossSignal",
    "AsyncWatch",
    "Client",
    "ClosedError",
    "DeniedError",
    "Group",
    "GroupUpdate",
    "HeldLock",
    "Instance",
    "Interrupted",
    "LockLostError",
    "LockParty",
    "LockState",
    "LossSignal",
    "Member",
    "MembersChanged",
    "MembershipError",
    "Message",
    "Node",
    "Position",
    "Process",
    "Quorum",
    "Registration",
    "SendError",
    "Service",
    "TimedOutError",
    "Tls",
    "UnavailableError",
    "View",
    "Watch",
]
