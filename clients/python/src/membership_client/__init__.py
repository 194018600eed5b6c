"""Locks, leader election, service discovery, process groups and views of a Membership cluster. Start with `Client` or `AsyncClient`."""

from ._async_client import AsyncClient
from ._async_handles import AsyncGroup, AsyncHeldLock, AsyncLossSignal, AsyncWatch
from ._checkpoint_calls import Checkpoint
from ._client import Client
from ._endpoints import Tls
from ._errors import (
    CheckpointFullError,
    ClosedError,
    ConflictError,
    DeniedError,
    FencedError,
    LockLostError,
    MembershipError,
    OutcomeUnknownError,
    SendError,
    TimedOutError,
    UnavailableError,
)
from ._group import Group
from ._group_updates import GroupUpdate, Interrupted, Member, MembersChanged, Message, Position
from ._held_checkpoint import AsyncHeldCheckpoint, HeldCheckpoint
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
    "AsyncHeldCheckpoint",
    "AsyncHeldLock",
    "AsyncLossSignal",
    "AsyncWatch",
    "Checkpoint",
    "CheckpointFullError",
    "Client",
    "ClosedError",
    "ConflictError",
    "DeniedError",
    "FencedError",
    "Group",
    "GroupUpdate",
    "HeldCheckpoint",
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
    "OutcomeUnknownError",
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
