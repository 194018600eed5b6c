using System.Diagnostics;
using Membership.Bench.Failover.Systems;
using Membership.Namespaces;

namespace Membership.Bench.Failover;

/// <summary>
/// Runs benchmark rounds on a test bed. Each round waits for a stable cluster with one owner of the virtual IP, injects a failure, measures
/// its effect and repairs it.
/// </summary>
internal sealed class FailoverRoundRunner(FailoverSystem system, FailoverTestBed bed, CancellationToken cancellationToken)
{
    /// <summary>The minimum duration of a fault that does not end by itself. The fault lasts longer if the failover takes longer.</summary>
    public static readonly TimeSpan FaultDuration = TimeSpan.FromSeconds(6);

    private static readonly TimeSpan TakeoverTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(90);

    /// <summary>
    /// How long to keep observing after a takeover, when two machines may still respond, and after a repair, when a further disruption may
    /// follow.
    /// </summary>
    private static readonly TimeSpan ObservationAfterTakeover = TimeSpan.FromSeconds(1), ObservationAfterRepair =
        TimeSpan.FromSeconds(3), AfterHeal = TimeSpan.FromSeconds(5);

    /// <summary>How long a machine must be the only responder to count as the owner of the virtual IP.</summary>
    private static readonly TimeSpan StableOwnerTime = TimeSpan.FromSeconds(1);

    /// <summary>The time that a daemon needs after power-on to read its configuration and hear from its peers.</summary>
    private static readonly TimeSpan DaemonStartupTime = TimeSpan.FromSeconds(1.5);

    /// <summary>The keeper delays the restart of a resource that fails again within this time. The rounds must avoid that.</summary>
    private static readonly TimeSpan CrashLoopWindow = TimeSpan.FromSeconds(10);

    /// <summary>Installs the system on all machines, powers them on and waits until one of them owns the virtual IP.</summary>
    public async Task StartAsync()
    {
        if (system.WebServerRole == WebServerRole.ManagedOnSharedDisk) bed.AttachSharedDisk();
        foreach (var machine in bed.Machines) system.WriteConfiguration(bed, machine);
        if (system.WebServerRole != WebServerRole.None) WebServer.Install(bed);
        foreach (var machine in bed.Machines) PowerOn(machine);
        await system.PrepareAsync(bed, cancellationToken);
        await WaitForStableOwnerAsync();
    }

    public Task<RoundResult> MeasureOwnerPowerOffAsync() => PowerOffOwnerAsync(MeasureFailoverTime);

    /// <summary>Takes the times from the new owner's announcements. Each probed virtual IP must also answer a ping.</summary>
    public async Task<RoundResult> MeasureAnnouncementsAsync()
    {
        // The wait ends at a fixed time after the last takeover, which also sets the phase of keepalived's advertisements.
        await WaitForStableOwnerAsync();
        await Task.Delay(TimeSpan.FromSeconds(Random.Shared.NextDouble()), cancellationToken);
        return await PowerOffOwnerAsync((owner, at) => bed.IpMonitor.FindAnnouncements(at, owner.MacAddress) is var (_, last)
            ? MeasureFailoverTime(owner, at) with { Time = Stopwatch.GetElapsedTime(at, last) }
            : throw new InvalidOperationException("the new owner has not announced every virtual IP"));
    }

    private async Task<RoundResult> PowerOffOwnerAsync(Func<EmulatedMachine, long, RoundResult> measure)
    {
        var owner = await WaitForStableOwnerAsync();
        var at = Stopwatch.GetTimestamp();
        owner.PowerOff();
        await WaitForTakeoverAsync(owner, at);
        var outcome = measure(owner, at);
        if (bed.VirtualIps.Count > 1 && bed.IpMonitor.FindAnnouncements(at, owner.MacAddress) is var (first, last))
            outcome = outcome with { FirstToLast = Stopwatch.GetElapsedTime(first, last) };
        PowerOn(owner);
        return outcome;
    }

    /// <summary>Measures the time until a client gets a page from the shared disk again, after the owner has halted.</summary>
    public async Task<RoundResult> MeasureServerHaltAsync(Action<EmulatedMachine> halt)
    {
        var owner = await WaitForStableOwnerAsync();
        var client = new WebClientProbe(bed);
        await client.WaitForResponseAsync(TakeoverTimeout, cancellationToken);
        SharedDisk.StopWrites(owner);
        var at = Stopwatch.GetTimestamp();
        halt(owner);
        var servedAt = await client.WaitForResponseAsync(TakeoverTimeout, cancellationToken);
        await Task.Delay(ObservationAfterTakeover, cancellationToken);
        var outcome = MeasureDowntime(at, at) with { Time = Stopwatch.GetElapsedTime(at, servedAt) };
        PowerOn(owner);
        return outcome;
    }

