"""Views and quorum."""

from dataclasses import dataclass

from . import _wire
from ._transport import Transport
from ._watch import RevisionCursor, Watch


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


def watch_views(transport: Transport) -> Watch[View]:
    cursor = RevisionCursor()
    return Watch(
        transport,
        "MembershipService/WatchViews",
        _wire.WatchViewsResponse,
        lambda: _wire.WatchViewsRequest(after_revision=cursor.revision, boot=cursor.boot),
        lambda response: [to_view(response.view)] if cursor.advance(response.boot, response.view.revision) else [],
    )


def watch_quorum(transport: Transport) -> Watch[Quorum]:
    cursor = RevisionCursor()
    return Watch(
        transport,
        "QuorumService/WatchQuorum",
        _wire.WatchQuorumResponse,
        lambda: _wire.WatchQuorumRequest(after_revision=cursor.revision, boot=cursor.boot),
        lambda response: [to_quorum(response.quorum)] if cursor.advance(response.boot, response.quorum.revision) else [],
    )
