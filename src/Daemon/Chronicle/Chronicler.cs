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

/// <summary>Makes sentences of what the ring, the resources and operators report, where something has happened that somebody may ask about later. One caller at a time.</summary>
internal sealed class Chronicler
{
    /// <summary>Fencing operations remembered as recorded; beyond this, those that the cluster has forgotten are dropped.</summary>
    private const int ShotsMax = 1024;

    /// <summary>A link that is down with its whole node is no story of its own.</summary>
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

    /// <param name="self">This node.</param>
    /// <param name="current">Knows the names, and how long a silent node is waited for.</param>
    /// <param name="told">What earlier daemons told, the oldest first.</param>
    public Chronicler(NodeId self, CurrentConfiguration current, IEnumerable<Happening> told)
    {
        (_self, _current) = (self, current);
        _services = new ServiceStory(current, WithNames, node => _members.Contains(node) ? null : _saidGoodbye.Contains(node) ? ServiceStory.Gone.Left : ServiceStory.Gone.Lost, told.Where(static each => each is { Kind: "resource", About.Count: > 0 }).GroupBy(static each => each.About[0]).ToDictionary(static each => each.Key, static each => each.Last().Id));
    }

    /// <summary>The ring reports something.</summary>
    public IEnumerable<Happening> Take(RingEvent happened, DateTimeOffset at)
    {
        switch (happened)
        {
            case RingEvent.View { Value.Transitional: false } view: return Take(view.Value, at);
            case RingEvent.Quorum quorum when quorum.State.IsQuorate != _isQuorate && !quorum.State.IsSynchronizing:
                var isFirst = _isQuorate is null && !quorum.State.IsQuorate;   // a node that has just started has none yet
                _isQuorate = quorum.State.IsQuorate;
                return isFirst ? [] : [new Happening(at, quorum.State.IsQuorate ? "quorum" : "no-quorum", quorum.State.IsQuorate ? $"{NameOf(_self)} has quorum" : $"{NameOf(_self)} has no quorum: nothing may run there", [NameOf(_self)]) { Reason = WithNames(quorum.State.Reason) }];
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

    /// <summary>Time passes: links that stay as they are.</summary>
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

    /// <summary>The resources are like this now.</summary>
    public IEnumerable<Happening> Take(FailoverState state, DateTimeOffset at)
    {
        if (!state.IsPrimary) yield break;
        foreach (var happening in _services.Take(state, at)) yield return happening;
        foreach (var machine in state.Machines)
        {
            foreach (var shot in machine.Shots.Where(shot => _shots.Add((machine.Node, shot.Era, shot.Step)) && _knowsMachines))
                yield return new Happening(at, "machine", $"the machine of {NameOf(machine.Node)} was switched off{(state.ConfirmedDown.Contains(machine.Node) ? "" : ", or should have been")}", [NameOf(machine.Node)]) { Reason = WithNames(machine.Outcome), Id = string.Create(CultureInfo.InvariantCulture, $"{shot.Era}.{shot.Step} off") };
        }

        _knowsMachines = true;
        if (_shots.Count < ShotsMax) yield break;
        _shots.IntersectWith(state.Machines.SelectMany(static machine => machine.Shots.Select(shot => (machine.Node, shot.Era, shot.Step))));
    }

    /// <summary>The cluster goes by this configuration now; resources are told by themselves.</summary>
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
        return new Happening(at, "lock", $"others may have what programs on {node} had locked: {which}", [node, .. freed.Names]) { Reason = $"{node} is lost, and none of its programs acts on that any more", Id = id };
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
            yield return new Happening(at, "view", isFirst ? $"{NameOf(_self)} is in the cluster with {Names.Of([.. come.Select(NameOf)])}" : $"{Names.Of([.. come.Select(NameOf)])} {(come.Count == 1 ? "is" : "are")} in the cluster", [.. come.Select(NameOf)]) { Id = $"{id} come", Members = names };
        _saidGoodbye.ExceptWith(come);
    }

    private string NameOf(NodeId node) => _current.NameOrNumberOf(node);

    private string WithNames(string text) => QuorumSentence.WithNames(text, _current.NameOf);
}
