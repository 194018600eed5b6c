using Membership.Failover.Legacy;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests.Earlier;

/// <summary>
/// A frozen copy of an earlier release's resource table: the resource state that all members of the primary view share, and the starts and
/// stops that follow from placement.
/// </summary>
/// <remarks>
/// Invariant FAILOVER-1: a resource has at most one owner. It gets a new owner only after the old one has released it in this view, or once
/// all leases outside the view have expired.
/// </remarks>
internal sealed class ResourceTable
{
    private readonly List<ResourceEntry> _entries = [];
    private readonly SortedSet<NodeId> _standby = [];
    private readonly SortedSet<NodeId> _confirmedDown = [];
    private readonly Dictionary<string, List<ResourceEntry>> _apart = [];
    // The resources sections of this node's file, by digest.
    private readonly Dictionary<ulong, IReadOnlyList<ResourceSpec>> _sections = [];
    private Dictionary<NodeId, IReadOnlyList<string>> _failedProbes = [];   // the probe failures that placement currently uses
    private ulong _starts;
    private LogPosition _place;

    public IReadOnlyList<ResourceEntry> Entries => _entries;

    public IReadOnlySet<NodeId> Standby => _standby;

    /// <summary>The absent nodes that an operator has confirmed to be running no resources.</summary>
    public IReadOnlySet<NodeId> ConfirmedDown => _confirmedDown;

    /// <summary>The members of the primary view; empty while there is none.</summary>
    public SortedDictionary<NodeId, MemberFacts> Members { get; } = [];

    /// <summary>The number of probe result changes that members have reported in this view.</summary>
    public uint ProbeNews { get; private set; }

    /// <summary>True if members have reported probe results that placement does not use yet.</summary>
    public bool HasProbeNews { get; private set; }

    /// <summary>True once all earlier leases have expired, so that no node outside the view holds a resource.</summary>
    public bool IsClear { get; private set; }

    /// <summary>True if any node outside the view that still holds a resource is quorate on its own.</summary>
    private bool IsParted { get; set; }

    /// <summary>Returns true if another partition may be running the resource too.</summary>
    public bool MayRunOutside(ResourceEntry entry) => entry.Spec.ServesBothPartitions && IsParted && !IsClear;

    /// <summary>The digest of the active resources section, or 0 if there is none yet.</summary>
    public ulong Digest { get; private set; }

    /// <summary>The most recent placement of each resource.</summary>
    public IReadOnlyDictionary<string, Placement> Placements { get; private set; } = new Dictionary<string, Placement>();

    public bool IsUnused => _entries.Count == 0 && _standby.Count == 0;

    public ResourceEntry? Find(string name) => _entries.Find(entry => entry.Spec.Name == name);

    /// <summary>Returns the resources that must not share a node with this one, whichever of the two declares the constraint.</summary>
    public IReadOnlyList<ResourceEntry> ApartFrom(ResourceEntry entry) => _apart.TryGetValue(entry.Spec.Name, out var others) ? others : [];

    /// <summary>Returns how many of a resource's probes fail on a node, according to the results that placement uses.</summary>
    public int FailedProbes(ResourceEntry entry, NodeId node) =>
        _failedProbes.TryGetValue(node, out var failed) ? entry.Spec.Probes.Count(failed.Contains) : 0;

    /// <summary>
    /// Registers a resources section that this node's file has or had. The section takes effect when all members report the same digest.
    /// </summary>
    public void Know(ulong digest, IReadOnlyList<ResourceSpec> section) => _sections[digest] = section;

    /// <summary>Starts a primary view.</summary>
    /// <param name="place">The log position at which the view starts.</param>
    /// <param name="members">The reported state of each member.</param>
    /// <param name="held">The resources that the members' keepers hold.</param>
    /// <param name="isClear">True if all leases outside the view have expired.</param>
    public void BeginView(LogPosition place, SortedDictionary<NodeId, MemberFacts> members, IReadOnlyList<HeldResource> held, bool isClear)
    {
        (_place, _starts, IsClear, IsParted) = (place, 0, isClear, false);
        Members.Clear();
        foreach (var (node, facts) in members) Members.Add(node, facts);
        _confirmedDown.ExceptWith(Members.Keys);
        ProbeNews = 0;
        WeighProbes();
        TakeSection();
        foreach (var entry in _entries) Correct(entry, held);
        Advance();
    }

