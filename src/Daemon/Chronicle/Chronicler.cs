using System.Globalization;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Dlm;
using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Chronicle;

/// <summary>Turns ring events, resource states and configuration changes into history entries, keeping only those useful for later diagnosis. Not thread-safe.</summary>
internal sealed class Chronicler
{
    /// <summary>The number of recorded fencing operations to remember. At this limit, operations that the cluster no longer tracks are dropped.</summary>
    private const int ShotsMax = 1024;

    /// <summary>How long a link state must be stable before it is recorded. A link that goes down because its node failed gets no entry of its own.</summary>
    private static readonly TimeSpan LinkSettles = TimeSpan.FromSeconds(3);

    private readonly HashSet<NodeId> _saidGoodbye = [];
    private readonly Dictionary<(NodeId Node, LinkId Link), (LinkState State, DateTimeOffset At)> _links = [];
    private readonly Dictionary<(NodeId Node, LinkId Link), LinkState> _linksTold = [];
    private readonly NodeId _self;
    private readonly CurrentConfiguration _current;
    private readonly ServiceStory _services;
    private readonly HashSet<(NodeId Machine, ulong Era, ulong Step)> _shots = [];
    private List<NodeId> _members = [];
    private bool? _isQuorate;
    private bool _knowsMachines;
    private ClusterConfiguration? _inForce;

    /// <param name="self">The id of the local node.</param>
    /// <param name="current">The active configuration, used for node names and the failure detection timeout.</param>
    /// <param name="told">The entries that earlier daemon runs recorded, oldest first.</param>
    public Chronicler(NodeId self, CurrentConfiguration current, IEnumerable<Happening> told)
    {
        (_self, _current) = (self, current);
        _services = new ServiceStory(current, WithNames, node => _members.Contains(node) ? null : _saidGoodbye.Contains(node) ? ServiceStory.Gone.Left : ServiceStory.Gone.Lost, told.Where(static each => each is { Kind: "resource", About.Count: > 0 }).GroupBy(static each => each.About[0]).ToDictionary(static each => each.Key, static each => each.Last().Id));
    }

    /// <summary>Returns the history entries for a ring event.</summary>
    public IEnumerable<Happening> Take(RingEvent happened, DateTimeOffset at)
    {
        switch (happened)
        {
            case RingEvent.View { Value.Transitional: false } view: return Take(view.Value, at);
            case RingEvent.Quorum quorum when quorum.State.IsQuorate != _isQuorate && !quorum.State.IsSynchronizing:
                var isFirst = _isQuorate is null && !quorum.State.IsQuorate;   // a node that has just started has no quorum yet, which is not worth an entry
                _isQuorate = quorum.State.IsQuorate;
                return isFirst ? [] : [new Happening(at, quorum.State.IsQuorate ? "quorum" : "no-quorum", quorum.State.IsQuorate ? $"{NameOf(_self)} has quorum" : $"{NameOf(_self)} has no quorum and cannot run resources", [NameOf(_self)]) { Reason = WithNames(quorum.State.Reason) }];
            case RingEvent.OfNode { Fact: NodeFact.Peer { Reason: PeerReason.Left } left }:
                _saidGoodbye.Add(left.Node);
                return [];
            case RingEvent.OfNode { Fact: NodeFact.Link { State: not LinkState.OneWay } link }:
                _links[(link.Node, link.LinkId)] = (link.State, at);
                return [];
            case RingEvent.OfNode { Fact: NodeFact.LocksFreed { Locks: var freed, Place: var place } }:
                return [Freed(freed, string.Create(CultureInfo.InvariantCulture, $"{place.Era}.{place.Step} locks of {freed.Node}"), at)];
            default: return [];
        }
    }

