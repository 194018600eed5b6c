using Membership.Failover;
using Membership.KeeperContract;
using Membership.Quorum;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;
using static Membership.Simulation.Runs.SimulationRun;

namespace Membership.Simulation.Workloads;

/// <summary>The faults and operator actions of <see cref="ServingWorkload"/>. Each lasts until another step undoes it.</summary>
internal sealed class LastingSteps(SimulationRun run, ObservedHosts observed)
{
    /// <summary>
    /// What a host does after all have stopped: it boots, stays off, hangs in its boot, or runs with or without its daemon.
    /// </summary>
    private const string Fates = "bohds";

    private static readonly string[] Kinds =
    [
        "stop", "shutdown", "reboot", "power-loss", "hang", "kill", "boot", "boot", "restart", "restart", "crash", "cut", "join", "standby",
        "online", "blackout", "cluster-stop", "one-by-one",
    ];

    private static readonly string[] WitnessKinds = ["witness-off", "witness-restart", "witness-restart"];

    /// <summary>Most lasting faults hit the same host, or few runs would keep a majority.</summary>
    private readonly int _victim = run.Settings.Stream("victim").Next(run.Hosts.Count);

    private bool _isFirst = true;

    public void Play(Step step)
    {
        if (!_isFirst) observed.Wait(step.Time("after", 0.5, 12, plain: 40, share: 0.25));
        _isFirst = false;
        var kind = step.Pick<string>("do", run.Witness is null ? Kinds : [.. Kinds, .. WitnessKinds]);
        run.World.TraceSink?.Invoke($"---- {kind} begins");
        observed.Outlooks.OnFault();
        if (kind is "blackout" or "cluster-stop" or "one-by-one") StopAll(kind, step);
        else if (WitnessKinds.Contains(kind)) SetWitness(isUp: kind != "witness-off");
        else Apply(kind, ChooseHost(step, prefersVictim: kind is not ("reboot" or "restart" or "crash" or "standby" or "online")), step);
    }

    public static void Boot(SimulatedHost host)
    {
        host.StatusWhileDown = null;
        if (host.IsPoweredOffByFencing) host.PowerOnManually();
        host.Start(hasDisk: true);
    }

    /// <param name="status">What the host's fence devices report from now on; null as for a loss of mains power.</param>
    public static void PowerOff(SimulatedHost host, PowerStatus? status)
    {
        host.StatusWhileDown = status;
        host.LosePower();
    }

    public void SetCut(SimulatedHost host, bool isCut)
    {
        if (observed[host].IsCut == isCut) return;
        observed[host].IsCut = isCut;
        ChangeCut(run, host, isCut);
        run.Witness?.SetReachable(host.NodeIndex, observed.IsWitnessUp && !isCut);
    }

    /// <summary>Cuts a host off from all others, or ends one such cut.</summary>
    public static void ChangeCut(SimulationRun run, SimulatedHost host, bool isCut)
    {
        foreach (var other in run.Hosts.Where(other => other != host))
        {
            run.World.Network.ChangeLinkBlockCount(host.NodeIndex, other.NodeIndex, 0, isCut ? 1 : -1);
            run.World.Network.ChangeLinkBlockCount(other.NodeIndex, host.NodeIndex, 0, isCut ? 1 : -1);
        }
    }

    private SimulatedHost ChooseHost(Step step, bool prefersVictim)
    {
        step.Text("node", null, random => $"{1 + (prefersVictim && random.Chance(0.8) ? _victim : random.Next(run.Hosts.Count))}");
        return step.Host();
    }

    private void Apply(string kind, SimulatedHost host, Step step)
    {
        switch (kind)
        {
            case "stop": Stop(host); break;
            case "shutdown" or "reboot" when host.HasMainsPower:
                Stop(host);
                PowerOff(host, PowerStatus.Off);
                if (kind == "shutdown") break;
                observed.Wait(5 * Second);
                Boot(host);
                break;
            case "power-loss": PowerOff(host, null); break;
            case "hang": PowerOff(host, PowerStatus.On); break;
            case "kill": host.Crash(); break;
            case "boot": Boot(host); break;
            case "restart" or "crash" when host.IsRunning:
                RestartDaemon(host, isCrash: kind == "crash", step.Time("for", 0.1, 3, plain: 0.5, share: 0.5));
                break;
            case "cut" or "join": SetCut(host, kind == "cut"); break;

            // The command is typed on the host itself, so that it never has to guess what it has missed.
            case "standby" or "online" when host.Node is { Resources.IsPrimary: true } node:
                host.SubmitOperatorCommand(new Operation.Standby(host.Id, kind == "standby"), timeout: Second);
                observed[host].IsStandby |= kind == "standby";
                observed.Wait(2 * Second);
                observed[host].IsStandby = node.Resources.Standby.Contains(host.Id);
                break;
            default: break;   // the step does not apply to this host now
        }
    }

