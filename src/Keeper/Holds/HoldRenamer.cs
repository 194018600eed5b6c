using Membership.KeeperContract;

namespace Membership.Keeper.Holds;

/// <summary>Lets a running resource continue under a new name.</summary>
/// <remarks>Callers hold <see cref="ActiveDaemon.Gate"/>.</remarks>
internal sealed class HoldRenamer(ActiveDaemon daemon, HoldTable holds, HoldOutcomes outcomes, HoldReporter reports)
{
    /// <summary>Ends one of the two holds: the former, or the new one if the former is not simply running.</summary>
    public void Continue(KeeperCommand.Start start)
    {
        var hold = holds.Find(start.Continues);
        if (hold is not { Record: { State: HeldState.Running } former, IsStopRequested: false, Suspension.Expiry: null }
            || former.Type != start.Type || hold.Problem is { Kind: HeldResourceProblem.Stopping } || holds.Contains(start.Name)
            || !holds.TryRename(hold, new HoldIdentity(start.Name, start.Hold)))
        {
            End(start.Name, start.Hold, "cannot take over the running resource of its former name");
            return;
        }

        outcomes.BeginStart(start.Name);
        holds.UpdateExclusiveFlag(hold, start.Exclusive);
        daemon.Send(new KeeperEvent.Running(start.Name, start.Hold));
        reports.Repeat(hold);
        outcomes.SetLatestHold(former.Name, former.Hold);
        End(former.Name, former.Hold, $"keeps running under the name {start.Name}");
    }

    private void End(string name, ulong hold, string reason) => outcomes.Complete(
        new HeldResourceStatus(name, hold, HeldState.Stopped, reason, LeaseEnded: false), lackedPrerequisites: false, static () => true);
}
