using System.Globalization;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Timeline;

/// <summary>Turns the states that one node sees into typed events, and into one record for each service.</summary>
/// <remarks>Deterministic, without I/O, and not thread-safe. The daemon and the simulator both run it.</remarks>
internal sealed class ClusterTimeline
{
    /// <summary>How long a link state must last to be an event. A link that goes down because its node failed is none.</summary>
    private static readonly TimeSpan LinkSettleTime = TimeSpan.FromSeconds(3);

    /// <summary>How long the events of a membership change wait for the first resource state of the new view.</summary>
    private static readonly TimeSpan StateWaitMax = TimeSpan.FromSeconds(2);

    private readonly CurrentConfiguration _current;
    private readonly MembershipTimeline _membership;
    private readonly ServiceTimeline _services;
    private readonly FencingTimeline _fencing;
    private readonly Dictionary<(NodeId Node, LinkId Link), (LinkState State, Instant At)> _pendingLinkChanges = [];
    private readonly Dictionary<(NodeId Node, LinkId Link), LinkState> _reportedLinkStates = [];
    private readonly List<ClusterEvent> _withoutPicture = [];
    private List<ClusterEvent> _events = [];
    private FailoverState _state = FailoverState.Unknown;
    private Instant? _awaitsStateSince;
    private bool? _isQuorate;
    private ClusterConfiguration? _activeConfiguration;

    /// <param name="current">The active configuration, used for node names and the failure detection timeout.</param>
    /// <param name="memory">The events of earlier daemon runs, which this one continues.</param>
    public ClusterTimeline(NodeId self, CurrentConfiguration current, TimelineMemory memory)
    {
        _current = current;
        _membership = new MembershipTimeline(self, current);
        _services = new ServiceTimeline(current, _membership, memory);
        _fencing = new FencingTimeline(current, memory);
    }

    /// <summary>Returns true for the ring events that <see cref="OnRingEvent"/> uses.</summary>
    public static bool Needs(RingEvent ringEvent) => ringEvent is RingEvent.View or RingEvent.Quorum
        or RingEvent.FromNode { Fact: NodeLogEvent.Peer or NodeLogEvent.Link or NodeLogEvent.LocksFreed or NodeLogEvent.LeaseExtended }
        or RingEvent.FromNode { Fact: NodeLogEvent.Disturbance or NodeLogEvent.Ring { Event: TotemLogEvent.Gathering } };

    /// <inheritdoc cref="MembershipTimeline.OnLeaveNotice"/>
    public void ExpectLeave(NodeLogEvent.Peer notice) => _membership.OnLeaveNotice(notice);

    /// <inheritdoc cref="MembershipTimeline.LosesMember"/>
    public bool LosesMember(View view) => _membership.LosesMember(view);

    public void OnRingEvent(Instant at, RingEvent ringEvent)
    {
        switch (ringEvent)
        {
            case RingEvent.View view: OnView(at, view.Value); break;
            case RingEvent.Quorum { State.IsSynchronizing: false } quorum: OnQuorum(at, quorum.State); break;
            case RingEvent.FromNode fromNode: OnNodeEvent(at, fromNode.Fact); break;
            default: break;
        }

        AttachPicture();
    }

    public void OnResources(Instant at, FailoverState state)
    {
        foreach (var (sender, operation) in state.Applied) _membership.OnApplied(sender, operation, at);

        // Fencing comes first, because its result is what lets a resource start in the same state.
        _withoutPicture.AddRange(_fencing.OnState(state, at));
        _withoutPicture.AddRange(_services.OnState(state, at));
        _state = state;
        if (state.IsPrimary) _awaitsStateSince = null;
        AttachPicture();
    }

    /// <summary>Notes the active configuration. Changes to its resources arrive with the resource states.</summary>
    public void OnConfiguration(Instant at, ClusterConfiguration active)
    {
        (var before, _activeConfiguration) = (_activeConfiguration, active);
        if (before is null || ReferenceEquals(before, active)) return;
        Add(new ClusterEvent.Reconfigured(at, [.. ConfigurationDifferences.Compare(before, active)]) { Id = $"files {active.Digest:x16}" });
    }

    /// <summary>Gives an event that the host has made its place and its picture.</summary>
    public void Add(ClusterEvent clusterEvent)
    {
        _withoutPicture.Add(clusterEvent);
        AttachPicture();
    }