    private void RestartDaemon(SimulatedHost host, bool isCrash, long pause)
    {
        var (began, isServingPair) = (run.World.Now, run.Quorum.Mode == QuorumMode.TwoNode && host.HoldsResource(ReplicatedDatabase.Name));
        if (isCrash) host.Crash();
        else host.StopForRestart();
        AwaitExit(host);
        observed.Wait(pause);
        if (host.WasOffSince(began)) return;

        // The oracle would count the restart as a pause, after which the last node of a pair has to wait.
        if (isServingPair && !isCrash && !host.Keeper.HasLease)
            throw new InvariantViolationException("I113", $"the lease of node {host.Id} has ended during an orderly restart");
        host.Start(hasDisk: true);
    }

    private void StopAll(string kind, Step step)
    {
        var fates = step.Text("fates", null, random => string.Concat(run.Hosts.Select(host =>
            host.NodeIndex == _victim ? Fates[random.Next(kind == "blackout" ? 3 : Fates.Length)] : 'b')));
        var order = step.Text("order", "", random => kind == "one-by-one" ? DrawOrder(random) : "");
        var hosts = run.Hosts.OrderBy(host => order.IndexOf($"{host.Id}", StringComparison.Ordinal)).ToList();
        var (restartsWitness, wasWhole) = (run.Witness is not null && step.Flag("witness-too", 0.5), observed.IsWhole);
        var pause = kind == "one-by-one" ? step.Time("pause", 0.1, 15, plain: 0, share: 0.5) : 0;
        if (kind == "cluster-stop" && hosts.Find(static host => host.Node is { Quorum.IsQuorate: true }) is { } console)
        {
            console.StopCluster();
            observed.Wait(Second);
            hosts.ForEach(AwaitExit);
        }

        foreach (var host in hosts)
        {
            if (kind != "blackout") Stop(host);
            if (GetFate(host) is 'b' or 'o') PowerOff(host, kind == "blackout" ? null : PowerStatus.Off);
            if (GetFate(host) == 'h') PowerOff(host, PowerStatus.On);
            observed.Wait(pause);
        }

        if (wasWhole) CheckCopiesAreLevel(kind == "one-by-one" ? hosts[^CountLastQuorum()..] : hosts);
        if (wasWhole && kind == "cluster-stop") hosts.ForEach(host => observed[host].FencingsAtClusterStop = host.TimesFenced);
        if (restartsWitness) SetWitness(isUp: false);
        observed.Wait(20 * Second);
        if (restartsWitness) SetWitness(isUp: true);
        foreach (var host in run.Hosts.Where(host => GetFate(host) is 'b' or 'd')) Boot(host);

        char GetFate(SimulatedHost host) => fates.PadRight(run.Hosts.Count, 'b')[host.NodeIndex];
    }

    private string DrawOrder(SeededRandom random) =>
        string.Concat(run.Hosts.Select(static host => host.Id).OrderBy(_ => random.NextUInt64()));

    private int CountLastQuorum() => run.Quorum is { Mode: QuorumMode.TwoNode } or { WitnessVotes: > 0 } ? 1 : (run.Hosts.Count / 2) + 1;

    /// <summary>The oracle would accept any outage whose data is elsewhere, so it cannot see a stop that leaves a copy behind.</summary>
    private void CheckCopiesAreLevel(List<SimulatedHost> lastQuorum)
    {
        var inSync = lastQuorum.FindAll(host => observed[host] is { IsStandby: false, OutOfStep: not Verdict.JustPromoted });
        if (inSync.Find(host => !observed.HasAllWrites(host)) is { } behind)
            throw new InvariantViolationException("I113", $"the primary has acknowledged writes without node {behind.Id} during the stop");
    }

    private void Stop(SimulatedHost host)
    {
        observed.Outlooks.OnFault();
        host.StopCleanly();
        AwaitExit(host);
    }

    private void AwaitExit(SimulatedHost host) => observed.Wait(150 * Second, () => !host.IsLeaving);

    private void SetWitness(bool isUp)
    {
        if (isUp) run.Witness?.Restart();
        if (isUp) observed.OnWitnessRestarted();
        observed.IsWitnessUp = isUp;
        foreach (var host in run.Hosts) run.Witness?.SetReachable(host.NodeIndex, isUp && !observed[host].IsCut);
    }
}