    /// <summary>Records that all leases outside the view have expired.</summary>
    public void Cleared()
    {
        IsClear = true;
        Advance();
    }

    /// <summary>Records that any node outside the view that still holds a resource is quorate on its own.</summary>
    public void Parted()
    {
        IsParted = true;
        Advance();
    }

    /// <summary>Applies <paramref name="operation"/> to the table, and then the starts and stops that follow from it.</summary>
    public void Apply(NodeId sender, Operation operation)
    {
        switch (operation)
        {
            case Operation.Runs runs
                when Find(runs.Name) is { Phase: LegacyPhase.Starting } entry && entry.Owner == sender && entry.Hold == runs.StartNumber:
                entry.Runs();
                break;
            case Operation.Ended ended when Find(ended.Name) is { } entry && entry.Owner == sender && entry.Hold == ended.StartNumber:
                End(sender, entry, ended);
                break;
            case Operation.KeeperChanged keeper when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { Keeper = keeper.IsThere ? KeeperState.Answering : KeeperState.None };
                if (keeper.IsThere) RunsNothing(sender);
                break;
            case Operation.Leaving when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { IsLeaving = true };
                break;
            case Operation.ConfigurationRead section when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { Digest = section.Digest };
                TakeSection();
                break;
            case Operation.ConnectivityReport probed when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { FailedProbes = probed.Failed };
                (ProbeNews, HasProbeNews) = (ProbeNews + 1, true);
                break;
            case Operation.ApplyConnectivity weigh when weigh.ReportCount == ProbeNews: WeighProbes(); break;
            case Operation.FailbackDue due when Find(due.Name) is { } entry && entry.Hold == due.StartNumber:
                entry.IsFailbackDue = true;
                break;
            case Operation.ResetFailures forgive when Find(forgive.Name) is { } entry && entry.Hold == forgive.StartNumber:
                entry.Failures.Clear();
                break;
            case Operation.ResourceCommand act when Find(act.Name) is { } entry: Act(entry, act); break;
            case Operation.Standby standby when standby.IsOn: _standby.Add(standby.Node); break;
            case Operation.Standby standby: _standby.Remove(standby.Node); break;
            case Operation.ConfirmDown down when !Members.ContainsKey(down.Node):
                _confirmedDown.Add(down.Node);
                RunsNothing(down.Node);
                break;
            default: break;   // the operation is stale: its subject has changed since it was submitted
        }

        Advance();
    }

    public void Write(StateWriter writer) => Write(writer, _entries, entry => entry.Write(writer));

    /// <summary>Replaces the table with serialized state. If the data is malformed, the table stays unchanged.</summary>
    public void Read(ref StateReader reader) => Read(ref reader, ResourceEntry.Read);

    /// <summary>
    /// Writes the state that must survive a restart of all nodes: operator commands, the active resources section and the owners of
    /// exclusive resources.
    /// </summary>
    public void WriteDurable(StateWriter writer) =>
        Write(writer, [.. _entries.Where(entry => !entry.IsRemoved)], entry => entry.WriteDurable(writer));

    /// <summary>Reads the state written by <see cref="WriteDurable"/>, in the same way as <see cref="Read(ref StateReader)"/>.</summary>
    public void ReadDurable(ref StateReader reader) => Read(ref reader, ResourceEntry.ReadDurable);

    private delegate ResourceEntry ReadEntry(ref StateReader reader);

    private void Write(StateWriter writer, List<ResourceEntry> entries, Action<ResourceEntry> write)
    {
        writer.WriteUInt64(Digest);
        writer.WriteNodeIds(_standby);
        writer.WriteNodeIds(_confirmedDown);
        writer.WriteUInt16((ushort)entries.Count);
        entries.ForEach(write);
    }

    private void Read(ref StateReader reader, ReadEntry read)
    {
        var (digest, standby, confirmedDown) = (reader.ReadUInt64(), reader.ReadNodeIds(), reader.ReadNodeIds());
        List<ResourceEntry> entries = [];
        for (var left = reader.ReadCount(1); left > 0 && !reader.HasFailed; left--) entries.Add(read(ref reader));
        if (reader.HasFailed) return;
        Digest = digest;
        _standby.Clear();
        _standby.UnionWith(standby);
        _confirmedDown.Clear();
        _confirmedDown.UnionWith(confirmedDown);
        _entries.Clear();
        _entries.AddRange(entries);
        NoteApart();
    }

