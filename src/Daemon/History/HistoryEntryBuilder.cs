using System.Globalization;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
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
    /// The number of recorded fencing operations to remember. At this limit, operations that the cluster no longer tracks are dropped.
    /// </summary>
    private const int FencingOperationsMax = 1024;

    /// <summary>
    /// How long a link state must be stable before it is recorded. A link that goes down because its node failed gets no entry of its own.
    /// </summary>
    private static readonly TimeSpan LinkSettleTime = TimeSpan.FromSeconds(3);

    private readonly HashSet<NodeId> _nodesThatLeftCleanly = [];
    private readonly Dictionary<(NodeId Node, LinkId Link), (LinkState State, DateTimeOffset At)> _pendingLinkChanges = [];
    private readonly Dictionary<(NodeId Node, LinkId Link), LinkState> _recordedLinkStates = [];
    private readonly NodeId _self;
    private readonly CurrentConfiguration _currentConfiguration;
    private readonly ResourceHistoryEntryBuilder _resourceEntries;
    private readonly HashSet<(NodeId Machine, ulong Era, ulong Step)> _recordedFencingOperations = [];
    private List<NodeId> _members = [];
    private bool? _isQuorate;
    private bool _hasFencingBaseline;
    private ClusterConfiguration? _activeConfiguration;

    /// <param name="self">The id of the local node.</param>
    /// <param name="current">The active configuration, used for node names and the failure detection timeout.</param>
    /// <param name="earlierEntries">The entries that earlier daemon runs recorded, oldest first.</param>
    public HistoryEntryBuilder(NodeId self, CurrentConfiguration current, IEnumerable<HistoryEntry> earlierEntries)
    {
        (_self, _currentConfiguration) = (self, current);
        _resourceEntries = new ResourceHistoryEntryBuilder(
            current, WithNames,
            node => _members.Contains(node) ? null
                : _nodesThatLeftCleanly.Contains(node) ? ResourceHistoryEntryBuilder.DepartureKind.Left
                : ResourceHistoryEntryBuilder.DepartureKind.Lost,
            earlierEntries.Where(static each => each is { Kind: "resource", About.Count: > 0 })
                .GroupBy(static each => each.About[0])
                .ToDictionary(static each => each.Key, static each => each.Last().Id));
    }

    /// <summary>Returns the history entries for a ring event.</summary>
    public IEnumerable<HistoryEntry> CreateEntries(RingEvent ringEvent, DateTimeOffset at)
    {
        switch (ringEvent)
        {
            case RingEvent.View { Value.IsTransitional: false } view: return CreateEntries(view.Value, at);
            case RingEvent.Quorum quorum when quorum.State.IsQuorate != _isQuorate && !quorum.State.IsSynchronizing:
                // A node that has just started has no quorum yet, which is not worth an entry.
                var isFirst = _isQuorate is null && !quorum.State.IsQuorate;
                _isQuorate = quorum.State.IsQuorate;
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
            case RingEvent.FromNode { Fact: NodeLogEvent.Peer { Reason: PeerChangeReason.Left } left }:
                _nodesThatLeftCleanly.Add(left.Node);
                return [];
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

    /// <summary>Returns entries for link state changes that have been stable for long enough. Called periodically.</summary>
    public IEnumerable<HistoryEntry> CreateSettledLinkEntries(DateTimeOffset now)
    {
        foreach (var (link, (state, at)) in _pendingLinkChanges.Where(link => now - link.Value.At > LinkSettleTime).ToList())
        {
            _pendingLinkChanges.Remove(link);
            if (!_members.Contains(link.Node) || _recordedLinkStates.GetValueOrDefault(link, LinkState.Up) == state) continue;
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
        if (!state.IsPrimary) yield break;
        foreach (var entry in _resourceEntries.CreateEntries(state, at)) yield return entry;
        foreach (var machine in state.Fencing)
        {
            foreach (var operation in machine.RecentAttempts.Where(
                operation => _recordedFencingOperations.Add((machine.Node, operation.Era, operation.Step)) && _hasFencingBaseline))
                yield return new HistoryEntry(
                    at, "machine",
                    state.ConfirmedDown.Contains(machine.Node)
                        ? $"{NameOf(machine.Node)} was fenced"
                        : $"fencing of {NameOf(machine.Node)} was attempted, but the power-off is not confirmed",
                    [NameOf(machine.Node)])
                {
                    Reason = WithNames(machine.Outcome),
                    Id = string.Create(CultureInfo.InvariantCulture, $"{operation.Era}.{operation.Step} off"),
                };
        }

        _hasFencingBaseline = true;
        if (_recordedFencingOperations.Count < FencingOperationsMax) yield break;
        _recordedFencingOperations.IntersectWith(
            state.Fencing.SelectMany(
                static machine => machine.RecentAttempts.Select(operation => (machine.Node, operation.Era, operation.Step))));
    }

    /// <summary>
    /// Returns an entry if the active configuration has changed. Changes to the resources section are recorded separately.
    /// </summary>
    public IEnumerable<HistoryEntry> CreateEntries(ClusterConfiguration activeConfiguration, DateTimeOffset at)
    {
        var before = _activeConfiguration;
        _activeConfiguration = activeConfiguration;
        if (before is not null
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
        return new HistoryEntry(
            at, "lock", $"locks held by clients on {node} were released: {lockNames}",
            [node, .. freed.Names])
        { Reason = $"{node} is lost, and its clients no longer use these locks", Id = id };
    }

    private IEnumerable<HistoryEntry> CreateEntries(View view, DateTimeOffset at)
    {
        List<NodeId> members = [.. view.Members.Select(static member => member.Node)];
        var (lost, joined, isFirst) =
            (_members.Except(members).ToList(), members.Except(_members).Where(node => node != _self).ToList(), _members.Count == 0);
        _members = members;
        var id = view.Id.ToString() ?? "";
        List<string> names = [.. members.Select(NameOf)];
        foreach (var left in lost.GroupBy(_nodesThatLeftCleanly.Contains))
            yield return new HistoryEntry(
                at, "view",
                $"{NameListFormatter.Join([.. left.Select(NameOf)])} "
                + $"{(left.Key ? "left the cluster" : left.Count() == 1 ? "is lost" : "are lost")}",
                [.. left.Select(NameOf)])
            { Id = $"{id} {(left.Key ? "left" : "lost")}", Members = names };
        if (joined.Count > 0)
            yield return new HistoryEntry(
                at, "view",
                isFirst
                    ? $"{NameOf(_self)} joined the cluster with {NameListFormatter.Join([.. joined.Select(NameOf)])}"
                    : $"{NameListFormatter.Join([.. joined.Select(NameOf)])} {(joined.Count == 1 ? "has" : "have")} joined the cluster",
                [.. joined.Select(NameOf)])
            { Id = $"{id} come", Members = names };
        _nodesThatLeftCleanly.ExceptWith(joined);
    }

    private string NameOf(NodeId node) => _currentConfiguration.GetDisplayName(node);

    private string WithNames(string text) => ReplicatedText.ReplaceNodeIdsWithNames(text, _currentConfiguration.NameOf);
}
