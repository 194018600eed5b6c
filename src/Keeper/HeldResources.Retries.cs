using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>Tracks resources that failed on this node and decides when they may be retried.</content>
internal sealed partial class HeldResources
{
    /// <summary>The interval between checks for a failed resource's missing prerequisite.</summary>
    private static readonly TimeSpan PrerequisitePollInterval = TimeSpan.FromMilliseconds(250);

    private readonly RestartBackoff _restartBackoff = new(time);

    /// <param name="lackedPrerequisites">True if the resource failed because a prerequisite was missing on this node.</param>
    /// <param name="hasPrerequisites">Checks whether the prerequisites are met. May block on disk I/O.</param>
    private void RecordFailure(HeldResourceStatus ended, bool lackedPrerequisites, Func<bool> hasPrerequisites)
    {
        if (ended.LeaseEnded) return;
        if (lackedPrerequisites)
        {
            // A restart delay would not help. The resource fails over immediately and is retried here once the prerequisite is back.
            _restartBackoff.Reset(ended.Name);
            WaitForPrerequisitesAsync(ended, hasPrerequisites).LogOnFailure($"waiting for the prerequisites of {ended.Name}");
            return;
        }

        _restartBackoff.RecordFailure(ended.Name);
    }

    /// <summary>
    /// Notifies the daemon when a failed resource's missing prerequisite is back, unless the resource was started here again in the
    /// meantime.
    /// </summary>
    private async Task WaitForPrerequisitesAsync(HeldResourceStatus ended, Func<bool> hasPrerequisites)
    {
        bool IsLatestHold()
        {
            lock (_gate) return _finalStatusByName.GetValueOrDefault(ended.Name) == ended;
        }

        do await Task.Delay(PrerequisitePollInterval, time);
        while (IsLatestHold() && !await Task.Run(hasPrerequisites));
        lock (_gate)
        {
            if (_finalStatusByName.GetValueOrDefault(ended.Name) != ended || !_daemonSentVersion) return;
            log.WriteLine($"{ended.Name}: the missing prerequisite is available again on this node");
            SendEvent(new KeeperEvent.PrerequisitesRestored(ended.Name, ended.Hold));
        }
    }
}