    public async Task<RoundResult> MeasureDaemonKillAsync()
    {
        var owner = await WaitForStableOwnerAsync();
        var at = SignalProcesses(system.GetDaemonProcesses(owner), LinuxSystemCalls.SignalKill);
        await WaitForTakeoverAsync(owner, at);
        await WaitUntilElapsedAsync(at, FaultDuration);
        var outcome = MeasureFailoverTime(owner, at);
        Restart(owner);
        return outcome;
    }

    public async Task<RoundResult> MeasureFreezeAsync()
    {
        var owner = await WaitForStableOwnerAsync();
        var daemon = system.GetDaemonProcesses(owner);
        var at = SignalProcesses(daemon, LinuxSystemCalls.SignalStop);
        await WaitForTakeoverAsync(owner, at);
        await WaitUntilElapsedAsync(at, FaultDuration);
        SignalProcesses(daemon, LinuxSystemCalls.SignalContinue);
        await Task.Delay(ObservationAfterRepair, cancellationToken);
        var outcome = MeasureFailoverTime(owner, at);
        Restart(owner);
        return outcome;
    }

    public async Task<RoundResult> MeasurePassiveNodePowerOffAsync()
    {
        var owner = await WaitForStableOwnerAsync();
        var other = bed.Machines.Where(machine => machine != owner).MinBy(machine => machine.PoweredOnAt)
            ?? throw new InvalidOperationException("the test bed has only one machine");
        var at = Stopwatch.GetTimestamp();
        other.PowerOff();
        await WaitUntilElapsedAsync(at, FaultDuration);
        var outcome = MeasureDowntime(at, at);
        PowerOn(other);
        return outcome;
    }

    public async Task<RoundResult> MeasureManualMoveAsync()
    {
        var owner = await WaitForStableOwnerAsync();
        var at = Stopwatch.GetTimestamp();
        system.MoveVirtualIp(bed, owner);
        await WaitForTakeoverAsync(owner, at);
        await FailoverTestBed.WaitUntilAsync(
            "another machine to become the only owner of the virtual IP", TakeoverTimeout,
            () => bed.FindSoleOwner(StableOwnerTime) is { } next && next != owner, cancellationToken);
        var outcome = MeasureDowntime(at, at);
        system.ClearMoveConstraint(bed, owner);
        if (system.GetDaemonProcesses(owner).Count == 0) Restart(owner);   // This system moves the virtual IP by stopping its daemon.
        return outcome;
    }

    /// <summary>Measures from the restart of the preferred machine, whose daemon was stopped, until it is the only owner again.</summary>
    public async Task<RoundResult> MeasureFailbackAsync()
    {
        await MeasureManualMoveAsync();
        var at = Stopwatch.GetTimestamp();
        await WaitForStableOwnerAsync();
        return MeasureDowntime(at, at);
    }

    public async Task<RoundResult> MeasureWebServerHangAsync()
    {
        var owner = await WaitForStableOwnerAsync();
        var client = new WebClientProbe(bed);
        await client.WaitForResponseAsync(TakeoverTimeout, cancellationToken);
        var server = owner.ListProcesses(WebServer.ProcessName);

        // The waits above end at a fixed time after the last repair, which also sets the phase of the health checks.
        await Task.Delay(WebServer.CheckInterval * Random.Shared.NextDouble(), cancellationToken);
        var at = SignalProcesses(server, LinuxSystemCalls.SignalStop);
        var servedAt = await client.WaitForResponseAsync(TakeoverTimeout, cancellationToken);
        await Task.Delay(ObservationAfterTakeover, cancellationToken);
        var outcome = MeasureDowntime(at, at) with { Time = Stopwatch.GetElapsedTime(at, servedAt) };

        // A system that restarts the server has already ended these processes.
        foreach (var process in owner.ListProcesses(WebServer.ProcessName).Intersect(server))
            LinuxSystemCalls.Signal(process, LinuxSystemCalls.SignalContinue);
        system.ClearFailures(owner);
        if (system.WebServerRole == WebServerRole.Managed) await WaitUntilElapsedAsync(servedAt, CrashLoopWindow);
        return outcome;
    }

    public async Task<RoundResult> MeasurePartitionHealAsync()
    {
        var (at, healed) = await PartitionAndHealAsync();
        return MeasureDowntime(at, healed);
    }

    /// <summary>
    /// Measures the healing of a two-node partition. Both nodes are configured to serve during the partition, so split-brain time counts
    /// only after the cluster has settled on one owner.
    /// </summary>
    public async Task<RoundResult> MeasureTwoNodePartitionHealAsync()
    {
        var (_, healed) = await PartitionAndHealAsync();
        var settled = Stopwatch.GetTimestamp();
        await WaitUntilElapsedAsync(settled, ObservationAfterRepair);
        return MeasureDowntime(settled, settled) with { Time = bed.IpMonitor.GetResultsSince(healed).GetLongestDowntime(healed) };
    }

