using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Virtual.Witness;

/// <summary>
/// A history of a replicated database: its first promotion, faults, and the recovery (I64). The simulator draws the choices from a seed,
/// and the schedule explorer makes them itself.
/// </summary>
/// <param name="choose">Returns a number from 0 up to, but excluding, its argument.</param>
/// <param name="advance">Lets at most some nanoseconds pass, until a condition holds.</param>
/// <param name="act">Runs an action on the cluster.</param>
public sealed class CopyScenario(SimulatedCluster world, Func<int, int> choose, Action<long, Func<bool>> advance, Action<Action> act)
{
    private const long Millisecond = 1_000_000;
    private const long Second = 1000 * Millisecond;

    /// <summary>Covers a witness decision, a repeated fencing attempt and the longest pause between retries of a failed resource.</summary>
    private const long RecoveryTimeout = 150 * Second;

    private static readonly long[] Pauses = [0, 3 * Millisecond, 30 * Millisecond, 400 * Millisecond, 2 * Second, 5 * Second, 12 * Second];

    /// <summary>Data or state has been destroyed, or an operator has forced something. The recovery may then need an operator.</summary>
    private bool _isBeyondRepair;

    public ReplicatedDatabase Database { get; } =
        new(world, world.InitialResources.Count(static spec => spec.CopyOf == ReplicatedDatabase.Name), (ulong)choose(1 << 16));

    /// <summary>Whether the faults include lost data, lost state directories, forced quorum and <c>--lose-writes</c>.</summary>
    public bool IsDestructive { get; init; }

    /// <summary>The cluster's witness, or null. <see cref="Boot"/> creates it.</summary>
    public VirtualWitness? Witness { get; set; }

    private IReadOnlyList<SimulatedHost> Hosts => world.Hosts;

    /// <summary>Adds a database to the options of a cluster. Its primary is exclusive in two-node mode, and otherwise by choice.</summary>
    public static SimulatedClusterOptions AddDatabase(SimulatedClusterOptions options, Func<int, int> choose)
    {
        var isExclusive = options.Quorum?.Mode == QuorumMode.TwoNode || choose(4) == 0;
        var replication = new ReplicationSpec { MinInSync = choose(5) == 0 ? 2 : 1 };
        return options with
        {
            Resources = ReplicatedDatabase.CreateResources(2 + choose(Math.Min(options.NodeCount, 3) - 1), isExclusive, replication),
            KeeperTiming = new KeeperDelays { MaxResponseTime = Second / 10, MaxStartTime = Second / 5, MaxStopTime = Second / 5 },
            RecallsConfirmations = true,
            Fencing = !isExclusive ? null : new VirtualFencingOptions
            {
                PowerSupplyCounts = [.. Enumerable.Repeat(1, options.NodeCount)],
                StatusAfterPowerLoss = PowerStatus.Off,
                PowerOffTimeout = TimeSpan.FromSeconds(2),
                TwoNodeFencingDelay = TimeSpan.FromSeconds(4),
                MaxSwitchTime = Second / 2,
                FalseSuccessRate = 0,
                WatchdogTimeouts = [.. Enumerable.Repeat(0L, options.NodeCount)],
                MaxBootTime = Second,
                HungStopRate = 0,
            },
        };
    }

    /// <summary>Starts all nodes, promotes a copy, and waits until all copies are in sync.</summary>
    public void Boot()
    {
        var quorum = Hosts[0].ConfigurationFile;
        world.History.RequiresSingleQuoratePartition = world.History.RequiresPrimaryViewOverlap = false;
        if (quorum.Witness != WitnessAlgorithm.None) Witness = new VirtualWitness(world, quorum.Witness, quorum.WitnessVotes);
        foreach (var host in Hosts) act(() => host.Start(hasDisk: true));
        PromoteFirst();
    }

    /// <summary>Promotes a copy in a cluster that has just started, and waits until all copies are in sync.</summary>
    public void PromoteFirst()
    {
        Expect("the copies do not start", () => GetSet(Hosts[0]) is { } set && set.Copies.All(static copy => copy.Report is not null));
        act(() =>
            Hosts[0].SubmitOperatorCommand(new Operation.Promote(ReplicatedDatabase.Name, ChooseCopy().Host.Id, MayLoseWrites: false)));
        Expect("the first promotion does not complete", IsHealthy);
    }

    /// <summary>Injects a fault or a repair, and lets time pass: a pause, or until some keeper has taken its next few steps.</summary>
    public void Disturb()
    {
        var faults = new CopyFaults(world, Database, Witness, choose);
        act(IsDestructive && choose(6) == 0 ? Destroy(faults) : faults.Choose());
        if (choose(2) == 0)
        {
            var step = Database.StepCount + 1 + choose(8);
            advance(8 * Second, () => Database.StepCount >= step);
            advance(Pauses[choose(3)], static () => false);
        }
        else
        {
            advance(Pauses[choose(Pauses.Length)], static () => false);
        }
    }

