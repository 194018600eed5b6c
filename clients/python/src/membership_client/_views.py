"""Views and quorum."""

from dataclasses import dataclass

from . import _wire
from ._subscription import Subscription
from ._transport import Transport


@dataclass(frozen=True)
class Node:
    """A node of the cluster. `incarnation` changes when its daemon restarts."""

    id: int
    name: str
    incarnation: str


@dataclass(frozen=True)
class View:
    """The nodes that are members. A transitional view, between two regular ones, has the nodes that stay together and names `left`."""

    id: str
    number: int
    transitional: bool
    members: tuple[Node, ...]
    joined: tuple[Node, ...]
    left: tuple[Node, ...]


@dataclass(frozen=True)
class Quorum:
    """The votes of the daemon's partition in `view`. `reason` explains the state in one sentence."""

    quorate: bool
    votes: int
    votes_needed: int
    votes_expected: int
    reason: str
    view: View


def to_view(view: _wire.View) -> View:
    nodes = (tuple(Node(each.node, each.name, each.boot) for each in part) for part in (view.members, view.joined, view.left))
    return View(view.id, view.number, view.transitional, *nodes)


def to_quorum(quorum: _wire.Quorum) -> Quorum:
    return Quorum(quorum.quorate, quorum.votes, quorum.votes_needed, quorum.votes_expected, quorum.reason, to_view(quorum.view))


def watch_views(transport: Transport) -> Subscription[View]:
    cursor = _RevisionCursor()

    async def extract(response: _wire.WatchViewsResponse) -> list[View]:
        return [to_view(response.view)] if cursor.advance(response.boot, response.view.revision) else []

    def create_request() -> _wire.Message:
        return _wire.WatchViewsRequest(after_revision=cursor.revision, boot=cursor.boot)

    return Subscription(transport, "MembershipService/WatchViews", _wire.WatchViewsResponse, create_request, extract)


def watch_quorum(transport: Transport) -> Subscription[Quorum]:
    cursor = _RevisionCursor()

    async def extract(response: _wire.WatchQuorumResponse) -> list[Quorum]:
        return [to_quorum(response.quorum)] if cursor.advance(response.boot, response.quorum.revision) else []

    def create_request() -> _wire.Message:
        return _wire.WatchQuorumRequest(after_revision=cursor.revision, boot=cursor.boot)

    return Subscription(transport, "QuorumService/WatchQuorum", _wire.WatchQuorumResponse, create_request, extract)


class _RevisionCursor:
    """The position of a view or quorum watch. Each incarnation (`boot`) of a daemon counts its revisions from 1."""

    def __init__(self) -> None:
        self.boot = ""
        self.revision = 0

    def advance(self, boot: str, revision: int) -> bool:
        """Returns whether a response holds a new record."""
        if boot and boot != self.boot:
            self.boot, self.revision = boot, 0
        is_new = revision > self.revision
        self.revision = max(revision, self.revision)
        return is_new
