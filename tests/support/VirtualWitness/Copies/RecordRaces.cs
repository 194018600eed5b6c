using Membership.Failover;

namespace Membership.Virtual.Witness;

/// <summary>
/// Sequences of faults that are timed to a change of the in-sync set. Independent random faults need thousands of seeds to line up like
/// this. Each sequence begins with all copies in sync.
/// </summary>
/// <param name="advance">Lets at most some nanoseconds pass, until a condition holds.</param>
/// <param name="act">Runs an action on the cluster.</param>
internal sealed class RecordRaces(
    SimulatedCluster world, ReplicatedDatabase database, Func<int, int> choose, Action<long, Func<bool>> advance, Action<Action> act)
{
    private const long Second = 1_000_000_000;

    private readonly VirtualCopy _primary = database.Copies.Single(static copy => copy.IsPrimary);
    private readonly List<VirtualCopy> _secondaries = [.. database.Copies.Where(static copy => !copy.IsPrimary)];

    private InSyncRecord? Record => _primary.Host.Node?.Resources.Resources is [var role, ..] ? role.CopySet?.Record : null;

    /// <summary>Runs a sequence that the cluster must survive without an operator.</summary>
    public void RunOne()
    {
        Action[] races = [RejoinWhileTheOrderToDropIsLate, RejoinUnknownToThePrimarysDisk, RebuildBeforeTheDropIsStored];
        races[choose(races.Length)]();
    }

    /// <summary>
    /// The primary continues alone, loses its state directory, and receives an older record from the others. Then all nodes restart.
    /// </summary>
    public void ForgetWritesWithoutSecondaries(CopyFaults faults)
    {
        act(() => _secondaries.ForEach(static copy => copy.Host.LosePower()));
        advance(15 * Second, () => Record?.InSync.Count == 1);
        advance(2 * Second, static () => false);
        act(() => faults.LoseStateDirectory(_primary.Host));
        act(() => _secondaries.ForEach(static copy => CopyFaults.PowerOn(copy.Host)));
        advance(10 * Second, static () => false);
        RestartWithout([]);
    }

    /// <summary>A secondary leaves the set and returns, while the primary's keeper has not even begun to stop waiting for it.</summary>
    private void RejoinWhileTheOrderToDropIsLate()
    {
        var secondary = _secondaries[choose(_secondaries.Count)].Host;
        act(() => _primary.Host.FreezeKeeper((2 + choose(6)) * Second));
        act(secondary.Crash);
        advance(3 * Second, () => Record?.HasNode(secondary.Id) == false);
        advance(choose(3) * Second / 2, static () => false);
        act(() => CopyFaults.PowerOn(secondary));
        advance(10 * Second, static () => false);
    }

    /// <summary>
    /// The primary loses power before it has stored that a secondary is back. Later it starts again without its successor.
    /// </summary>
    private void RejoinUnknownToThePrimarysDisk()
    {
        DropSecondaries();
        advance(3 * Second, () => Record?.Authors.Count == 1);
        act(() => _secondaries.ForEach(static copy => copy.DisconnectedUntil = 0));
        advance(5 * Second, () => Record?.InSync.Count > 1);
        act(_primary.Host.LosePower);
        var acknowledged = database.AcknowledgedCount;
        advance(15 * Second, () => database.AcknowledgedCount > acknowledged);
        RestartWithout(_secondaries);
    }

    /// <summary>An operator rebuilds a secondary that no disk knows to be outdated, and all nodes lose power meanwhile.</summary>
    private void RebuildBeforeTheDropIsStored()
    {
        var secondary = _secondaries[choose(_secondaries.Count)];
        act(() => SetDisksFailing(true));
        DropSecondaries();
        act(() => secondary.DisconnectedUntil = 0);
        act(() => _primary.Host.SubmitOperatorCommand(new Operation.Rebuild(ReplicatedDatabase.Name, secondary.Host.Id)));
        advance(3 * Second, () => secondary.Data.Log.Count == 0);
        RestartWithout(choose(2) == 0 ? [_primary] : []);
    }

    private void DropSecondaries()
    {
        act(() => _secondaries.ForEach(copy => copy.DisconnectedUntil = world.Now + (6 * Second)));
        advance(3 * Second, () => Record?.InSync.Count == 1);
    }

    /// <summary>All nodes lose power, and those that have none of these copies start again.</summary>
    private void RestartWithout(List<VirtualCopy> missing)
    {
        act(() =>
        {
            foreach (var host in world.Hosts) host.LosePower();
            SetDisksFailing(false);
            foreach (var host in world.Hosts.Except(missing.Select(static copy => copy.Host))) CopyFaults.PowerOn(host);
        });
        var acknowledged = database.AcknowledgedCount;
        advance(20 * Second, () => database.AcknowledgedCount > acknowledged);
    }

    private void SetDisksFailing(bool isFailing)
    {
        foreach (var host in world.Hosts) host.DiskFails = isFailing;
    }
}
