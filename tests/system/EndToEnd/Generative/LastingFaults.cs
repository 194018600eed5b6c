using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>Faults that nobody repairs, so that one of them ends a run. Each takes the round's node away for good.</summary>
internal static class LastingFaults
{
    public static IReadOnlyList<Step> All { get; } =
    [
        new("lasting-power-loss", static round => LosePowerAsync(round, failingActions: "on")),
        new("lasting-power-loss-with-device", static round => LosePowerAsync(round, failingActions: "")),
        new("lasting-cable", SilenceCableAsync),
        new("lasting-shutdown", static round => ShutDownAsync(round, round.Node)),
        new("lasting-blackout", LoseAllPowerAsync),
        new("lasting-ups", ShutDownAllAsync),
    ];

    private static Task LosePowerAsync(Round round, string failingActions)
    {
        round.AllowFencing(round.Node);
        BreakFenceDevice(round, failingActions);
        round.Log($"{round.Node} is dead");
        return Task.Run(() => round.Lab.Crash(round.Node));
    }

    private static Task SilenceCableAsync(Round round)
    {
        round.AllowFencing(round.Node);
        round.Log($"the cable of {round.Node} is silent");
        return Task.Run(() => Faults.Disconnect(round));
    }

    private static async Task ShutDownAsync(Round round, string host)
    {
        round.AllowEnd(Service.All, host);
        await round.TypeAsync(host, "systemctl poweroff");
        await Eventually.HoldsAsync($"the shutdown of {host}", TimeSpan.FromMinutes(2), () => round.Lab.Execute(host, "true").Code != 0);
        round.Lab.PowerOff(host);
    }

    private static Task LoseAllPowerAsync(Round round)
    {
        round.AllowFencing(round.Node);
        round.AllowEnd(Service.All, round.Lab.Names);
        BreakFenceDevice(round, failingActions: "on");
        round.Log("all hosts lose power");
        foreach (var host in round.Lab.Names) round.Lab.Crash(host);
        return BootOthersAsync(round);
    }

    /// <summary>The second shutdown ends the quorum, so the last host has served nothing alone.</summary>
    private static async Task ShutDownAllAsync(Round round)
    {
        round.AllowEnd(Service.All, round.Lab.Names);
        foreach (var host in (string[])[round.Neighbour, round.Console, round.Node]) await ShutDownAsync(round, host);
        await BootOthersAsync(round);
    }

    private static Task BootOthersAsync(Round round)
    {
        round.Log($"all hosts but {round.Node} boot");
        return Task.WhenAll(Task.Run(() => round.Lab.PowerOn(round.Neighbour)), Task.Run(() => round.Lab.PowerOn(round.Console)));
    }

    /// <summary>Makes the node's device fail these actions, or all if none is named. A fencing would otherwise boot the host.</summary>
    private static void BreakFenceDevice(Round round, string failingActions)
    {
        round.Log($"the fence device of {round.Node} fails {(failingActions == "" ? "every action" : $"the action {failingActions}")}");
        File.WriteAllText(Path.Join(round.Lab.SharedDirectory, "power-strip", $"dead.{round.Node}"), failingActions);
    }
}
