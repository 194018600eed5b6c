using System.Diagnostics;
using Membership.Bench.Failover.Systems;
using Membership.Namespaces;

namespace Membership.Bench.Failover;

/// <summary>Runs benchmark rounds on a test bed. Each round waits for a stable cluster with one owner of the virtual IP, injects a failure, measures its effect and repairs it.</summary>
internal sealed class Round(FailoverSystem system, TestBed bed, CancellationToken cancellationToken)
{
    /// <summary>The minimum duration of a fault that does not end by itself. The fault lasts longer if the failover takes longer.</summary>
    public static readonly TimeSpan FaultLength = TimeSpan.FromSeconds(6);

    private static readonly TimeSpan TakeOverLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan SettleLimit = TimeSpan.FromSeconds(90);

    /// <summary>How long to keep observing after a takeover, when two machines may still respond, and after a repair, when a further disruption may follow.</summary>
    private static readonly TimeSpan Aftermath = TimeSpan.FromSeconds(1), AfterRepair = TimeSpan.FromSeconds(3), AfterHeal = TimeSpan.FromSeconds(5);

    /// <summary>How long a machine must be the only responder to count as the owner of the virtual IP.</summary>
    private static readonly TimeSpan Steady = TimeSpan.FromSeconds(1);

    /// <summary>The time that a daemon needs after power-on to read its configuration and hear from its peers.</summary>
    private static readonly TimeSpan Awake = TimeSpan.FromSeconds(1.5);

    /// <summary>Installs the system on all machines, powers them on and waits until one of them owns the virtual IP.</summary>
    public async Task StartAsync()
    {
        foreach (var machine in bed.Machines) system.Install(bed, machine);
        foreach (var machine in bed.Machines) SwitchOn(machine);
        await system.PrepareAsync(bed, cancellationToken);
        await SettledAsync();
    }

    public async Task<Outcome> PowerOffAsync()
    {
        var owner = await SettledAsync();
        var at = Stopwatch.GetTimestamp();
        owner.Off();
        await NextOwnerAsync(owner, at);
        var outcome = FirstAnswer(owner, at);
        SwitchOn(owner);
        return outcome;
    }

    public async Task<Outcome> KillAsync()
    {
        var owner = await SettledAsync();
        var at = Signal(system.Daemon(owner), Native.SignalKill);
        await NextOwnerAsync(owner, at);
        await LastAsync(at, FaultLength);
        var outcome = FirstAnswer(owner, at);
        Restart(owner);
        return outcome;
    }

    public async Task<Outcome> FreezeAsync()
    {
        var owner = await SettledAsync();
        var daemon = system.Daemon(owner);
        var at = Signal(daemon, Native.SignalStop);
        await NextOwnerAsync(owner, at);
        await LastAsync(at, FaultLength);
        Signal(daemon, Native.SignalContinue);
        await Task.Delay(AfterRepair, cancellationToken);
        var outcome = FirstAnswer(owner, at);
        Restart(owner);
        return outcome;
    }

    public async Task<Outcome> OtherOffAsync()
    {
        var owner = await SettledAsync();
        var other = bed.Machines.Where(machine => machine != owner).MinBy(machine => machine.OnSince) ?? throw new InvalidOperationException("the test bed has only one machine");
        var at = Stopwatch.GetTimestamp();
        other.Off();
        await LastAsync(at, FaultLength);
        var outcome = Silence(at, at);
        SwitchOn(other);
        return outcome;
    }

    public async Task<Outcome> MoveAsync()
    {
        var owner = await SettledAsync();
        var at = Stopwatch.GetTimestamp();
        system.Move(bed, owner);
        await NextOwnerAsync(owner, at);
        await TestBed.UntilAsync("another machine to become the only owner of the virtual IP", TakeOverLimit, () => bed.Owner(Steady) is { } next && next != owner, cancellationToken);
        var outcome = Silence(at, at);
        system.AfterMove(bed, owner);
        if (system.Daemon(owner).Count == 0) Restart(owner);   // This system moves the virtual IP by stopping its daemon.
        return outcome;
    }

