using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>What has failed here, and when it may be tried again.</content>
internal sealed partial class Holdings
{
    /// <summary>Between two looks for what a resource lacks.</summary>
    private static readonly TimeSpan LookAgain = TimeSpan.FromMilliseconds(250);

    private readonly RestartBackoff _restarts = new(TimeProvider.System);

    /// <param name="lacks">The machine did not have what it needs.</param>
    /// <param name="isPossible">Looks whether it has. May take long, as a disk may.</param>
    private void NoteFailure(KeptResource ended, bool lacks, Func<bool> isPossible)
    {
        if (ended.LeaseEnded) return;
        if (lacks)
        {
            // A pause would not help it: it goes to another node at once, and is tried here when this one has what it lacks.
            _restarts.Reset(ended.Name);
            AwaitMeansAsync(ended, isPossible).LogOnFailure($"waiting for what {ended.Name} lacks");
            return;
        }

        _restarts.Failed(ended.Name);
    }

    /// <summary>Tells the daemon when this machine has again what a resource lacked, unless that was started here again meanwhile.</summary>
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
            log.Say($"{ended.Name}: this machine has what it lacked");
            Tell(new KeeperEvent.Possible(ended.Name, ended.Hold));
        }
    }
}
