using System.Diagnostics;

namespace Membership.EndToEnd.Generative;

/// <summary>
/// Disturbances and failures. Each declares the harm that docs/guide/failures.md allows for it, and is repaired at its end.
/// </summary>
internal static class Faults
{
    /// <summary>Durations in seconds: well below <c>link_down</c>, between the lease and the grace, and beyond the grace.</summary>
    private static readonly (double Min, double Max) Hiccup = (0.1, 0.25), Brief = (1, 4), Long = (11, 15);

    public static IReadOnlyList<Step> All { get; } =
    [
        new("switch-hiccup", static round => SilenceSwitchAsync(round, Hiccup, 0)),
        new("switch-brief", static round => SilenceSwitchAsync(round, Brief, Service.Lock)),
        new("switch-long", static round => SilenceSwitchAsync(round, Long, Service.Resources | Service.Lock)),
        new("cable-hiccup", static round => SilenceCableAsync(round, Hiccup)),
        new("cable-brief", static round => SilenceCableAsync(round, Brief)),
        new("cable-long", static round => SilenceCableAsync(round, Long)),
        new("pause-hiccup", static round => PauseAsync(round, Hiccup)),
        new("pause-brief", static round => PauseAsync(round, Brief)),
        new("pause-long", static round => PauseAsync(round, Long)),
        new("packet-loss", LosePacketsAsync),
        new("one-way-loss", SeparateTwoNodesAsync),
        new("power-loss", static round => LosePowerAsync(round, [round.Node])),
        new("wide-power-loss", static round =>
            LosePowerAsync(round, round.Choose<IReadOnlyList<string>>([round.Node, round.Neighbour], round.Lab.Names))),
        new("kill-daemon", KillDaemonAsync),
        new("kill-keeper", static round => round.TypeAsync(round.Node, FormatKill("membership-keeper"))),
        new("kill-nginx", static round => SignalAsync(round, round.Choose(Service.Web, Service.Backend), "KILL")),
        new("kill-writer", static round => SignalAsync(round, Service.Writer, "KILL")),
        new("kill-postgresql", static round => SignalAsync(round, Service.Database, "KILL")),
        new("hang-nginx", static round => SignalAsync(round, Service.Web, "STOP")),
    ];

    /// <summary>Disconnects the round's node and runs an action once the others have noticed.</summary>
    public static async Task WhileDisconnectedAsync(Round round, Func<Task> action)
    {
        round.AllowFencing(round.Node);   // The action has no time limit.
        Disconnect(round);
        await round.EndureAsync($"the cable of {round.Node} is silent", Brief.Min, Brief.Max);
        await action();
        round.Lab.Heal();
    }

    /// <summary>Silences the cable of the round's node.</summary>
    public static void Disconnect(Round round) => Drop(round, MatchCable(round));

    private static Task SilenceSwitchAsync(Round round, (double, double) duration, Service mayEnd)
    {
        round.AllowEnd(mayEnd, round.Lab.Names);
        return DropAsync(round, "the switch is silent", duration, "");
    }

    private static Task SilenceCableAsync(Round round, (double, double) duration)
    {
        AllowForAbsence(round, duration);
        return DropAsync(round, $"the cable of {round.Node} is silent", duration, MatchCable(round));
    }

    private static Task LosePacketsAsync(Round round)
    {
        var percent = round.Random.Next(1, 6);
        return DropAsync(
            round, $"the cable of {round.Node} loses {percent} % of the packets", Long,
            [.. MatchCable(round).Select(match => $"{match} numgen random mod 100 < {percent}")]);
    }

    /// <summary>Both nodes still reach the third, and the cluster may exclude either of them.</summary>
    private static Task SeparateTwoNodesAsync(Round round)
    {
        round.AllowEnd(Service.Ordinary, round.Node, round.Neighbour);
        return DropAsync(
            round, $"packets from {round.Node} to {round.Neighbour} are lost", Brief,
            $"iifname {round.Node}-eth0 oifname {round.Neighbour}-eth0");
    }

    private static async Task DropAsync(Round round, string fault, (double Min, double Max) duration, params string[] matches)
    {
        Drop(round, matches);
        await round.EndureAsync(fault, duration.Min, duration.Max);
        round.Lab.Heal();
    }

    /// <summary>Lets ARP pass, so that the observer still sees who answers for a virtual IP.</summary>
    private static void Drop(Round round, string[] matches) => round.Lab.Drop(matches.Select(static match => $"ether type ip {match}"));

    private static async Task PauseAsync(Round round, (double Min, double Max) duration)
    {
        AllowForAbsence(round, duration);
        round.Lab.SetPaused(round.Node, isPaused: true);
        await round.EndureAsync($"{round.Node} is paused", duration.Min, duration.Max);
        round.Lab.SetPaused(round.Node, isPaused: false);
        round.Pause = (round.Node, Stopwatch.GetTimestamp());
    }

    private static async Task LosePowerAsync(Round round, IReadOnlyList<string> hosts)
    {
        round.AllowFencing(hosts);
        if (hosts.Count > 1) round.AllowEnd(Service.All, round.Lab.Names);   // The survivor has no quorum.
        foreach (var host in hosts) round.Lab.Crash(host);
        await round.EndureAsync($"the power of {string.Join(" and ", hosts)} is lost", Brief.Min, Long.Max);
        foreach (var host in hosts) round.Lab.Boot(host);
    }

    private static Task KillDaemonAsync(Round round)
    {
        round.AllowEnd(Service.Ordinary, round.Node);
        return round.TypeAsync(round.Node, FormatKill("membershipd"));
    }

    private static string FormatKill(string unit) => $"systemctl kill --signal KILL --kill-whom main {unit}";

    /// <summary>Kills or hangs a service, and waits until its process is gone.</summary>
    private static async Task SignalAsync(Round round, Service service, string signal)
    {
        var host = service is Service.Web or Service.Writer ? round.Census.FindOwner(service) : round.Node;
        if (host is null || round.Census.FindInstance(service, host) is not { } instance) return;   // The operator has stopped it.
        round.AllowEnd(service, host);
        if (service == Service.Database) round.AllowRewinds();
        round.Log($"{service} on {host} gets SIG{signal}");
        instance.Signal(signal);
        await round.EndureAsync("nobody intervenes", Long.Min, Long.Max);
        if (signal == "STOP" && round.Census.FindInstance(service, host) == instance) instance.Signal("CONT");   // It is on hold.
        await round.TypeAsync($"mbr resource clear {Operations.GetResourceName(service)}");
    }

    private static void AllowForAbsence(Round round, (double, double) duration)
    {
        if (duration == Brief) round.AllowEnd(Service.Ordinary, round.Node);
        if (duration == Long) round.AllowFencing(round.Node);
    }

    private static string[] MatchCable(Round round) =>
        [$"iifname {round.Node}-eth0", $"oifname {round.Node}-eth0"];
}
