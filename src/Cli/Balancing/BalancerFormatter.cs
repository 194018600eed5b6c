using System.Text.Json;
using Membership.Cli.Resources;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Balancing;

/// <summary>Formats balancers and their servers as text and as JSON.</summary>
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
            if (screen.Height > 0) screen.AddLine();
            screen.AddLine(new StyledSpan(
                $"{resource.Name} is {text.FormatState(resource)}: {balancer.Address} {balancer.Protocol} "
                + $"{string.Join(',', balancer.Ports)}, {balancer.Method}, {balancer.Scheduler}"
                + (balancer.PersistenceMs > 0 ? $", persistence {persistence}" : "")));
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

    public static void WriteFields(Utf8JsonWriter json, ResourceFormatter text, ResourceStatus resource)
    {
        var balancer = resource.Balancer;
        json.WriteString("name", resource.Name);
        json.WriteString("state", resource.State.ToString().ToLowerInvariant());
        json.WriteString("director", resource.Owner == 0 ? null : text.GetNodeName(resource.Owner));
        json.WriteString("address", balancer.Address);
        json.WriteArray("ports", balancer.Ports, json.WriteNumberValue);
        json.WriteString("protocol", balancer.Protocol);
        json.WriteString("method", balancer.Method);
        json.WriteString("scheduler", balancer.Scheduler);
        json.WriteNumber("persistence_ms", balancer.PersistenceMs);
        json.WriteObjects("servers", balancer.Servers, server => WriteFields(json, balancer, server));
    }

    public static void WriteFields(Utf8JsonWriter json, BalancerStatus balancer, BalancerServer server)
    {
        json.WriteString("server", server.Name);
        json.WriteString("mode", FormatMode(server));
        json.WriteString("health", FormatHealth(server));
        json.WriteString("failure", server.Failure.Length > 0 ? server.Failure : null);
        json.WriteNumber("weight", server.Weight);
        json.WriteNumber("configured_weight", server.ConfiguredWeight);
        if (balancer.Observed) json.WriteNumber("connections", server.Connections);
        else json.WriteNull("connections");
        json.WriteBoolean("serving", server.Serving);
        json.WriteBoolean("applied", server.Applied);
    }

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

    private static string FormatMode(BalancerServer server) => server.Fallback ? "fallback" : server.Mode.ToString().ToLowerInvariant();

    private static string? FormatHealth(BalancerServer server) =>
        server.Health switch { BalancerServerHealth.Up => "up", BalancerServerHealth.Down => "down", _ => null };
}
