using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Systemd;

/// <summary>
/// Ends a frozen service if one of its units runs, because that started after the last check, or if systemd is blocked on a command that it
/// has spawned into a frozen cgroup. A blocked systemd could stop no other unit in time.
/// </summary>
/// <param name="onBreach">Forces the service to stop, with the reason.</param>
/// <param name="forceStop">Cancelled by a forced stop, which ends the watch.</param>
internal sealed class FrozenUnitWatch(
    string ownUnit, UnitSet units, Action<string> onBreach, TimeProvider time, CancellationToken forceStop)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan CommandPollInterval = TimeSpan.FromMilliseconds(200);

    private int _suspensionsEnded;

    public Task Completion { get; private set; } = Task.CompletedTask;

    public void Begin()
    {
        var ended = Volatile.Read(ref _suspensionsEnded);
        bool IsFrozen() => Volatile.Read(ref _suspensionsEnded) == ended && !forceStop.IsCancellationRequested;
        Completion = Task.Run(() => Task.WhenAll(WatchUnitsAsync(IsFrozen), WatchCommandsAsync(IsFrozen)), CancellationToken.None);
        Completion.LogOnFailure("watching the units of a frozen service");
    }

    public void End() => Interlocked.Increment(ref _suspensionsEnded);

    private async Task WatchUnitsAsync(Func<bool> isFrozen)
    {
        while (isFrozen())
        {
            var isKnown = await units.DiscoverAsync(ownUnit, CancellationToken.None);
            if (isKnown && units.Members.Count == 1) return;   // Polling every lone unit would add to the load that ended the lease.
            if (isKnown && !units.IsFrozenWhole && isFrozen()) onBreach("not all of its units were frozen");
            await Task.WhenAny(Task.Delay(PollInterval, time, forceStop));
        }
    }

    private async Task WatchCommandsAsync(Func<bool> isFrozen)
    {
        HashSet<int> seen = [];
        while (isFrozen())
        {
            var processes = units.Cgroups.Where(static group => group.IsFrozen).SelectMany(static group => group.ListProcessIds());
            if (processes.Where(seen.Add).Any(ProcessFamily.IsBeingSpawnedBySystemd) && isFrozen())
                onBreach("systemd was asked to run a command in its frozen unit");
            await Task.WhenAny(Task.Delay(CommandPollInterval, time, forceStop));
        }
    }
}
