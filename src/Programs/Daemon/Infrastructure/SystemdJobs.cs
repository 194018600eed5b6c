using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Daemon.Infrastructure;

/// <summary>Reads systemd's job queue while the daemon stops, and keeps the keeper's start from waiting in it.</summary>
internal static class SystemdJobs
{
    private static readonly TimeSpan KeeperPollInterval = TimeSpan.FromMilliseconds(100);

    public static Task<UnitJob> QueryOwnAsync() => UnitJobQuery.QueryAsync(RunCommandAsync);

    /// <summary>Lets a pending start of the keeper skip the queue, and returns when the handover has ended.</summary>
    /// <remarks>If both units restart together, systemd queues that start behind the daemon's stop, which needs the keeper.</remarks>
    public static async Task ExpediteKeeperStartAsync(Task handover, Func<bool> isKeeperMissing)
    {
        if (await QueryOwnAsync() == UnitJob.NoUnit) return;
        while (await Task.WhenAny(handover, Task.Delay(KeeperPollInterval, TimeProvider.System)) != handover)
        {
            if (isKeeperMissing()) await UnitJobQuery.ExpediteStartAsync(OwnUnits.Keeper, RunCommandAsync);
        }
    }

    private static async Task<string?> RunCommandAsync(IReadOnlyList<string> command) =>
        await new CapturedProgram(command, UnitJobQuery.CommandTimeout).RunAsync(CancellationToken.None) is { ExitCode: 0 } run
            ? run.Output
            : null;
}
