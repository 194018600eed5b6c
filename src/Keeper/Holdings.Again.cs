using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>Tracks resources that failed on this node and decides when they may be retried.</content>
internal sealed partial class Holdings
{
    /// <summary>The interval between checks for a failed resource's missing prerequisite.</summary>
    private static readonly TimeSpan LookAgain = TimeSpan.FromMilliseconds(250);

    private readonly RestartBackoff _restarts = new(TimeProvider.System);

    /// <param name="lacks">True if the resource failed because a prerequisite was missing on this node.</param>
    /// <param name="isPossible">Checks whether the prerequisites are met. May block on disk I/O.</param>
    private void NoteFailure(KeptResource ended, bool lacks, Func<bool> isPossible)
    {
        if (ended.LeaseEnded) return;
        if (lacks)
        {
            // A restart delay would not help. The resource fails over immediately and is retried here once the prerequisite is back.
            _restarts.Reset(ended.Name);
            AwaitMeansAsync(ended, isPossible).LogOnFailure($"waiting for the prerequisites of {ended.Name}");
            return;
        }

        _restarts.Failed(ended.Name);
    }

    /// <summary>Notifies the daemon when a failed resource's missing prerequisite is back, unless the resource was started here again in the meantime.</summary>
    private async Task AwaitMeansAsync(KeptResource ended, Func<bool> isPossible)
    {
        bool IsLast()
        {
            lock (_gate) return _ended.GetValueOrDefault(ended.Name) == ended;
        }

        do await Task.Delay(LookAgain);
        while (IsLast() && !await Task.Run(isPossible));
        lock (_gate)
        {
            if (_ended.GetValueOrDefault(ended.Name) != ended || !_isVersioned) return;
            log.Say($"{ended.Name}: the missing prerequisite is available again on this node");
            Tell(new KeeperEvent.Possible(ended.Name, ended.Hold));
        }
    }
}
