namespace Membership.EndToEnd.Generative;

/// <summary>Operator commands and configuration changes. Each declares the services that it may stop or restart.</summary>
internal static class Operations
{
    /// <summary>States during which a fault may strike. Each returns the command that ends it.</summary>
    public static IReadOnlyList<Func<Round, Task<string>>> States { get; } = [StandbyAsync, HoldAsync, StopAsync, DrainAsync, PinAsync];

    /// <summary>Commands and configuration changes that are complete in themselves.</summary>
    public static IReadOnlyList<Step> Commands { get; } =
    [
        new("switchover", static async round => await round.TypeAsync(await MoveAsync(round, Service.Database))),
        new("restart-resource", static round => RestartAsync(round, round.Choose(Service.Web, Service.Writer, Service.Database))),
        new("restart-daemon", static round => round.TypeAsync(round.Node, "systemctl restart membershipd")),
        new("rotate-key", static round => round.TypeAsync("mbr key rotate")),
        new("stop-node", StopNodeAsync),
        new("fence", FenceAsync),
        new("change-environment", static round => ChangeEnvironmentAsync(round, round.Choose(Service.Web, Service.Writer))),
        new("add-and-remove", AddAndRemoveAsync),
        new("change-postgresql", ChangeDatabaseAsync),
        new("change-while-disconnected", static round => Faults.WhileDisconnectedAsync(round, () => ChangeDatabaseAsync(round))),
        new("change-balancer", static round =>
            round.TypeAsync($"mbr resource set farm health.every={round.Random.Next(500, 1500)}ms --yes")),
        new("change-timing", static round => round.TypeAsync(
            $"sed -i '/^timing:/d; 1i timing: {{ token: 1s, grace: {round.Random.Next(8000, 9000)}ms }}' /etc/membership/membership.yaml; "
            + "mbr config apply --yes")),
    ];

    public static string GetResourceName(Service service) => service switch
    {
        Service.Web => "web",
        Service.Writer => "writer",
        Service.Database => "db",
        Service.Backend => "backend",
        _ => throw new ArgumentOutOfRangeException(nameof(service), service, "not a resource"),
    };

    private static async Task<string> StandbyAsync(Round round)
    {
        var node = round.Choose(round.Node, round.Neighbour);
        round.AllowEnd(Service.Resources, node);
        await round.TypeAsync($"mbr node standby {node}");
        return $"mbr node online {node}";
    }

    private static async Task<string> HoldAsync(Round round)
    {
        var name = GetResourceName(round.Choose(Service.Web, Service.Writer, Service.Database));
        await round.TypeAsync($"mbr resource hold {name}");
        return $"mbr resource release {name}";
    }

    private static async Task<string> StopAsync(Round round)
    {
        round.Stopped = round.Choose(Service.Web, Service.Writer, Service.Database);
        round.AllowEnd(round.Stopped, round.Lab.Names);
        await round.TypeAsync($"mbr resource stop {GetResourceName(round.Stopped)}");
        return $"mbr resource start {GetResourceName(round.Stopped)}";
    }

    private static async Task<string> DrainAsync(Round round)
    {
        var server = $"10.0.0.{round.Random.Next(1, 4)}";
        await round.TypeAsync($"mbr balancer disable farm {server}");
        return $"mbr balancer enable farm {server}";
    }

    /// <summary>Until the move is cancelled, the service returns to that node from wherever a fault has sent it.</summary>
    private static Task<string> PinAsync(Round round)
    {
        var service = round.Choose(Service.Web, Service.Writer);
        round.AllowEnd(service, round.Lab.Names);
        return MoveAsync(round, service);
    }

    private static async Task<string> MoveAsync(Round round, Service service)
    {
        var owner = round.GetOwner(service);
        round.AllowEnd(service, owner);
        await round.TypeAsync($"mbr resource move {GetResourceName(service)} {round.GetNodeAfter(owner, round.Choose(1, 2))}");
        return $"mbr resource move {GetResourceName(service)}";
    }

    private static Task RestartAsync(Round round, Service service)
    {
        round.AllowEnd(service, service == Service.Database ? round.Lab.Names : [round.GetOwner(service)]);
        return round.TypeAsync($"mbr resource restart {GetResourceName(service)}");
    }

    private static async Task StopNodeAsync(Round round)
    {
        round.AllowEnd(Service.All, round.Node);
        await round.TypeAsync(round.Node, "systemctl stop membershipd");
        await round.EndureAsync($"{round.Node} stays stopped", 1, 12);
        await round.TypeAsync(round.Node, "systemctl start membershipd");
    }

    private static async Task FenceAsync(Round round)
    {
        round.AllowFencing(round.Node);
        await round.TypeAsync($"mbr fence off {round.Node} --yes {round.Node}");
        await round.TypeAsync($"mbr fence on {round.Node}");
    }

    private static async Task ChangeEnvironmentAsync(Round round, Service service)
    {
        round.AllowEnd(service, round.GetOwner(service));
        await round.TypeAsync($"mbr resource set {GetResourceName(service)} environment.RELEASE=r{round.Random.Next()} --yes");
        if (round.Choose(true, false)) await round.TypeAsync("mbr config rollback --yes");
    }

    private static async Task AddAndRemoveAsync(Round round)
    {
        var leader = round.Choose("web-ip", "disk", "db");
        await round.TypeAsync($"mbr resource add exporter process 'command=[/usr/bin/sleep, infinity]' with={leader} --yes");
        await round.TypeAsync("mbr resource remove exporter --yes");
    }

    private static Task ChangeDatabaseAsync(Round round) =>
        round.TypeAsync($"mbr resource set db parameters.work_mem={round.Random.Next(1000, 9000)}kB --yes");
}
