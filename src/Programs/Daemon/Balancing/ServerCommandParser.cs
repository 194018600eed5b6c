using Grpc.Core;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.ResourceTypes;
using Proto = Membership.V1;

namespace Membership.Daemon.Balancing;

/// <summary>Turns a request to change a balancer's server into an operation.</summary>
internal static class ServerCommandParser
{
    /// <exception cref="RpcException">The request is invalid, or the resource has no such server.</exception>
    public static Operation.ServerCommand Parse(Proto.SetBalancerServerRequest request, ResourceSpec spec)
    {
        if (spec.FindSettings<BalancerSettings>() is not { Servers: var servers })
            throw ApiErrors.InvalidArgument("NO_BALANCER", $"resource {spec.Name} is of type {spec.Type}, not a balancer.");
        var server = servers.FirstOrDefault(each => each.Name == request.Server)
            ?? throw RichError.Of(
                StatusCode.NotFound, "SERVER_NOT_FOUND",
                $"{spec.Name} has no such server; its servers are {string.Join(", ", servers.Select(static each => each.Name))}.")
                .ToException();
        var intent = request switch
        {
            { HasWeight: true, Weight: <= ushort.MaxValue and var weight } =>
                new ServerIntent(server.Name, Weight: weight == server.Weight ? null : (ushort)weight),
            { Mode: Proto.BalancerServerMode.Enabled } => new ServerIntent(server.Name),
            { Mode: Proto.BalancerServerMode.Drained } => new ServerIntent(server.Name, ServerMode.Drained),
            { Mode: Proto.BalancerServerMode.Disabled } => new ServerIntent(server.Name, ServerMode.Disabled),
            _ => throw ApiErrors.InvalidArgument("SERVER_CHANGE", $"the request must have a mode or a weight from 0 to {ushort.MaxValue}."),
        };
        return new Operation.ServerCommand(spec.Name, intent, request.HasWeight);
    }
}
