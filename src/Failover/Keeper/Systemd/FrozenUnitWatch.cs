using Membership.KeeperContract;

namespace Membership.Keeper.Systemd;

/// <summary>Looks for a unit that runs while the others of its set are frozen, because it started after the last check.</summary>
/// <param name="onRunningUnit">Forces the service to stop.</param>
/// <param name="forceStop">Cancelled by a forced stop, which ends the watch.</param>
internal sealed class FrozenUnitWatch(string ownUnit, UnitSet units, Action onRunningUnit, TimeProvider time, CancellationToken forceStop)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private int _suspensionsEnded;

    public Task Completion { get; private set; } = Task.CompletedTask;

    public void Begin()
    {
        var ended = Volatile.Read(ref _suspensionsEnded);
        bool IsFrozen() => Volatile.Read(ref _suspensionsEnded) == ended && !forceStop.IsCancellationRequested;
        Completion = Task.Run(() => WatchAsync(IsFrozen), CancellationToken.None);
        Completion.LogOnFailure("watching the units of a frozen service");
    }

    public void End() => Interlocked.Increment(ref _suspensionsEnded);

    private async Task WatchAsync(Func<bool> isFrozen)
    {
        while (isFrozen())
        {
            var isKnown = await units.DiscoverAsync(ownUnit, CancellationToken.None);
            if (isKnown && units.Members.Count == 1) return;   // Polling every lone unit would add to the load that ended the lease.
            if (isKnown && !units.IsFrozenWhole && isFrozen()) onRunningUnit();
            await Task.WhenAny(Task.Delay(PollInterval, time, forceStop));
        }
    }
}
