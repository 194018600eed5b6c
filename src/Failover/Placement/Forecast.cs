using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Table;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Failover;

/// <summary>A service that a failure would take down. A clone is down only if no copy is left.</summary>
/// <param name="Name">The resource name.</param>
/// <param name="NeedsOperator">
/// True if it could run elsewhere but would wait for a node to return or to be confirmed down. False if no other node can run it.
/// </param>
public readonly record struct LostService(string Name, bool NeedsOperator)
{
    /// <summary>The resource would fail over only if fence devices work that have not been tested yet.</summary>
    public bool NeedsUntestedFencing { get; init; }

    /// <summary>The resource's group has failed on the remaining nodes. The cluster would retry it there, which may succeed.</summary>
    public bool NeedsRetry { get; init; }
}

/// <summary>A snapshot of the resource table for predictions. It is created on the ring thread and may be queried on any thread.</summary>
public sealed class Forecast
{
    private readonly ResourceTable _table;

    internal Forecast(ResourceTable table, IReadOnlyList<FencingForecast>? fenced = null)
    {
        (_table, Fenced) = (table.Copy(), fenced ?? []);
        Owners = [.. table.State.Catalog.Entries.Select(static entry => entry.Holder).OfType<NodeId>().Distinct().Order()];
    }

    /// <summary>The nodes that have resources. The failure of any other node takes no service down.</summary>
    public IReadOnlyList<NodeId> Owners { get; }

    /// <summary>For a forecast returned by <see cref="After"/>, the fencing that leads to it; otherwise empty.</summary>
    public IReadOnlyList<FencingForecast> Fenced { get; }

    private RankRule RankRule => new(_table.State);

    /// <summary>Creates the forecast for a cluster without resources. Assumes that each keeper answers once it is needed.</summary>
    /// <param name="members">At least one node.</param>
    /// <param name="standby">The nodes in standby.</param>
    /// <param name="quorum">The quorum state of the view, which must be quorate.</param>
    public static Forecast CreateEmpty(IEnumerable<NodeId> members, IEnumerable<NodeId> standby, QuorumState quorum)
    {
        var table = new ResourceTable { Quorum = quorum };
        foreach (var node in standby) table.State.Standby.Add(node);
        var report = new MemberReport(KeeperState.Answering, false, table.State.Digest, []);
        table.AddConfiguration(report.Digest, []);
        table.BeginView(
            new LogPosition(1, 0), [.. members.Order().Select(node => new ReportingMember(node, 1, report))], earlierLeasesExpired: false);
        return new Forecast(table);
    }

    /// <summary>Returns the services that run now and would not run once the cluster had come to rest without these nodes.</summary>
    /// <param name="nodes">Some of the members, but not all.</param>
    /// <param name="quorum">The quorum state of the view without them, which must be quorate.</param>
    public IReadOnlyList<LostService> Without(IReadOnlyCollection<NodeId> nodes, QuorumState quorum)
    {
        // During a view change, the table may not know the other members yet.
        if (_table.Members.All(nodes.Contains)) return [];
        var (table, simulation) = Simulate(quorum);
        var served = table.State.Catalog.Entries.Where(entry => IsServed(entry) && AcceptsWrites(_table, entry))
            .Select(static entry => entry.Name)
            .ToHashSet();
        var fenced = simulation.Regroup([.. table.Members.Except(nodes)]);
        var untested = fenced.Where(static fencing => fencing.IsUntested).SelectMany(static fencing => fencing.Resources).ToHashSet();
        var servedClones =
            table.State.Catalog.Entries.Where(IsServed).Select(static entry => entry.Spec.CopyOf).OfType<string>().ToHashSet();
        var lost =
            from entry in table.State.Catalog.Entries
            let isServed = IsServed(entry) && AcceptsWrites(table, entry) && !AwaitsFaultyDisk(table, entry, quorum)
            where served.Contains(entry.Name) && (!isServed || untested.Contains(entry.Name))
            where entry.Spec.IsPrimaryRole || (entry.Spec.Replication is null && !servedClones.Contains(entry.Spec.ConfiguredName))
            select new LostService(entry.Spec.ConfiguredName, NeedsOperator(entry))
            {
                NeedsUntestedFencing = isServed,
                NeedsRetry = !isServed && entry.Instance.FindHead().CollectGroup().Exists(each => table.State.Catalog[each].Wish.HasFailed),
            };
        return [.. lost.DistinctBy(static service => service.Name)];
    }

