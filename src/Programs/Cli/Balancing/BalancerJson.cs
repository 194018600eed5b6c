using System.Text.Json.Serialization.Metadata;
using Membership.Cli.Resources;
using Membership.V1;

namespace Membership.Cli.Balancing;

/// <summary>The output of <c>mbr balancer show</c>.</summary>
internal sealed record BalancerListJson(IEnumerable<BalancerJson> Balancers) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => BalancingJsonContext.Default.BalancerListJson;
}

/// <summary>A load balancer with its servers. The director is the node that runs it.</summary>
internal sealed record BalancerJson(
    string Name, string State, string? Director, string Address, IEnumerable<uint> Ports, string Protocol, string Method, string Scheduler,
    long PersistenceMs, IEnumerable<BalancerServerJson> Servers, IEnumerable<string> PortRanges, uint MinServers)
{
    public static BalancerJson From(ResourceStatus resource, ResourceFormatter names)
    {
        var balancer = resource.Balancer;
        return new(
            resource.Name, resource.State.ToString().ToLowerInvariant(), Director: names.GetNodeName(resource.Owner), balancer.Address,
            balancer.Ports, balancer.Protocol, balancer.Method, balancer.Scheduler, balancer.PersistenceMs,
            balancer.Servers.Select(server => BalancerServerJson.From(balancer, server)), balancer.PortRanges,
                balancer.MinServers);
    }
}

/// <summary>A server of a load balancer, and the output of the commands that change one.</summary>
internal sealed record BalancerServerJson(
    string Server, string Mode, string? Health, string? Failure, uint Weight, uint ConfiguredWeight, uint? Connections, bool Serving,
    bool Applied) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => BalancingJsonContext.Default.BalancerServerJson;

    public static BalancerServerJson From(BalancerStatus balancer, BalancerServer server) => new(
        server.Name, BalancerFormatter.FormatMode(server), BalancerFormatter.FormatHealth(server),
        server.Failure.Length > 0 ? server.Failure : null, server.Weight, server.ConfiguredWeight,
        balancer.Observed ? server.Connections : null, server.Serving, server.Applied);
}
