"""Distributed locks, leader election, process groups and views of a Membership cluster. Start with `Client`."""

from ._client import Client
from ._endpoints import Tls
from ._errors import ClosedError, DeniedError, LockLostError, MembershipError, SendError, TimedOutError, UnavailableError
from ._group import Group
from ._group_updates import GroupUpdate, Interrupted, Member, MembersChanged, Message, Position
from ._held_lock import HeldLock, LossSignal
from ._lock_state import LockParty, LockState
from ._views import Node, Quorum, View
from ._watch import Watch

__all__ = [
    "Client",
    "ClosedError",
    "DeniedError",
    "Group",
    "GroupUpdate",
    "HeldLock",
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
    "Quorum",
    "SendError",
    "TimedOutError",
    "Tls",
    "UnavailableError",
    "View",
    "Watch",
]
