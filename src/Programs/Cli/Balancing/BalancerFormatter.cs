using Membership.Cli.Resources;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Balancing;

/// <summary>Formats balancers and their servers as text.</summary>
internal static class BalancerFormatter
{
    public static Screen Draw(Terminal terminal, ResourceFormatter text, IReadOnlyList<ResourceStatus> resources)
    {
        var screen = new Screen(terminal);
        if (resources.Count == 0) screen.AddLine(new StyledSpan("No resource of type balancer is configured."));
        foreach (var resource in resources)
        {
            var balancer = resource.Balancer;
            var persistence = DurationAndSizeText.FormatDuration(TimeSpan.FromMilliseconds(balancer.PersistenceMs));
            var ports = string.Join(',', balancer.Ports.Select(static port => $"{port}").Concat(balancer.PortRanges));
            if (screen.Height > 0) screen.AddLine();
            screen.AddLine(new StyledSpan(
                $"{resource.Name} is {text.FormatState(resource)}: {balancer.Address} {balancer.Protocol} "
                + $"{ports}, {balancer.Method}, {balancer.Scheduler}"
                + (balancer.PersistenceMs > 0 ? $", persistence {persistence}" : "")
                + (balancer.MinServers > 1 ? $", at least {balancer.MinServers} servers" : "")));
            var table = new Table("SERVER", "MODE", "HEALTH", "WEIGHT", "CONNECTIONS");
            foreach (var server in balancer.Servers) table.AddRow(CreateRow(balancer, server));
            table.WriteTo(screen);
            foreach (var server in balancer.Servers.Where(static each => each.Failure.Length > 0))
                screen.AddLine(new StyledSpan($"{server.Name} is down: {server.Failure}", TextStyle.Bad));
        }

        return screen;
    }

    public static string Describe(ResourceStatus resource, BalancerServer server) =>
        $"{server.Name} is {FormatMode(server)} in {resource.Name}: weight {server.Weight}, "
        + (server.Applied ? Plural.Format((int)server.Connections, "connection") : "not yet applied")
        + (server.Failure.Length > 0 ? $"; its health check fails: {server.Failure}" : "");

    private static StyledSpan[] CreateRow(BalancerStatus balancer, BalancerServer server) =>
    [
        new(server.Name),
        new(
            FormatMode(server) + (server is { Fallback: true, Serving: true } ? " (in use)" : ""),
            server.Mode == BalancerServerMode.Enabled ? TextStyle.Normal : TextStyle.Warning),
        new(FormatHealth(server) ?? "-", server.Health == BalancerServerHealth.Down ? TextStyle.Bad : TextStyle.Normal),
        new(server.Weight == server.ConfiguredWeight ? $"{server.Weight}" : $"{server.Weight} (file: {server.ConfiguredWeight})"),
        new(balancer.Observed ? $"{server.Connections}" : "-"),
    ];

    public static string FormatMode(BalancerServer server) => server.Fallback ? "fallback" : server.Mode.ToString().ToLowerInvariant();

    public static string? FormatHealth(BalancerServer server) =>
        server.Health switch { BalancerServerHealth.Up => "up", BalancerServerHealth.Down => "down", _ => null };
}