    /// <summary>Returns the state at which the cluster would come to rest after some events, and a forecast from that state.</summary>
    /// <param name="members">
    /// At least one node. A node that is not a member now joins with no resources and the active configuration.
    /// </param>
    /// <param name="quorum">The quorum state of that view, which must be quorate.</param>
    /// <param name="commands">Operator commands, in order.</param>
    /// <param name="file">The resources in all configuration files from then on; null if they do not change.</param>
    /// <param name="withoutCarrier">For each member, the addresses whose interface loses its carrier there.</param>
    public (FailoverState State, Forecast Next) After(
        IReadOnlyCollection<NodeId> members,
        QuorumState quorum,
        IReadOnlyList<Operation> commands,
        IReadOnlyList<ResourceSpec>? file = null,
        ILookup<NodeId, string>? withoutCarrier = null)
    {
        var (table, simulation) = Simulate(quorum);
        List<FencingForecast> fenced = [];
        if (members.Order().SequenceEqual(table.Members)) simulation.ExpireLeases();
        else fenced = simulation.Regroup(members);
        if (file is not null) simulation.Configure(file);
        foreach (var addresses in withoutCarrier ?? Enumerable.Empty<IGrouping<NodeId, string>>())
            simulation.LoseCarrier(addresses.Key, [.. addresses]);
        foreach (var command in commands) simulation.Apply(command);
        return (table.Describe(isLive: true) with { Position = _table.Position }, new Forecast(table, fenced));
    }

    /// <summary>Returns the state at which the cluster would come to rest if nothing else happened.</summary>
    /// <param name="quorum">The quorum state of the current view, which must be quorate.</param>
    public FailoverState AtRest(QuorumState quorum)
    {
        var (table, simulation) = Simulate(quorum);
        simulation.ExpireLeases();
        table.Advance();
        simulation.ComeToRest();
        return table.Describe(isLive: true);
    }

    /// <summary>Returns the rank that a member would have if these addresses lost their carrier there.</summary>
    public NodeRank GetRank(NodeId node, IEnumerable<string> withoutCarrier) => RankRule.GetRank(node, withoutCarrier);

    /// <summary>Returns the node of a pair that would fence the other after a partition, or null if neither would.</summary>
    public NodeId? FindFirstToFence(NodeId one, NodeId other, ILookup<NodeId, string> withoutCarrier)
    {
        if (!_table.State.Catalog.Entries.Any(static entry => entry.Activity.Traits.IsExclusive && IsServed(entry))) return null;
        var contenders =
            from node in new[] { one, other }
            let peer = node == one ? other : one
            where _table.Fencing.GetExecutors(peer).Any(executor => executor.Member == node && executor.Capability.DevicesRespond)
            where FencingPolicy.HasAttemptsLeft(_table.Fencing.Records.Find(peer))
            orderby _table.Fencing.GetTurnOfPair(node, peer, RankRule.GetRanks(node, peer), GetRank(node, withoutCarrier[node]))
            select (NodeId?)node;
        return contenders.FirstOrDefault();
    }

    private (ResourceTable Table, TableSimulation Simulation) Simulate(QuorumState quorum)
    {
        var table = _table.Copy();
        (table.Quorum, table.State.IsReadinessCertain) = (quorum, true);
        var simulation = new TableSimulation(table, quorum);
        simulation.AnswerProbes();
        return (table, simulation);
    }

    /// <summary>Returns true if the new grant of an exclusive instance could not be stored on enough working disks.</summary>
    private static bool AwaitsFaultyDisk(ResourceTable table, InstanceEntry entry, QuorumState quorum)
    {
        if (entry is not { Spec.Exclusive: true, Activity.ActiveGrant: { GrantedAt: { } position } grant }) return false;
        var disks = new DiskAcknowledgements();
        foreach (var (node, member) in table.State.Members)
        {
            if (!member.HasFaultyDisk) disks.OnStored(node, position);
        }

        return disks.GetAwaitedDisks(table.State.Nodes, quorum, grant.Node, position).Count > 0;
    }

    private static bool IsServed(InstanceEntry entry) =>
        entry is { Activity: { ActiveGrant.IsStopping: false, IsRemoved: false }, Record.IsStopped: false };

    private static bool AcceptsWrites(ResourceTable table, InstanceEntry entry) =>
        !entry.Spec.IsPrimaryRole || table.FindCopySet(entry.Name) is not { AreWritesBlocked: true };

    private static bool NeedsOperator(InstanceEntry entry) =>
        entry.Activity.IsHeld || (entry.Activity.Traits.IsExclusive && entry.Activity.Doubts.Count > 0);
}
