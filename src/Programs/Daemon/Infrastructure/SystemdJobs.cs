using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Daemon.Infrastructure;

/// <summary>Reads systemd's job queue while the daemon stops, and keeps the daemon's and the keeper's starts from waiting in it.</summary>
/// <remarks>
/// The units are ordered for the sake of boots and shutdowns, but systemd applies the order to restarts too. The daemon's start would wait
/// behind a slow managed unit until the restart lease has ended, and the keeper's start behind the daemon's stop, which needs the keeper.
/// </remarks>
internal static class SystemdJobs
{
    private static readonly TimeSpan KeeperPollInterval = TimeSpan.FromMilliseconds(100);

    public static Task<UnitJob> QueryOwnAsync() => UnitJobQuery.QueryAsync(RunCommandAsync);

    /// <summary>Lets the pending starts skip the queue, and returns when the handover has ended.</summary>
    public static async Task ExpediteStartsAsync(Task handover, Func<bool> isKeeperMissing)
    {
        if (await QueryOwnAsync() == UnitJob.NoUnit) return;
        while (await Task.WhenAny(handover, Task.Delay(KeeperPollInterval, TimeProvider.System)) != handover)
        {
            if (isKeeperMissing()) await UnitJobQuery.ExpediteStartAsync(OwnUnits.Keeper, RunCommandAsync);
        }

        await UnitJobQuery.ExpediteStartAsync(OwnUnits.Daemon, RunCommandAsync);
    }

    private static async Task<string?> RunCommandAsync(IReadOnlyList<string> command) =>
        await new CapturedProgram(command, UnitJobQuery.CommandTimeout).RunAsync(CancellationToken.None) is { ExitCode: 0 } run
            ? run.Output
            : null;
}
