using System.Globalization;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Dlm;
using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Daemon.History;

/// <summary>
/// Turns ring events, resource states and configuration changes into history entries, keeping only those useful for later diagnosis. Not
/// thread-safe.
/// </summary>
internal sealed class HistoryEntryBuilder
{
    /// <summary>
    /// How long a link state must be stable before it is recorded. A link that goes down because its node failed gets no entry of its own.
    /// </summary>
    private static readonly TimeSpan LinkSettleTime = TimeSpan.FromSeconds(3);

    private readonly Dictionary<(NodeId Node, LinkId Link), (LinkState State, DateTimeOffset At)> _pendingLinkChanges = [];
    private readonly Dictionary<(NodeId Node, LinkId Link), LinkState> _recordedLinkStates = [];
    private readonly NodeId _self;
    private readonly CurrentConfiguration _currentConfiguration;
    private readonly ResourceHistoryEntryBuilder _resourceEntries;
    private readonly FencingEntryBuilder _fencingEntries;
    private readonly MembershipTimeline _membership;
    private bool? _isQuorate;
    private ClusterConfiguration? _activeConfiguration;

    /// <param name="self">The id of the local node.</param>
    /// <param name="current">The active configuration, used for node names and the failure detection timeout.</param>
    /// <param name="earlierEntries">The entries that earlier daemon runs recorded, oldest first.</param>
    public HistoryEntryBuilder(NodeId self, CurrentConfiguration current, IReadOnlyList<HistoryEntry> earlierEntries)
    {
        (_self, _currentConfiguration) = (self, current);
        _membership = new MembershipTimeline(self, current);
        _resourceEntries = new ResourceHistoryEntryBuilder(current, _membership, new EarlierResourceEntries(earlierEntries));
        _fencingEntries = new FencingEntryBuilder(current, earlierEntries);
    }

    /// <summary>Notes a peer's leave notice ahead of the events that were reported before it.</summary>
    public void ExpectLeave(NodeLogEvent.Peer notice) => _membership.OnLeaveNotice(notice);

    /// <summary>Returns the history entries for a ring event.</summary>
    public IEnumerable<HistoryEntry> CreateEntries(RingEvent ringEvent, DateTimeOffset at)
    {
        switch (ringEvent)
        {
            case RingEvent.View view:
                _fencingEntries.OnMembers(view.Value.Members.Select(member => NameOf(member.Node)));
                return _membership.OnView(view.Value, at);
            case RingEvent.Quorum quorum when quorum.State.IsQuorate != _isQuorate && !quorum.State.IsSynchronizing:
                // A node that has just started has no quorum yet, which is not worth an entry.
                var isFirst = _isQuorate is null && !quorum.State.IsQuorate;
                _isQuorate = quorum.State.IsQuorate;
                if (!quorum.State.IsQuorate) _membership.OnQuorumLost(at);
                return isFirst
                    ? []
                    :
                    [
                        new HistoryEntry(
                            at, quorum.State.IsQuorate ? "quorum" : "no-quorum",
                            quorum.State.IsQuorate
                                ? $"{NameOf(_self)} has quorum"
                                : $"{NameOf(_self)} has no quorum and cannot run resources",
                            [NameOf(_self)]) { Reason = quorum.State.Explanation.Format(_currentConfiguration.NameOf) },
                    ];
            case RingEvent.FromNode { Fact: NodeLogEvent.Peer peer }:
                _membership.OnPeerChanged(peer, at);
                return [];
            case RingEvent.FromNode { Fact: NodeLogEvent.Ring { Event: TotemLogEvent.Gathering gathering } }:
                _membership.OnInterrupted(at - gathering.SinceToken);
                return [];
            case RingEvent.FromNode { Fact: NodeLogEvent.LeaseExtended lease }:
                _membership.OnLeaseExtended(at + lease.Remaining);
                return [];
            case RingEvent.FromNode { Fact: NodeLogEvent.Disturbance ended }:
                return [new HistoryEntry(at, "disturbance", $"{NameOf(_self)} {ended.Summary}", [NameOf(_self)]) { Reason = ended.Closeness }];
            case RingEvent.FromNode { Fact: NodeLogEvent.Link { State: not LinkState.OneWay } link }:
                _pendingLinkChanges[(link.Node, link.LinkId)] = (link.State, at);
                return [];
            case RingEvent.FromNode { Fact: NodeLogEvent.LocksFreed { Locks: var freed, Position: var place } }:
                return
                [
                    CreateLocksReleasedEntry(
                        freed, string.Create(CultureInfo.InvariantCulture, $"{place.Era}.{place.Step} locks of {freed.Node}"), at),
                ];
            default: return [];
        }
    }

    /// <summary>Returns entries for the link changes and recoveries that have been stable for long enough. Called periodically.</summary>
    public IEnumerable<HistoryEntry> CreateSettledEntries(DateTimeOffset now)
    {
        foreach (var entry in _resourceEntries.CreateSettledEntries(now)) yield return entry;
        foreach (var (link, (state, at)) in _pendingLinkChanges.Where(link => now - link.Value.At > LinkSettleTime).ToList())
        {
            _pendingLinkChanges.Remove(link);
            if (!_membership.IsMember(link.Node) || _recordedLinkStates.GetValueOrDefault(link, LinkState.Up) == state) continue;
            _recordedLinkStates[link] = state;
            yield return new HistoryEntry(
                at, "link",
                $"link {link.Link} between {NameOf(_self)} and {NameOf(link.Node)} is {(state == LinkState.Up ? "up again" : "down")}",
                [NameOf(_self), NameOf(link.Node)]);
        }
    }

    /// <summary>Returns the history entries for a new resource state: resource changes and fencing operations.</summary>
    public IEnumerable<HistoryEntry> CreateEntries(FailoverState state, DateTimeOffset at)
    {
        foreach (var (sender, operation) in state.Applied) _membership.OnApplied(sender, operation, at);

        // Fencing comes first, because its result is what lets a resource start in the same state.
        return [.. _fencingEntries.CreateEntries(state, at), .. _resourceEntries.CreateEntries(state, at)];
    }

    /// <summary>
    /// Returns an entry if the active configuration has changed. Changes to the resources section are recorded separately.
    /// </summary>
    public IEnumerable<HistoryEntry> CreateEntries(ClusterConfiguration activeConfiguration, DateTimeOffset at)
    {
        var before = _activeConfiguration;
        _activeConfiguration = activeConfiguration;
        if (before is not null && !ReferenceEquals(before, activeConfiguration)
            && ConfigurationChangeEntry.Create(
                ConfigurationDifferences.Compare(before, activeConfiguration), at, $"files {activeConfiguration.Digest:x16}")
                    is { } configurationEntry)
            yield return configurationEntry;
    }

    private HistoryEntry CreateLocksReleasedEntry(LocksFreedByDaemonFailure freed, string id, DateTimeOffset at)
    {
        var (node, others) = (NameOf(freed.Node), freed.Count - freed.Names.Count);
        var names = string.Join(", ", freed.Names.Select(static name => Printable.Escape(name)));
        var lockNames = others == 0 ? names : freed.Names.Count == 0 ? $"{others} locks" : $"{names} and {others} more";
        var departure = _membership.HasLeftOrderly(freed.Node) ? "left the cluster" : "is lost";
        return new HistoryEntry(
            at, "lock", $"locks held by clients on {node} were released: {lockNames}",
            [node, .. freed.Names])
        { Reason = $"{node} {departure}, and its clients no longer use these locks", Id = id };
    }

    private string NameOf(NodeId node) => _currentConfiguration.GetDisplayName(node);
}
