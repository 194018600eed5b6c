"""The updates that the members of a process group receive."""

from dataclasses import dataclass
from typing import Literal

from . import _wire
from ._errors import MembershipError

ChangeReason = Literal["join", "leave", "process-down", "node-down", "node-up", "unknown"]

_REASONS: dict[int, ChangeReason] = {
    _wire.GROUP_REASON_JOIN: "join",
    _wire.GROUP_REASON_LEAVE: "leave",
    _wire.GROUP_REASON_PROCESS_DOWN: "process-down",
    _wire.GROUP_REASON_NODE_DOWN: "node-down",
    _wire.GROUP_REASON_NODE_UP: "node-up",
}


@dataclass(frozen=True, order=True)
class Member:
    """A member of a group. `pid` is 0 for a remote client."""

    node: int
    pid: int
    session: int


@dataclass(frozen=True)
class Position:
    """The position of a message in the total order, which is the same for all members."""

    ring_id: str
    seq: int
    index: int


@dataclass(frozen=True)
class Message:
    """A message from a member. `traceparent` is its W3C trace context, or empty."""

    sender: Member
    payload: bytes
    position: Position
    traceparent: str = ""

    @property
    def text(self) -> str:
        """The payload, decoded as UTF-8."""
        return self.payload.decode()


@dataclass(frozen=True)
class MembersChanged:
    """The members after a change. In the first update, and in the first after an interruption, `joined` contains `me`."""

    members: tuple[Member, ...]
    joined: tuple[Member, ...]
    left: tuple[Member, ...]
    reason: ChangeReason
    me: Member


@dataclass(frozen=True)
class Interrupted:
    """This process lost its membership, and updates may be missing here. The client rejoins as a new member."""

    cause: MembershipError


GroupUpdate = Message | MembersChanged | Interrupted


def to_member(member: _wire.GroupMember) -> Member:
    return Member(member.node, member.pid, member.session)


def to_members_changed(change: _wire.GroupMembership, me: Member) -> MembersChanged:
    members, joined, left = (tuple(map(to_member, part)) for part in (change.members, change.joined, change.left))
    return MembersChanged(members, joined, left, _REASONS.get(change.reason, "unknown"), me)