    /// <summary>Injects one sequence of faults that is timed to a change of the in-sync set. All copies must be in sync.</summary>
    public void RaceWithRecord()
    {
        var races = new RecordRaces(world, Database, choose, advance, act);
        _isBeyondRepair = IsDestructive && choose(2) == 0;
        if (_isBeyondRepair) races.ForgetWritesWithoutSecondaries(new CopyFaults(world, Database, Witness, choose));
        else races.RunOne();
    }

    /// <summary>Cuts the power of the primary, and checks that the others continue if they have quorum.</summary>
    public void ExpectFailover()
    {
        var primary = Database.Copies.Single(static copy => copy.IsPrimary).Host;
        act(primary.LosePower);
        var before = Database.AcknowledgedCount;
        Expect("writes do not resume without the primary", () => Database.AcknowledgedCount > before || Hosts.All(CannotGoOn));

        bool CannotGoOn(SimulatedHost host) =>
            host.Node is not { } node || (node.View?.Members.Count < Hosts.Count && host.LastTimeWithoutQuorum > 0 && !node.Quorum.IsQuorate
                && Witness is null)
            || GetSet(host) is { Replication.MinInSync: 2, Copies.Count: 2, OpenPrimary: not null, AreWritesBlocked: true };
    }

    /// <summary>Damages the log of one copy while the others are intact, and tries to make that copy the next primary (I112).</summary>
    public void DamageLog()
    {
        const int LostWritesMax = 50;
        var copy = ChooseCopy();
        if (copy.IsPrimary) act(() => Command(ReplicatedDatabase.Name, ResourceAction.Move, copy.Host.Id));
        advance(Second, static () => false);
        if (!IsHealthy()) return;
        var primary = Database.Copies.Single(static each => each.IsPrimary);
        (copy.Data.DamagedAt, Database.HasDamagedLog) = (Math.Max(0, copy.Data.Log.Count - 1 - choose(LostWritesMax)), true);

        // The intact secondaries report their positions late.
        var delay = choose(3) * Second;
        foreach (var other in Database.Copies.Except([copy, primary]).Where(_ => delay > 0)) act(() => other.Host.FreezeKeeper(delay));
        Action[] triggers =
        [
            primary.Crash,
            () => Command(ReplicatedDatabase.GetCopyName(primary.Host.Id), ResourceAction.Restart, default),
            () => Command(ReplicatedDatabase.Name, ResourceAction.Move, copy.Host.Id),
        ];
        act(triggers[choose(copy == primary ? 2 : 3)]);
        advance(6 * Second, static () => false);
        copy.Data.DamagedAt = null;

        void Command(string name, ResourceAction action, NodeId node) =>
            Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(name, action, node));
    }

    /// <summary>
    /// Cuts all power. The copies that boot first have lost the end of their logs, so the one that returns later must keep its own (I115).
    /// </summary>
    public void LoseEndOfLogs()
    {
        const int LostWritesMax = 60;
        advance(2 * Second, static () => false);
        if (!IsHealthy()) return;
        var (intact, before) = (ChooseCopy(), Database.AcknowledgedCount);
        foreach (var host in Hosts) act(host.LosePower);
        foreach (var data in Database.Copies.Except([intact]).Select(static copy => copy.Data))
            data.DamagedAt = Math.Max(0, data.Log.Count - 1 - choose(LostWritesMax));
        Database.IsIntactCopyOff = _isBeyondRepair = true;
        foreach (var host in Hosts.Except([intact.Host])) act(() => CopyFaults.PowerOn(host));
        advance(30 * Second, () => Database.AcknowledgedCount > before);
        act(() => CopyFaults.PowerOn(intact.Host));
        advance(20 * Second, IsHealthy);
        Database.IsIntactCopyOff = false;
    }

    /// <summary>Restarts the resource, and checks that its copies restart one at a time, the primary last (I82).</summary>
    public void ExpectRollingRestart()
    {
        var primary = Database.Copies.Single(static copy => copy.IsPrimary);
        var before = Database.Copies.ToDictionary(static copy => copy, static copy => copy.StartNumber);
        act(() => Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(ReplicatedDatabase.Name, ResourceAction.Restart, default)));
        Expect("the restart does not complete", () =>
        {
            var waiting = Database.Copies.Where(copy => copy.StartNumber == before[copy]).ToList();
            if (Database.Copies.Count(static copy => copy.StartNumber == 0) > 1)
                throw new InvariantViolationException("I82", "a restart has stopped two copies at once");
            if (waiting.Count > 0 && !waiting.Contains(primary))
                throw new InvariantViolationException("I82", "the primary has restarted before a secondary");
            return waiting.Count == 0 && IsHealthy();
        });
    }

    /// <summary>Ends all faults, and checks that all copies get in sync and that writes are acknowledged.</summary>
    public void Recover()
    {
        act(new CopyFaults(world, Database, Witness, choose).RepairAll);
        var nextRepair = world.Now;
        Expect("the database does not recover after the faults have ended", () =>
        {
            if (world.Now < nextRepair) return false;
            nextRepair = world.Now + Second;
            foreach (var host in Hosts.Where(static host => !host.IsRunning)) act(() => CopyFaults.PowerOn(host));
            act(_isBeyondRepair ? RepairAsOperator : RebuildDoubtedCopies);
            return IsHealthy();
        });
        var before = Database.AcknowledgedCount;
        Expect("no write is acknowledged", () => Database.AcknowledgedCount > before || !IsHealthy());
    }

    /// <summary>Returns true if all nodes are in one view, and all copies are in sync with an open primary.</summary>
    public bool IsHealthy() =>
        AreAllTogether() && Database.Copies.Count(static copy => copy.IsPrimary) == 1
        && Hosts.All(host => GetSet(host) is { OpenPrimary: not null, IsCurrent: true, Record.Voters.Count: 1 } set
            && set.Copies.All(copy => copy.Report is not null && set.GetSyncState(copy) is SyncState.InSync or SyncState.Async));

    private Action Destroy(CopyFaults faults)
    {
        _isBeyondRepair = true;
        return faults.ChooseDestructive();
    }

    /// <summary>A copy that a restarted successor has left behind waits for an operator, but the primary must not need that.</summary>
    private void RebuildDoubtedCopies()
    {
        if (GetSet(Hosts[0]) is not { OpenPrimary: { } primary } set || (set.AreWritesBlocked && set.Replication.MinInSync == 1)) return;
        foreach (var copy in set.Copies.Where(copy => set.GetSyncState(copy) == SyncState.Diverged
            && Database.GetCopy(copy.Node).Data.MayHaveWritesLostBy(Database.GetCopy(primary.Node).Data)))
            Hosts[0].SubmitOperatorCommand(new Operation.Rebuild(ReplicatedDatabase.Name, copy.Node));
    }

    /// <summary>Does what the status advises: it rebuilds diverged copies, and accepts lost writes if nothing else helps.</summary>
    private void RepairAsOperator()
    {
        if (GetSet(Hosts[0]) is not { } set || !AreAllTogether() || set.Copies.Any(static copy => copy.Report is null)) return;
        foreach (var copy in set.Copies.Where(copy => set.GetSyncState(copy) == SyncState.Diverged))
            Hosts[0].SubmitOperatorCommand(new Operation.Rebuild(ReplicatedDatabase.Name, copy.Node));
        if (set is { IsCurrent: true, CanStoreRecord: true } && set.Copies.Any(copy => set.FindObstacle(copy.Node) is null)) return;
        var node = set.Primary?.Node ?? Database.Copies.MaxBy(static copy => copy.Data.Log.Count)!.Host.Id;   // not null: there are copies
        Database.MayLoseWritesOn.Add(node);
        Hosts[0].SubmitOperatorCommand(new Operation.Promote(ReplicatedDatabase.Name, node, MayLoseWrites: true));
    }

    private bool AreAllTogether() =>
        Hosts.All(
            host => host is { IsLeaving: false, Node.Resources.IsPrimary: true } && host.LastRegularView?.Members.Count == Hosts.Count);

    private static CopySet? GetSet(SimulatedHost host) => GetStatus(host)?.CopySet;

    private static ResourceStatus? GetStatus(SimulatedHost host) =>
        host.Node?.Resources is { IsPrimary: true, Resources: [var role, ..] } ? role : null;

    private VirtualCopy ChooseCopy() => Database.Copies[choose(Database.Copies.Count)];

    private void Expect(string failure, Func<bool> condition)
    {
        var isMet = false;
        for (var deadline = world.Now + RecoveryTimeout; world.Now < deadline && !(isMet = condition());)
            advance(Second / 10, static () => false);
        if (isMet) return;
        var states = Hosts.Select(static host => GetStatus(host) is { CopySet: { } set } role
            ? $"node {host.Id}: {role.State} ({role.Reason}), {string.Join('/', set.Copies.Select(set.GetSyncState))}"
            : $"node {host.Id}: {host.Node?.Quorum.Reason ?? "down"}");
        throw new InvariantViolationException("I64", $"{failure}: {string.Join("; ", states)}");
    }
}