    private void WeighProbes() =>
        (_failedProbes, HasProbeNews) =
            (Members.ToDictionary(static member => member.Key, static member => member.Value.FailedProbes), false);

    /// <summary>Records that a node runs nothing, so that the resources lost with it no longer wait for it.</summary>
    private void RunsNothing(NodeId lost)
    {
        foreach (var entry in _entries)
        {
            if (entry.LostWith == lost) entry.LostWith = null;
        }
    }

    /// <summary>
    /// Activates the resources section if all members have the same one in their files. Until then, the active section stays in use.
    /// </summary>
    private void TakeSection()
    {
        var digest = Members.Values.First().Digest;
        if (digest == Digest || Members.Values.Any(member => member.Digest != digest)) return;
        Digest = digest;
        List<ResourceEntry> next = [];
        foreach (var spec in _sections[digest])   // the section is known, because this node reported the digest too
        {
            var entry = Find(spec.Name) ?? new ResourceEntry(spec);
            (entry.Spec, entry.IsRemoved) = (spec, false);
            next.Add(entry);
        }

        foreach (var entry in _entries)
        {
            if (next.Contains(entry)) continue;
            entry.IsRemoved = true;
            next.Add(entry);
        }

        _entries.Clear();
        _entries.AddRange(next);
        NoteApart();
    }

    /// <summary>
    /// Returns true if the node's keeper responds. Such a keeper has stopped every resource that its lease no longer covers.
    /// </summary>
    private bool IsAnswering(NodeId node) => Members.TryGetValue(node, out var facts) && facts.Keeper == KeeperState.Answering;

    private void NoteApart()
    {
        _apart.Clear();
        foreach (var entry in _entries)
        {
            foreach (var name in entry.Spec.ApartFrom)
            {
                if (Find(name) is not { } other) continue;
                Add(entry, other);
                Add(other, entry);
            }
        }

        void Add(ResourceEntry entry, ResourceEntry other)
        {
            if (!_apart.TryGetValue(entry.Spec.Name, out var others)) _apart[entry.Spec.Name] = others = [];
            if (!others.Contains(other)) others.Add(other);
        }
    }

    /// <summary>
    /// Reconciles one resource with the current members and their keepers' reports. A resource that was once released counts as not held.
    /// </summary>
    private void Correct(ResourceEntry entry, IReadOnlyList<HeldResource> held)
    {
        entry.IsFree = false;
        if (entry.MovedTo is { } moved && !Members.ContainsKey(moved)) entry.MovedTo = null;
        foreach (var (node, failure) in entry.Failures.ToArray())
        {
            if (Members.TryGetValue(node, out var facts) && facts.Incarnation != failure.Incarnation) entry.Failures.Remove(node);
        }

        if (entry.Owner is { } owner && !Members.ContainsKey(owner))
        {
            if (entry.Spec.Exclusive) entry.LostWith = owner;
            entry.LetGo();
        }

        if (entry.LostWith is { } lost && IsAnswering(lost)) entry.LostWith = null;
        var here = held.Where(resource => resource.Name == entry.Spec.Name).ToList();
        if (here.Count == 0)
        {
            if (entry.Owner is not null) entry.LetGo();
            return;
        }

        // If two keepers report the resource, the one with the later start owns it. The other's lease has expired, and its keeper is about
        // to report that.
        var last = here.Find(resource => resource.Node == entry.Owner && resource.StartNumber == entry.Hold)
            ?? here.MaxBy(resource => resource.StartNumber)!;
        if (entry.Spec.ServesBothPartitions && Dearest(entry, held) is { } dearest)
            last = here.Find(resource => resource.Node == dearest) ?? last;
        entry.Found(last.Node, last.StartNumber, last.Runs);
    }

    /// <summary>
    /// Chooses the owner after both partitions ran a resource: the node that the root of its colocation group prefers, or else the node
    /// that started the root first. The whole group gets the same node.
    /// </summary>
    private NodeId? Dearest(ResourceEntry entry, IReadOnlyList<HeldResource> held)
    {
        var first = entry.Spec;
        while (first.With is { } name && Find(name) is { } with) first = with.Spec;
        return held.Where(resource => resource.Name == first.Name)
            .OrderBy(resource => resource.Runs ? 0 : 1)
            .ThenBy(resource => first.Prefer.TakeWhile(node => node != resource.Node).Count())
            .ThenBy(resource => resource.StartNumber)
            .FirstOrDefault()?.Node;
    }

