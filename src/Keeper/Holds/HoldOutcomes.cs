using Membership.KeeperContract;

namespace Membership.Keeper.Holds;

/// <summary>Remembers how the last hold of each resource ended, and decides when a failed resource may be started again.</summary>
/// <remarks>Callers hold <see cref="ActiveDaemon.Gate"/>.</remarks>
internal sealed class HoldOutcomes(ActiveDaemon daemon, KeeperLog log, TimeProvider time)
{
    /// <summary>The interval between checks for a failed resource's missing prerequisite.</summary>
    private static readonly TimeSpan PrerequisitePollInterval = TimeSpan.FromMilliseconds(250);

    private readonly RestartBackoff _restartBackoff = new(time);

    /// <summary>The final state of the last hold of each resource that is not currently held, by resource name.</summary>
    private readonly Dictionary<string, HeldResourceStatus> _finalStatusByName = [];

    /// <summary>The ID of the most recent hold of each known resource, by resource name.</summary>
    private readonly Dictionary<string, ulong> _latestHoldIds = [];

    public IEnumerable<HeldResourceStatus> All => _finalStatusByName.Values;

    /// <summary>Returns the ID of the resource's most recent hold, or 0 if it has had none.</summary>
    public ulong GetLatestHold(string name) => _latestHoldIds.GetValueOrDefault(name);

    public void SetLatestHold(string name, ulong hold) => _latestHoldIds[name] = hold;

    /// <summary>Forgets how the resource last ended, and returns the delay before its new start.</summary>
    public TimeSpan BeginStart(string name)
    {
        _finalStatusByName.Remove(name);
        return _restartBackoff.GetDelay(name);
    }

    /// <summary>Reports the end of a hold again. Returns false if it is not the last hold of this resource that has ended.</summary>
    public bool TryRepeatReport(string name, ulong hold)
    {
        if (_finalStatusByName.GetValueOrDefault(name) is not { } ended || ended.Hold != hold) return false;
        SendStopped(ended);
        return true;
    }

    /// <summary>Records and reports the end of a hold.</summary>
    /// <param name="lackedPrerequisites">True if the resource failed because a prerequisite was missing on this node.</param>
    /// <param name="hasPrerequisites">Checks whether the prerequisites are met. May block on disk I/O.</param>
    public void Complete(HeldResourceStatus ended, bool lackedPrerequisites, Func<bool> hasPrerequisites)
    {
        log.WriteLine($"{ended.Name}: {ended.Reason}");
        SendStopped(ended);
        if (_latestHoldIds[ended.Name] != ended.Hold) return;
        if (_finalStatusByName.Count >= KeeperDirectory.ResourcesMax) ForgetResource(_finalStatusByName.Keys.First());
        _latestHoldIds[ended.Name] = ended.Hold;
        _finalStatusByName[ended.Name] = ended;
        if (ended.State is HeldState.Failed) RecordFailure(ended, lackedPrerequisites, hasPrerequisites);
    }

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
            lock (daemon.Gate) return _finalStatusByName.GetValueOrDefault(ended.Name) == ended;
        }

        do await Task.Delay(PrerequisitePollInterval, time);
        while (IsLatestHold() && !await Task.Run(hasPrerequisites));
        lock (daemon.Gate)
        {
            if (_finalStatusByName.GetValueOrDefault(ended.Name) != ended || !daemon.IsConnected) return;
            log.WriteLine($"{ended.Name}: the missing prerequisite is available again on this node");
            daemon.Send(new KeeperEvent.PrerequisitesRestored(ended.Name, ended.Hold));
        }
    }

    private void ForgetResource(string name)
    {
        _finalStatusByName.Remove(name);
        _latestHoldIds.Remove(name);
        _restartBackoff.Reset(name);
    }

    private void SendStopped(HeldResourceStatus ended) =>
        daemon.Send(new KeeperEvent.Stopped(ended.Name, ended.Hold, ended.Reason, ended.State is HeldState.Failed, ended.LeaseEnded)
        {
            InDoubt = ended.InDoubt,
        });
}
