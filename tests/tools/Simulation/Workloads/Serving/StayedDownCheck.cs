using Membership.Failover;
using Membership.KeeperContract;
using Membership.Quorum;
using Membership.Simulation.Runs;
using Membership.Virtual;
using static Membership.Simulation.Runs.SimulationRun;

namespace Membership.Simulation.Workloads;

/// <summary>An operator states that the absent nodes have stayed down, rightly or wrongly, and then they return (I115).</summary>
internal sealed class StayedDownCheck(SimulationRun run, ObservedHosts observed, LastingSteps steps, ReplicatedDatabase database)
{
    private const string Name = ReplicatedDatabase.Name;

    public void Play()
    {
        if (run.Hosts.Where(host => host.IsRunning && !observed[host].IsCut).ToList() is not [var survivor] || observed[survivor].IsStandby)
            return;
        var absent = run.Hosts.Where(host => host != survivor).ToList();
        Exclude(survivor, absent);
        if (GetSet(survivor) is not { IsCurrent: false, Record: { } record } set || !record.HasNode(survivor.Id)) return;

        var (losesWrites, isTrue) = (!observed.HasAllWrites(survivor), observed.HasStayedDown(survivor, absent));
        if (losesWrites) database.MayLoseWritesOn.Add(survivor.Id);
        observed.Outlooks.OnFault();
        survivor.SubmitOperatorCommand(new Operation.Promote(Name, survivor.Id, MayLoseWrites: false) { StayedDown = set.Unheard });
        Expect("the statement has not started the database", () => observed.ListDown().Count == 0);
        run.Outcome += losesWrites ? " and a false statement" : " and a statement";

        observed.Outlooks.OnFault();
        foreach (var host in absent)
        {
            steps.SetCut(host, isCut: false);
            LastingSteps.Boot(host);
        }

        if (absent.Exists(host => observed[host].IsStandby)) return;
        var own = database.GetCopy(survivor.Id).Data;
        var isDoubted = !isTrue || database.Copies.Any(copy => copy.Data.MayHaveWritesLostBy(own));
        SyncState[] allowed = losesWrites ? [SyncState.Diverged] : isDoubted ? [SyncState.InSync, SyncState.Diverged] : [SyncState.InSync];
        Expect($"the returning copy is not {string.Join(" or ", allowed)}", () => GetSet(survivor) is { } now && absent.TrueForAll(host =>
            now.FindCopy(host.Id) is { Report: not null } copy && allowed.Contains(now.GetSyncState(copy))));
        observed.Wait(5 * Second);
    }

    private static CopySet? GetSet(SimulatedHost host) =>
        host.Node?.Resources is { IsPrimary: true, Resources: [{ CopySet: var set }, ..] } ? set : null;

    /// <summary>Takes the ways out of the other waits of a pair.</summary>
    private void Exclude(SimulatedHost survivor, List<SimulatedHost> absent)
    {
        observed.Outlooks.OnFault();
        absent.ForEach(static host => LastingSteps.PowerOff(host, PowerStatus.Off));
        observed.IsWaitCancelled = true;
        if (survivor.Node?.Quorum.Conditions.HasFlag(QuorumConditions.WaitingForAll) == true)
            survivor.ChangeQuorum(new QuorumChange.CancelWaitForAll());
        observed.Wait(10 * Second);
        observed.Outlooks.OnFault();
        absent.ForEach(host => survivor.SubmitOperatorCommand(new Operation.ConfirmDown(host.Id), timeout: Second));
        observed.Wait(10 * Second);
    }

    private void Expect(string failure, Func<bool> isDone)
    {
        observed.Wait(100 * Second, isDone);
        if (!isDone()) throw new InvariantViolationException("I115", failure);
    }
}