    /// <summary>Counts downtime and split-brain time from the end of a partition in which both machines served.</summary>
    public async Task<RoundResult> MeasureSplitBrainAfterHealAsync()
    {
        var (_, healed) = await PartitionAndHealAsync();
        return MeasureDowntime(healed, healed);
    }

    private async Task<(long Cut, long Healed)> PartitionAndHealAsync()
    {
        var owner = await WaitForStableOwnerAsync();
        var at = Stopwatch.GetTimestamp();
        bed.Isolate(owner);
        await WaitForTakeoverAsync(owner, at);
        await WaitUntilElapsedAsync(at, FaultDuration);
        var healed = Stopwatch.GetTimestamp();
        bed.HealPartition();
        await WaitUntilElapsedAsync(healed, AfterHeal);
        await WaitForStableOwnerAsync();
        return (at, healed);
    }

    /// <summary>Waits until the cluster has formed and only one machine responds for the virtual IP. Returns that machine.</summary>
    private async Task<EmulatedMachine> WaitForStableOwnerAsync()
    {
        EmulatedMachine? owner = null;
        await FailoverTestBed.WaitUntilAsync("a stable cluster with one owner of the virtual IP", SettleTimeout, () =>
        {
            owner = bed.FindSoleOwner(StableOwnerTime);
            return owner is not null && bed.Machines.All(machine => HasBeenPoweredOnFor(machine, DaemonStartupTime))
                && HasBeenPoweredOnFor(owner, system.MinimumUptime)
                && system.IsSettled(bed, owner) && bed.FindSoleOwner(StableOwnerTime) == owner;
        }, cancellationToken, FailoverTestBed.SlowPollInterval);
        return owner ?? throw new InvalidOperationException("the wait for an owner succeeded, but there is no owner");
    }

    private static bool HasBeenPoweredOnFor(EmulatedMachine machine, TimeSpan time) =>
        Stopwatch.GetElapsedTime(machine.PoweredOnAt) >= time;

    /// <summary>
    /// Waits until a machine other than the previous owner has responded, and then for <see cref="ObservationAfterTakeover"/>.
    /// </summary>
    private async Task WaitForTakeoverAsync(EmulatedMachine previousOwner, long since)
    {
        await FailoverTestBed.WaitUntilAsync(
            $"a ping reply from a machine other than {previousOwner.Name}", TakeoverTimeout,
            () => bed.IpMonitor.GetResultsSince(since).GetFailoverTime(since, previousOwner.MacAddress) is not null, cancellationToken);
        await Task.Delay(ObservationAfterTakeover, cancellationToken);
    }

    /// <summary>Waits until <paramref name="length"/> has elapsed since the timestamp <paramref name="since"/>.</summary>
    private Task WaitUntilElapsedAsync(long since, TimeSpan length) =>
        length - Stopwatch.GetElapsedTime(since) is { Ticks: > 0 } rest ? Task.Delay(rest, cancellationToken) : Task.CompletedTask;

    private RoundResult MeasureFailoverTime(EmulatedMachine previousOwner, long since)
    {
        var answers = bed.IpMonitor.GetResultsSince(since);
        var first = answers.GetFailoverTime(since, previousOwner.MacAddress)
            ?? throw new InvalidOperationException("the wait for a ping reply succeeded, but no reply is recorded");
        return new RoundResult(first, answers.GetSplitBrainTime(), answers.EndsInSplitBrain(), answers.CountLostPings());
    }

    /// <param name="at">The timestamp from which split-brain time and lost pings are counted.</param>
    /// <param name="downtimeFrom">The timestamp from which downtime is counted.</param>
    private RoundResult MeasureDowntime(long at, long downtimeFrom)
    {
        var answers = bed.IpMonitor.GetResultsSince(at);
        return new RoundResult(
            answers.GetLongestDowntime(downtimeFrom), answers.GetSplitBrainTime(), answers.EndsInSplitBrain(), answers.CountLostPings());
    }

    private static long SignalProcesses(IReadOnlyList<int> processes, int signal)
    {
        if (processes.Count == 0) throw new InvalidOperationException("cannot send the signal: the program is not running");
        var at = Stopwatch.GetTimestamp();
        foreach (var process in processes) LinuxSystemCalls.Signal(process, signal);
        return at;
    }

    private void Restart(EmulatedMachine machine)
    {
        machine.PowerOff();
        PowerOn(machine);
    }

    private void PowerOn(EmulatedMachine machine) => machine.PowerOn(
        (system.WebServerRole == WebServerRole.OnEveryMachine ? WebServer.GetBootScript(bed) : "") + bed.Disk?.GetBootScript(machine)
        + system.GetBootScript(bed, machine));
}
