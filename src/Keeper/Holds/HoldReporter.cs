using Membership.Keeper.Fencing;
using Membership.KeeperContract;

namespace Membership.Keeper.Holds;

/// <summary>Describes the current holds to the daemon, as far as it understands.</summary>
/// <remarks>Callers hold <see cref="ActiveDaemon.Gate"/>, except where noted.</remarks>
internal sealed class HoldReporter(ActiveDaemon daemon, HoldTable holds, KeeperLog log)
{
    public HeldResourceStatus Describe(ResourceSupervisor hold) => new(
        hold.Record.Name,
        hold.Record.Hold,
        hold.Record.State,
        hold.StateDescription,
        hold.WasStoppedByLeaseExpiry,
        holds.GetCurrentRecord(hold).Exclusive,
        hold.Maintenance.IsSet,
        hold.Suspension.Policy,
        hold.Suspension.Expiry?.LastValidAt)
    { InDoubt = hold.IsInDoubt };

    /// <summary>Sends what the inventory and <see cref="KeeperEvent.Running"/> leave out.</summary>
    public void Repeat(ResourceSupervisor hold)
    {
        SendClaims(hold);
        SendProblem(hold);
    }

    /// <summary>Sends the claims of the hold that was started with this ID. Thread-safe.</summary>
    public void SendClaims(ulong startedAs)
    {
        lock (daemon.Gate)
        {
            foreach (var hold in holds.All.Where(each => each.Record.AsStarted().Hold == startedAs)) SendClaims(hold);
        }
    }

    public void SendProblem(ResourceSupervisor hold)
    {
        if (hold.Problem is not var (kind, reason)) return;
        var record = hold.Record;
        reason = SecretFile.Hide(reason, record.Settings);
        log.WriteLine($"{record.Name}: {reason}");
        daemon.Send(new KeeperEvent.Troubled(record.Name, record.Hold, kind, reason) { SurvivesFencing = hold.Stopper.SurvivesFencing });
    }

    private void SendClaims(ResourceSupervisor hold)
    {
        if (hold.Claims.List(hold.Record) is { } claims)
            daemon.Send(new KeeperEvent.ClaimsResolved(hold.Record.Name, hold.Record.Hold, claims));
    }
}
