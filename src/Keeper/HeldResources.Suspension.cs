using Membership.Keeper.Suspension;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>The daemon's commands and the events that concern suspended holds.</content>
internal sealed partial class HeldResources
{
    private bool _daemonSupportsSuspension;

    /// <summary>Acts on the holds when the lease expires.</summary>
    public LeaseExpiryHandler ExpiryHandler => field ??= new LeaseExpiryHandler(() => _supervisors, OnSuspended);

    /// <summary>Whether only holds are left that an operator keeps running without a lease.</summary>
    private bool HasOnlyUnlimitedSuspensions =>
        _supervisors.All(static hold => hold.Suspension is { Expiry: not null, Policy.GraceMs: null });

    private void HandlePolicyCommand(KeeperCommand.SetExpiryPolicy command)
    {
        if (_supervisors.FirstOrDefault(each => each.Record.Hold == command.Hold) is not { } hold) return;
        var isSet = false;
        lease.HandleExpiry(ExpiryHandler.OnExpired, () => isSet = hold.Suspension.TrySetPolicy(command.Policy));
        if (isSet) ConfirmPolicy(hold);
    }

    private void HandleResumeCommand(KeeperCommand.Resume command)
    {
        if (_supervisors.FirstOrDefault(each => each.Record.Hold == command.Hold) is not { Suspension: var suspension } hold) return;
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
        SendEvent(new KeeperEvent.Resumed(hold.Record.Name, hold.Record.Hold));
        if (hasNewPolicy) ConfirmPolicy(hold);
        else if (!TrySaveState(out var failure)) log.WriteLine(failure);
    }

    /// <summary>The daemon weakens the grant's terms on this confirmation, so the next keeper must not find the earlier policy.</summary>
    private void ConfirmPolicy(ResourceSupervisor hold)
    {
        if (!TrySaveState(out var failure)) log.WriteLine(failure);
        else if (hold.Suspension.Policy is { } policy)
            SendEvent(new KeeperEvent.ExpiryPolicySet(hold.Record.Name, hold.Record.Hold, policy));
    }

    /// <summary>Returns to stopping every hold with the lease, for a daemon that would resume nothing.</summary>
    private void DropPolicies()
    {
        var holds = _supervisors.Where(static hold => hold.Suspension.Policy is not null).ToList();
        if (holds.Count == 0) return;
        lease.HandleExpiry(ExpiryHandler.OnExpired, () =>
        {
            foreach (var hold in holds.Where(static hold => !hold.Suspension.TrySetPolicy(null))) hold.StopAfterGrace();
        });
        if (!TrySaveState(out var failure)) log.WriteLine(failure);
    }

    private void OnSuspended(IReadOnlyList<ResourceSupervisor> holds)
    {
        lock (_gate)
        {
            foreach (var hold in holds.Where(static hold => !hold.IsStopRequested))
            {
                if (hold.Suspension is not { Expiry: not null, Policy: { } policy }) continue;
                log.WriteLine($"{hold.Record.Name}: the lease expired; {DescribeSuspension(policy)}");
                ReportSuspension(hold);
            }

            if (HasOnlyUnlimitedSuspensions) _handoverDone?.TrySetResult();
        }
    }

    private void ReportSuspension(ResourceSupervisor hold)
    {
        if (_daemonSupportsSuspension && hold.Suspension.Expiry is { } expiry)
            SendEvent(new KeeperEvent.Suspended(hold.Record.Name, hold.Record.Hold, expiry.LastValidAt));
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
