using System.Diagnostics;
using Membership.Namespaces;

namespace Membership.Bench.Failover.Databases;

/// <summary>What happens to the primary in a round.</summary>
internal enum DatabaseEvent
{
    PowerLoss,
    Switchover,

    /// <summary>All processes of its machine are suspended for three seconds.</summary>
    Pause,
}

/// <param name="Pause">The longest time between two acknowledged commits.</param>
/// <param name="MissingRows">The acknowledged rows of this and all earlier rounds that the new primary does not have.</param>
internal sealed record DatabaseRound(DatabaseSystem System, DatabaseEvent Event, TimeSpan Pause, int MissingRows, bool HasPromoted);

/// <summary>Runs one system on a test bed, and measures the client's pause when the primary changes.</summary>
internal sealed class DatabaseRoundRunner(DatabaseSystem system, FailoverTestBed bed, CancellationToken cancellationToken)
{
    /// <summary>The number of commits on the new primary after which the client counts as running again.</summary>
    private const int CommitsAfterPause = 100;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    /// <summary>A shorter time would trigger the hold-down of a node that drops out repeatedly.</summary>
    private static readonly TimeSpan MinimumUptime = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan PauseDuration = TimeSpan.FromSeconds(3);

    /// <summary>A random delay up to this long keeps a round from being in step with the system's timers.</summary>
    private static readonly TimeSpan JitterMax = TimeSpan.FromSeconds(2);

    public IEnumerable<EmulatedMachine> Servers => bed.Machines.Take(DatabaseSystem.ServerCount);

    /// <summary>Starts the cluster, and returns its primary.</summary>
    public async Task<EmulatedMachine> StartAsync()
    {
        foreach (var machine in bed.Machines)
        {
            system.WriteConfiguration(bed, machine);
            system.PowerOn(bed, machine);
        }

        await WaitUntilAsync("the first promotion", () => system.TryInitialize(bed.Machines[0]));
        return await WaitForSettledPrimaryAsync();
    }

    public async Task<DatabaseRound> RunAsync(DatabaseEvent what, DatabaseWriter writer)
    {
        var primary = await WaitForSettledPrimaryAsync();
        var secondary = Servers.Single(machine => machine != primary);
        await WaitForCommitsAsync(writer, primary);
        await Task.Delay(JitterMax * Random.Shared.NextDouble(), cancellationToken);

        var before = writer.ListCommits().Count - 1;
        if (what == DatabaseEvent.PowerLoss) primary.PowerOff();
        else if (what == DatabaseEvent.Switchover) system.SwitchOver(primary, secondary);
        else await SuspendAsync(primary);
        await WaitForCommitsAsync(writer, what == DatabaseEvent.Pause ? null : secondary);
        var successor = what == DatabaseEvent.Pause ? await WaitForSettledPrimaryAsync() : secondary;

        var commits = writer.ListCommits()[before..];
        var pause = commits.Zip(commits.Skip(1), static (earlier, later) => Stopwatch.GetElapsedTime(earlier.At, later.At)).Max();
        var round = new DatabaseRound(system, what, pause, writer.CountMissingRows(successor), successor != primary);
        if (what == DatabaseEvent.PowerLoss) system.PowerOn(bed, primary);
        return round;
    }

    private async Task SuspendAsync(EmulatedMachine machine)
    {
        var processes = machine.ListProcesses();
        foreach (var process in processes) LinuxSystemCalls.Signal(process, LinuxSystemCalls.SignalStop);
        await Task.Delay(PauseDuration, cancellationToken);
        foreach (var process in processes) LinuxSystemCalls.Signal(process, LinuxSystemCalls.SignalContinue);
    }

    public async Task<EmulatedMachine> WaitForSettledPrimaryAsync()
    {
        await WaitUntilAsync(
            "the uptime", () => Servers.All(static machine => Stopwatch.GetElapsedTime(machine.PoweredOnAt) > MinimumUptime));
        EmulatedMachine? primary = null;
        await WaitUntilAsync("a secondary that is in sync", () => (primary = system.FindSettledPrimary(bed)) is not null);
        return primary!;   // Not null, because the wait has succeeded.
    }

    private Task WaitForCommitsAsync(DatabaseWriter writer, EmulatedMachine? machine)
    {
        var since = Stopwatch.GetTimestamp();
        return WaitUntilAsync(
            $"commits on {machine?.Name ?? "any machine"}",
            () => writer.ListCommits().Count(commit => commit.Machine == (machine ?? commit.Machine) && commit.At > since)
                >= CommitsAfterPause);
    }

    public Task WaitUntilAsync(string description, Func<bool> condition) =>
        FailoverTestBed.WaitUntilAsync(description, Timeout, condition, cancellationToken, FailoverTestBed.SlowPollInterval);
}
