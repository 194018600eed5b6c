using Membership.Failover;
using Membership.Links;

namespace Membership.Virtual;

/// <summary>The copies of one simulated database, a client that writes to every primary, and the check of invariant I63.</summary>
public sealed class ReplicatedDatabase
{
    public const string Name = "db";

    private const long TickInterval = 20_000_000;

    private readonly SimulatedCluster _world;
    private readonly SeededRandom _random;
    private readonly Dictionary<ulong, List<long>> _acknowledgedByBranch = [];
    private readonly Dictionary<ulong, (ulong Latest, ulong Durable)> _recordedOffsetsByBranch = [];
    private readonly List<List<long>> _stranded = [];   // what was acknowledged before a primary opened without its end
    private long _lastWrite;
    private ulong _lastIdentity;

    public ReplicatedDatabase(SimulatedCluster world, int copyCount, ulong seed)
    {
        (_world, _random) = (world, new SeededRandom(seed));
        Copies = [.. world.Hosts.Take(copyCount).Select(host => host.Copy = new VirtualCopy(this, world, host))];
        world.ScheduleAt(world.Now, Tick);
    }

    /// <summary>The number of writes that were acknowledged, on all branches.</summary>
    public long AcknowledgedCount { get; private set; }

    /// <summary>Counts the orders that keepers have begun or finished, so that a fault can be timed to one.</summary>
    public long StepCount { get; private set; }

    /// <summary>The nodes for which an operator has typed <c>--lose-writes</c>. A branch that begins there promises nothing old.</summary>
    public HashSet<NodeId> MayLoseWritesOn { get; } = [];

    /// <summary>A log has been damaged, so a lost write violates invariant I112.</summary>
    internal bool HasDamagedLog { get; set; }

    /// <summary>The only intact copy is off, so another may open without the writes that it has lost.</summary>
    internal bool IsIntactCopyOff { get; set; }

    internal IReadOnlyList<VirtualCopy> Copies { get; }

    /// <summary>Returns the primary role, its copies on the first nodes, and an address that runs with it.</summary>
    public static IReadOnlyList<ResourceSpec> CreateResources(int copyCount, bool isExclusive, ReplicationSpec replication)
    {
        NodeId[] nodes = [.. Enumerable.Range(1, copyCount).Select(static id => new NodeId((ushort)id))];
        var common = new ResourceSpec(Name, "postgresql", "{}") { Replication = replication };
        return
        [
            common with { Only = nodes, WithCopy = [Name], Exclusive = isExclusive, FencesOnStopFailure = isExclusive },
            .. nodes.Select(node => common with { Name = GetCopyName(node), CopyOf = Name, Only = [node] }),
            new ResourceSpec("address", "ip", "{}") { With = Name },
        ];
    }

    internal static string GetCopyName(NodeId node) => $"{Name}@n{node}";

    internal VirtualCopy GetCopy(NodeId node) => Copies.First(copy => copy.Host.Id == node);

    /// <summary>Returns true if the copy has every write that was acknowledged on any branch.</summary>
    internal bool HasAllWrites(VirtualCopy copy) => _acknowledgedByBranch.Values.All(copy.Data.Includes);

    internal long NextWrite() => ++_lastWrite;

    internal ulong NextIdentity() => ++_lastIdentity;

    internal long DrawDelay() => (long)_random.NextLogUniform(1_000_000, 400_000_000);

    internal bool IsReplicationLate() => _random.Chance(0.6);

    internal void OnStep() => StepCount++;

    /// <summary>Returns the offset in a durable record of the branch: the last but one that was recorded.</summary>
    internal int GetRecordedOffset(ulong branch) => (int)_recordedOffsetsByBranch.GetValueOrDefault(branch).Durable;

    /// <summary>A branch that an operator begins without <c>--lose-writes</c> must keep the writes that any disk still has.</summary>
    internal void OnClaim(VirtualCopy copy, ulong branch)
    {
        if (Copies.Any(each => each.IsPrimary && each.Data.Branch == branch)) return;
        var surviving = _acknowledgedByBranch.Values.Where(writes => Copies.Any(each => each.Data.Includes(writes)));
        _acknowledgedByBranch[branch] = MayLoseWritesOn.Contains(copy.Host.Id)
            ? []
            : [.. surviving.MaxBy(static writes => writes.Count) ?? []];
    }

    internal void CheckHasAllWrites(VirtualCopy primary, string action)
    {
        var acknowledged = _acknowledgedByBranch[primary.Data.Branch];
        if (primary.Data.Includes(acknowledged)) return;
        if (IsIntactCopyOff)
        {
            _stranded.Add(acknowledged);
            _acknowledgedByBranch[primary.Data.Branch] = [.. acknowledged.Take(primary.Data.CountShared(acknowledged))];
            return;
        }

        var lost = acknowledged.Except(primary.Data.Log).Count();
        throw new InvariantViolationException(
            HasDamagedLog ? "I112" : "I63", $"node {primary.Host.Id} {action} as primary without {lost} acknowledged writes");
    }

    /// <summary>Only an operator's rebuild may erase acknowledged writes that the primary lacks.</summary>
    internal void CheckRewind(VirtualCopy copy, VirtualCopy primary)
    {
        if (_acknowledgedByBranch.Values.Concat(_stranded).Any(writes => copy.Data.Includes(writes) && !primary.Data.Includes(writes)))
            throw new InvariantViolationException(
                "I115", $"node {copy.Host.Id} is rewound, although the primary lacks its acknowledged writes");
    }

    /// <summary>Records that a primary has acknowledged the first writes of its log.</summary>
    internal void OnAcknowledged(VirtualCopy primary, int count)
    {
        var (acknowledged, log) = (_acknowledgedByBranch[primary.Data.Branch], primary.Data.Log);
        if (count == 0 || (count <= acknowledged.Count && acknowledged[count - 1] == log[count - 1])) return;
        CheckHasAllWrites(primary, "acknowledges a write");
        CheckRecordIsTrue(primary, count);
        AcknowledgedCount += count - acknowledged.Count;
        acknowledged.AddRange(log.Take(count).Skip(acknowledged.Count).ToList());
    }

    /// <summary>A loss needs a failover at the wrong moment, so the state that would allow one already counts as a violation.</summary>
    private void CheckRecordIsTrue(VirtualCopy primary, int acknowledgedCount)
    {
        if (primary.Host.Node?.Resources is not { IsPrimary: true, Resources: [{ CopySet: { IsCurrent: true, Record: { } record } }, ..] }
            || record.Branch != primary.Data.Branch)
            return;
        if (_recordedOffsetsByBranch.GetValueOrDefault(record.Branch).Latest is var latest && record.LogOffset > latest)
            _recordedOffsetsByBranch[record.Branch] = (record.LogOffset, latest);
        foreach (var (node, identity) in record.InSync)
        {
            if (GetCopy(node).Data is var data && data.Identity == identity && data.Log.Count < acknowledgedCount)
                throw new InvariantViolationException(
                    "I63", $"node {primary.Host.Id} acknowledges a write that node {node} lacks, although the record names it");
        }
    }

    private void Tick()
    {
        foreach (var copy in Copies) copy.Tick();
        _world.ScheduleAt(_world.Now + TickInterval, Tick);
    }
}