    public async Task<Outcome> HealAsync()
    {
        var (at, healed) = await CutAndHealAsync();
        return Silence(at, healed);
    }

    /// <summary>Measures the healing of a two-node partition. Both nodes are configured to serve during the partition, so split-brain time counts only after the cluster has settled on one owner.</summary>
    public async Task<Outcome> HealPairAsync()
    {
        var (_, healed) = await CutAndHealAsync();
        var settled = Stopwatch.GetTimestamp();
        await LastAsync(settled, AfterRepair);
        return Silence(settled, settled) with { Time = bed.Watch.Since(healed).LongestSilence(healed) };
    }

    private async Task<(long Cut, long Healed)> CutAndHealAsync()
    {
        var owner = await SettledAsync();
        var at = Stopwatch.GetTimestamp();
        bed.CutOff(owner);
        await NextOwnerAsync(owner, at);
        await LastAsync(at, FaultLength);
        var healed = Stopwatch.GetTimestamp();
        bed.Heal();
        await LastAsync(healed, AfterHeal);
        await SettledAsync();
        return (at, healed);
    }

    /// <summary>Waits until the cluster has formed and only one machine responds for the virtual IP. Returns that machine.</summary>
    private async Task<Machine> SettledAsync()
    {
        Machine? owner = null;
        await TestBed.UntilAsync("a stable cluster with one owner of the virtual IP", SettleLimit, () =>
        {
            owner = bed.Owner(Steady);
            return owner is not null && bed.Machines.All(machine => IsOnFor(machine, Awake)) && IsOnFor(owner, system.Rest)
                && system.IsSettled(bed, owner) && bed.Owner(Steady) == owner;
        }, cancellationToken, TestBed.SlowPace);
        return owner ?? throw new InvalidOperationException("the wait for an owner succeeded, but there is no owner");
    }

    private static bool IsOnFor(Machine machine, TimeSpan time) => Stopwatch.GetElapsedTime(machine.OnSince) >= time;

    /// <summary>Waits until a machine other than the previous owner has responded, and then for <see cref="Aftermath"/>.</summary>
    private async Task NextOwnerAsync(Machine before, long since)
    {
        await TestBed.UntilAsync($"a ping reply from a machine other than {before.Name}", TakeOverLimit, () => bed.Watch.Since(since).FirstAnswer(since, before.Card) is not null, cancellationToken);
        await Task.Delay(Aftermath, cancellationToken);
    }

    /// <summary>Waits until <paramref name="length"/> has elapsed since the timestamp <paramref name="since"/>.</summary>
    private Task LastAsync(long since, TimeSpan length) =>
        length - Stopwatch.GetElapsedTime(since) is { Ticks: > 0 } rest ? Task.Delay(rest, cancellationToken) : Task.CompletedTask;

    private Outcome FirstAnswer(Machine before, long since)
    {
        var answers = bed.Watch.Since(since);
        var first = answers.FirstAnswer(since, before.Card) ?? throw new InvalidOperationException("the wait for a ping reply succeeded, but no reply is recorded");
        return new Outcome(first, answers.TwoOwners(), answers.EndsWithTwoOwners(), answers.Lost());
    }

    /// <param name="at">The timestamp from which split-brain time and lost pings are counted.</param>
    /// <param name="silentFrom">The timestamp from which downtime is counted.</param>
    private Outcome Silence(long at, long silentFrom)
    {
        var answers = bed.Watch.Since(at);
        return new Outcome(answers.LongestSilence(silentFrom), answers.TwoOwners(), answers.EndsWithTwoOwners(), answers.Lost());
    }

    private static long Signal(IReadOnlyList<int> daemon, int signal)
    {
        if (daemon.Count == 0) throw new InvalidOperationException("cannot send the signal: the daemon is not running");
        var at = Stopwatch.GetTimestamp();
        foreach (var process in daemon) Native.Signal(process, signal);
        return at;
    }

    private void Restart(Machine machine)
    {
        machine.Off();
        SwitchOn(machine);
    }

    private void SwitchOn(Machine machine) => machine.On(system.Boot(bed, machine));
}