    /// <summary>Returns entries for link state changes that have been stable for long enough. Called periodically.</summary>
    public IEnumerable<Happening> Settle(DateTimeOffset now)
    {
        foreach (var (link, (state, at)) in _links.Where(link => now - link.Value.At > LinkSettles).ToList())
        {
            _links.Remove(link);
            if (!_members.Contains(link.Node) || _linksTold.GetValueOrDefault(link, LinkState.Up) == state) continue;
            _linksTold[link] = state;
            yield return new Happening(at, "link", $"link {link.Link} between {NameOf(_self)} and {NameOf(link.Node)} is {(state == LinkState.Up ? "up again" : "down")}", [NameOf(_self), NameOf(link.Node)]);
        }
    }

    /// <summary>Returns the history entries for a new resource state: resource changes and fencing operations.</summary>
    public IEnumerable<Happening> Take(FailoverState state, DateTimeOffset at)
    {
        if (!state.IsPrimary) yield break;
        foreach (var happening in _services.Take(state, at)) yield return happening;
        foreach (var machine in state.Machines)
        {
            foreach (var shot in machine.Shots.Where(shot => _shots.Add((machine.Node, shot.Era, shot.Step)) && _knowsMachines))
                yield return new Happening(at, "machine", $"{NameOf(machine.Node)} was fenced{(state.ConfirmedDown.Contains(machine.Node) ? "" : ", but the power-off is not confirmed")}", [NameOf(machine.Node)]) { Reason = WithNames(machine.Outcome), Id = string.Create(CultureInfo.InvariantCulture, $"{shot.Era}.{shot.Step} off") };
        }

        _knowsMachines = true;
        if (_shots.Count < ShotsMax) yield break;
        _shots.IntersectWith(state.Machines.SelectMany(static machine => machine.Shots.Select(shot => (machine.Node, shot.Era, shot.Step))));
    }

    /// <summary>Returns an entry if the active configuration has changed. Changes to the resources section are recorded separately.</summary>
    public IEnumerable<Happening> Take(ClusterConfiguration inForce, DateTimeOffset at)
    {
        var before = _inForce;
        _inForce = inForce;
        if (before is not null && FileStory.Of(ConfigurationDifferences.Between(before, inForce), at, $"files {inForce.Digest:x16}") is { } files) yield return files;
    }

    private Happening Freed(FreedLocks freed, string id, DateTimeOffset at)
    {
        var (node, others) = (NameOf(freed.Node), freed.Count - freed.Names.Count);
        var names = string.Join(", ", freed.Names.Select(static name => Printable.Text(name)));
        var which = others == 0 ? names : freed.Names.Count == 0 ? $"{others} locks" : $"{names} and {others} more";
        return new Happening(at, "lock", $"locks held by clients on {node} were released: {which}", [node, .. freed.Names]) { Reason = $"{node} is lost, and its clients no longer use these locks", Id = id };
    }

    private IEnumerable<Happening> Take(View view, DateTimeOffset at)
    {
        List<NodeId> members = [.. view.Members.Select(static member => member.Node)];
        var (lost, come, isFirst) = (_members.Except(members).ToList(), members.Except(_members).Where(node => node != _self).ToList(), _members.Count == 0);
        _members = members;
        var id = view.Id.ToString() ?? "";
        List<string> names = [.. members.Select(NameOf)];
        foreach (var left in lost.GroupBy(_saidGoodbye.Contains))
            yield return new Happening(at, "view", $"{Names.Of([.. left.Select(NameOf)])} {(left.Key ? "left the cluster" : left.Count() == 1 ? "is lost" : "are lost")}", [.. left.Select(NameOf)]) { Id = $"{id} {(left.Key ? "left" : "lost")}", Members = names };
        if (come.Count > 0)
            yield return new Happening(at, "view", isFirst ? $"{NameOf(_self)} joined the cluster with {Names.Of([.. come.Select(NameOf)])}" : $"{Names.Of([.. come.Select(NameOf)])} {(come.Count == 1 ? "has" : "have")} joined the cluster", [.. come.Select(NameOf)]) { Id = $"{id} come", Members = names };
        _saidGoodbye.ExceptWith(come);
    }

    private string NameOf(NodeId node) => _current.NameOrNumberOf(node);

    private string WithNames(string text) => QuorumSentence.WithNames(text, _current.NameOf);
}