    /// <summary>Completes the events that have waited long enough for a contradiction or for their picture.</summary>
    public void OnTick(Instant now)
    {
        _withoutPicture.AddRange(_services.ConfirmRecoveries(now));
        foreach (var (link, (state, at)) in _pendingLinkChanges.Where(link => now - link.Value.At > LinkSettleTime).ToList())
        {
            _pendingLinkChanges.Remove(link);
            if (!_membership.IsMember(link.Node) || _reportedLinkStates.GetValueOrDefault(link, LinkState.Up) == state) continue;
            _reportedLinkStates[link] = state;
            _withoutPicture.Add(new ClusterEvent.LinkChanged(at, NameOf(link.Node), link.Link, state == LinkState.Up));
        }

        if (now - _awaitsStateSince >= StateWaitMax) _awaitsStateSince = null;
        AttachPicture();
    }

    /// <summary>Stops waiting for the resource state of a new view, because another view follows or the daemon ends.</summary>
    public void EndWait()
    {
        _awaitsStateSince = null;
        AttachPicture();
    }

    /// <summary>Returns the events that are complete, each once.</summary>
    public List<ClusterEvent> TakeEvents()
    {
        (var taken, _events) = (_events, []);
        return taken;
    }

    /// <summary>Returns the record of each service, by name.</summary>
    public IReadOnlyDictionary<string, ServiceRecord> GetServices(Instant now) => _services.GetRecords(now);

    private void OnView(Instant at, View view)
    {
        if (!view.IsTransitional)
        {
            EndWait();
            (_state, _awaitsStateSince) = (_state with { IsPrimary = false }, at);
        }

        _fencing.OnMembers(view.Members.Select(member => NameOf(member.Node)));
        _withoutPicture.AddRange(_membership.OnView(view, at));
    }

    private void OnQuorum(Instant at, QuorumState quorum)
    {
        if (!quorum.IsQuorate) (_state, _awaitsStateSince) = (_state with { IsPrimary = false }, null);
        if (quorum.IsQuorate == _isQuorate) return;
        if (!quorum.IsQuorate) _membership.OnQuorumLost(at);
        else if (!_state.IsPrimary) _awaitsStateSince = at;

        // A node that has just started has no quorum yet, which is no event.
        if (_isQuorate is not null || quorum.IsQuorate) _withoutPicture.Add(new ClusterEvent.QuorumChanged(at, quorum));
        _isQuorate = quorum.IsQuorate;
    }

    private void OnNodeEvent(Instant at, NodeLogEvent fact)
    {
        switch (fact)
        {
            case NodeLogEvent.Peer peer: _membership.OnPeerChanged(peer, at); break;
            case NodeLogEvent.Ring { Event: TotemLogEvent.Gathering gathering }: _membership.OnInterrupted(gathering, at); break;
            case NodeLogEvent.LeaseExtended lease: _membership.OnLeaseExtended(at + lease.Remaining); break;
            case NodeLogEvent.Disturbance ended: _withoutPicture.Add(new ClusterEvent.Disturbed(at, ended)); break;
            case NodeLogEvent.Link { State: not LinkState.OneWay } link:
                _pendingLinkChanges[(link.Node, link.LinkId)] = (link.State, at);
                break;
            case NodeLogEvent.LocksFreed { Locks: var freed, Position: var position }:
                var id = string.Create(CultureInfo.InvariantCulture, $"{position.Era}.{position.Step} locks of {freed.Node}");
                _withoutPicture.Add(new ClusterEvent.LocksFreed(at, freed, _membership.HasLeftOrderly(freed.Node)) { Id = id });
                break;
            default: break;
        }
    }

    /// <summary>A view alone does not tell what has become of the resources, so its events take the picture of the next state.</summary>
    private void AttachPicture()
    {
        if (_withoutPicture.Count == 0 || _awaitsStateSince is not null) return;
        var picture = new ClusterPicture(
            _state.IsPrimary || _isQuorate == true, [.. _membership.Members.Select(NameOf)],
            [.. from node in _current.Value.Nodes where !_membership.IsMember(node.Id) select node.Name],
            [.. _state.Standby.Select(NameOf)],
            _state.Resources.ToDictionary(
                static each => each.Spec.Name,
                each => _state.IsPrimary ? ResourcePicture.Of(each, each.Owner is { } id ? NameOf(id) : null) : ResourcePicture.Unknown));
        _events.AddRange(_withoutPicture.Select(each => each with { Picture = picture }));
        _withoutPicture.Clear();
    }

    private string NameOf(NodeId node) => _current.GetDisplayName(node);
}
