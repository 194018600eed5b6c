using System.Diagnostics;

namespace Membership.EndToEnd.Generative;

/// <summary>
/// Disturbances and failures. Each declares the harm that docs/guide/failures.md allows for it, and is repaired at its end.
/// </summary>
internal static class Faults
{
    /// <summary>Durations in seconds: well below <c>link_down</c>, between the lease and the grace, and beyond the grace.</summary>
    private static readonly (double Min, double Max) Hiccup = (0.1, 0.25), Brief = (1, 4), Long = (11, 15);

    public static IReadOnlyList<Func<Round, Task>> All { get; } =
    [
        static round => SilenceSwitchAsync(round, Hiccup, 0),
        static round => SilenceSwitchAsync(round, Brief, Service.Lock),
        static round => SilenceSwitchAsync(round, Long, Service.Resources | Service.Lock),
        static round => SilenceCableAsync(round, Hiccup),
        static round => SilenceCableAsync(round, Brief),
        static round => SilenceCableAsync(round, Long),
        static round => PauseAsync(round, Hiccup),
        static round => PauseAsync(round, Brief),
        static round => PauseAsync(round, Long),
        LosePacketsAsync,
        SeparateTwoNodesAsync,
        static round => LosePowerAsync(round, [round.Node]),
        static round => LosePowerAsync(round, round.Choose<IReadOnlyList<string>>([round.Node, round.Neighbour], round.Machines.Names)),
        KillDaemonAsync,
        static round => round.TypeAsync(round.Node, "pkill -KILL -f 'membership-[k]eeper(.dll)? '"),
        static round => SignalAsync(round, round.Choose(Service.Web, Service.Backend), "KILL"),
        static round => SignalAsync(round, Service.Writer, "KILL"),
        static round => SignalAsync(round, Service.Database, "KILL"),
        static round => SignalAsync(round, Service.Web, "STOP"),
    ];

    /// <summary>Disconnects the round's node and runs an action once the others have noticed.</summary>
    public static async Task WhileDisconnectedAsync(Round round, Func<Task> action)
    {
        round.AllowFencing(round.Node);   // The action has no time limit.
        round.Machines.Drop(MatchCable(round));
        await round.EndureAsync($"the cable of {round.Node} is silent", Brief.Min, Brief.Max);
        await action();
        round.Machines.StopDropping();
    }

    private static Task SilenceSwitchAsync(Round round, (double, double) duration, Service mayEnd)
    {
        round.AllowEnd(mayEnd, round.Machines.Names);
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
        var (one, other) = (round.Machines.GetPort(round.Node), round.Machines.GetPort(round.Neighbour));
        return DropAsync(round, $"packets from {round.Node} to {round.Neighbour} are lost", Brief, $"iifname {one} oifname {other}");
    }

    private static async Task DropAsync(Round round, string fault, (double Min, double Max) duration, params string[] matches)
    {
        round.Machines.Drop(matches);
        await round.EndureAsync(fault, duration.Min, duration.Max);
        round.Machines.StopDropping();
    }

    private static async Task PauseAsync(Round round, (double Min, double Max) duration)
    {
        AllowForAbsence(round, duration);
        await round.Machines.SetFrozenAsync(round.Node, isFrozen: true);
        await round.EndureAsync($"{round.Node} is paused", duration.Min, duration.Max);
        await round.Machines.SetFrozenAsync(round.Node, isFrozen: false);
        round.Pause = (round.Node, Stopwatch.GetTimestamp());
    }

    private static async Task LosePowerAsync(Round round, IReadOnlyList<string> hosts)
    {
        round.AllowFencing(hosts);
        if (hosts.Count > 1) round.AllowEnd(Service.All, round.Machines.Names);   // The survivor has no quorum.
        foreach (var host in hosts) await round.Machines.CrashAsync(host);
        await round.EndureAsync($"the power of {string.Join(" and ", hosts)} is lost", Brief.Min, Long.Max);
        foreach (var host in hosts) await round.Machines.RebootAsync(host);
    }

    private static Task KillDaemonAsync(Round round)
    {
        round.AllowEnd(Service.Ordinary, round.Node);
        return round.TypeAsync(round.Node, "kill -KILL $(cat /run/membershipd.pid); sleep 1; systemctl start membershipd");
    }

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
        [$"iifname {round.Machines.GetPort(round.Node)}", $"oifname {round.Machines.GetPort(round.Node)}"];
}
