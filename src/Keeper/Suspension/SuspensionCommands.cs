using Membership.Keeper.Holds;
using Membership.KeeperContract;

namespace Membership.Keeper.Suspension;

/// <summary>Executes the daemon's commands about suspended holds, and reports suspensions to it.</summary>
/// <remarks>
/// The methods need <see cref="ActiveDaemon.Gate"/>. <see cref="ExpiryHandler"/> does not take that lock, because it is held during disk
/// writes, which can be slow.
/// </remarks>
/// <param name="onSuspended">Called under the lock after holds have been suspended.</param>
internal sealed class SuspensionCommands(ActiveDaemon daemon, HoldTable holds, LeaseMonitor lease, KeeperLog log, Action onSuspended)
{
    /// <summary>Acts on the holds when the lease expires.</summary>
    public LeaseExpiryHandler ExpiryHandler => field ??= new LeaseExpiryHandler(() => holds.All, OnSuspended);

    public void SetPolicy(KeeperCommand.SetExpiryPolicy command)
    {
        if (holds.Find(command.Hold) is not { } hold) return;
        var isSet = false;
        lease.HandleExpiry(ExpiryHandler.OnExpired, () => isSet = hold.Suspension.TrySetPolicy(command.Policy));
        if (isSet) ConfirmPolicy(hold);
    }

    public void Resume(KeeperCommand.Resume command)
    {
        if (holds.Find(command.Hold) is not { Suspension: var suspension } hold) return;
        var (isCurrent, isResumed, hasNewPolicy) = (false, false, false);
        var suspendedMs = suspension.SuspendedMs ?? 0;
        lease.HandleExpiry(ExpiryHandler.OnExpired, () =>
        {
            isCurrent = command.Breaks == lease.HandledExpiryCount && lease.IsValidSince(command.Breaks);
            isResumed = isCurrent && !hold.IsStopRequested && suspension.TryResume(out hasNewPolicy);
        });
        if (!isCurrent) ReportSuspension(hold);
        if (!isResumed) return;
        log.WriteLine($"{hold.Record.Name}: continues after {suspendedMs} ms without a confirmed lease");
        daemon.Send(new KeeperEvent.Resumed(hold.Record.Name, hold.Record.Hold));
        if (hasNewPolicy) ConfirmPolicy(hold);
        else holds.SaveOrLog();
    }

    /// <summary>The daemon weakens the grant's terms on this confirmation, so the next keeper must not find the earlier policy.</summary>
    private void ConfirmPolicy(ResourceSupervisor hold) => holds.AddToBatch(failure =>
    {
        if (failure is not null) log.WriteLine(failure);
        else if (hold.Suspension.Policy is { } policy)
            daemon.Send(new KeeperEvent.ExpiryPolicySet(hold.Record.Name, hold.Record.Hold, policy));
    });

    private void OnSuspended(IReadOnlyList<ResourceSupervisor> suspended)
    {
        lock (daemon.Gate)
        {
            foreach (var hold in suspended.Where(static hold => !hold.IsStopRequested))
            {
                if (hold.Suspension is not { Expiry: not null, Policy: { } policy }) continue;
                log.WriteLine($"{hold.Record.Name}: the lease expired; {DescribeSuspension(policy)}");
                ReportSuspension(hold);
            }

            onSuspended();
        }
    }

    private void ReportSuspension(ResourceSupervisor hold)
    {
        if (hold.Suspension.Expiry is { } expiry)
            daemon.Send(new KeeperEvent.Suspended(hold.Record.Name, hold.Record.Hold, expiry.LastValidAt));
    }

    private static string DescribeSuspension(LeaseExpiryPolicy policy)
    {
        var state = policy.Action switch
        {
            LeaseExpiryAction.Silence => "its traffic is blocked",
            LeaseExpiryAction.Freeze => "it is frozen",
            _ => "it keeps running",
        };
        return policy.GraceMs is { } grace
            ? $"{state}, and it is stopped unless its grant is confirmed within {grace} ms"
            : $"{state} because of a hold";
    }
}