    private void End(NodeId sender, ResourceEntry entry, Operation.Ended ended)
    {
        entry.LetGo();
        entry.IsFree = !ended.LeaseEnded;
        if (!ended.HasFailed || ended.LeaseEnded || !Members.TryGetValue(sender, out var facts)) return;
        var count = entry.Failures.TryGetValue(sender, out var before) ? before.Count : 0;
        entry.Failures[sender] = new ResourceFailure(facts.Incarnation, count + 1, ended.Reason);
    }

    private static void Act(ResourceEntry entry, Operation.ResourceCommand act)
    {
        switch (act.Action)
        {
            case ResourceAction.Move:
                entry.MovedTo = act.Node == default ? null : act.Node;
                entry.Failures.Remove(act.Node);
                break;
            case ResourceAction.Start: entry.IsStopped = false; break;
            case ResourceAction.Stop: entry.IsStopped = true; break;
            case ResourceAction.Hold: entry.IsHeld = true; break;
            case ResourceAction.Release: entry.IsHeld = false; break;
            case ResourceAction.Clear when act.Node == default: entry.Failures.Clear(); break;
            case ResourceAction.Clear: entry.Failures.Remove(act.Node); break;
            default: break;   // an action from a newer version
        }
    }

    /// <summary>
    /// Performs every start and stop that is possible now. One step can enable another; the pass terminates because each resource starts or
    /// stops at most once.
    /// </summary>
    private void Advance()
    {
        if (_entries.RemoveAll(entry => entry is { IsRemoved: true, Phase: LegacyPhase.Idle }) > 0) NoteApart();
        Placements = PlacementRule.Decide(this);
        foreach (var entry in _entries)
        {
            if (entry.IsHeld) continue;
            if (entry.Phase is LegacyPhase.Starting or LegacyPhase.Running && MustStop(entry) && !HasFollowers(entry)) entry.Stop();
            else if (entry.Phase is LegacyPhase.Idle && Placements[entry.Spec.Name].Target is { } target && Waits(entry, target) is null)
                entry.Start(target, _place.Era << 32 | ++_starts, Placements[entry.Spec.Name].Reason);
        }
    }

    /// <summary>
    /// Returns true if the resource is on the wrong node, was started with outdated settings, or is colocated with a resource that is
    /// leaving the node.
    /// </summary>
    private bool MustStop(ResourceEntry entry) =>
        Placements[entry.Spec.Name].Target != entry.Owner
        || entry.StartedAs != entry.StartText
        || (entry.Spec.With is { } name && Find(name) is { } with && !with.IsHeld
            && (with.Owner != entry.Owner || with.Phase == LegacyPhase.Stopping || MustStop(with)));

    /// <summary>Returns true if a resource colocated with this one must stop first.</summary>
    private bool HasFollowers(ResourceEntry entry) =>
        _entries.Exists(other => other.Spec.With == entry.Spec.Name && other.Phase != LegacyPhase.Idle && !other.IsHeld);

    /// <summary>Returns the reason why a resource cannot start on its target node yet, or null if it can start.</summary>
    public string? Waits(ResourceEntry entry, NodeId target)
    {
        if (entry.LostWith is { } lost)
            return $"it was on node {lost}, which is gone and must not run it at the same time; it starts when that node is back, "
                + $"or when an operator confirms that it is down";
        if (!IsClear && !entry.IsFree && !MayRunOutside(entry)) return "a node that is gone may still hold it for a moment";
        if (entry.Hold == 0
            && Members.FirstOrDefault(member => member.Value.Keeper == KeeperState.Starting) is { Value: not null } starting)
            return $"the keeper of node {starting.Key} is starting: where it runs first is decided when all answer";
        if (entry.Spec.With is { } name && Find(name) is { } with && (with.Phase != LegacyPhase.Running || with.Owner != target))
            return $"it starts after {name}, which does not run on node {target} yet";
        if (entry.Spec.After.FirstOrDefault(other => Find(other) is { Phase: not LegacyPhase.Running }) is { } first)
            return $"it starts after {first}, which does not run yet";
        return ApartFrom(entry).FirstOrDefault(other => other.Owner == target) is { } apart
            ? $"it has to be apart from {apart.Spec.Name}, which has not left node {target} yet"
            : null;
    }
}
