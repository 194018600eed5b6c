using Membership.Failover;
using Membership.ResourceTypes;
using Proto = Membership.V1;

namespace Membership.Daemon.Balancing;

/// <summary>Combines a balancer's settings with the state of its servers, for the API, the problems and the metrics.</summary>
internal static class BalancerStatusMapper
{
    /// <summary>Returns null for a resource of another type.</summary>
    public static Proto.BalancerStatus? ToProto(ResourceStatus resource)
    {
        if (resource.Spec.FindSettings<BalancerSettings>() is not { } settings) return null;
        var pool = resource.Servers;
        var isObserved = resource.State == ResourceState.Running && pool.ObservedBy == resource.StartNumber;
        var intents = pool.Intents.ToLookup(static each => each.Server);
        var observations = (isObserved ? pool.Observations : []).ToLookup(static each => each.Applied.Server);
        List<Proto.BalancerServer> servers =
        [
            .. from server in settings.ListServersAndFallback()
               let name = server.Name
               select ToProto(server, intents[name].FirstOrDefault() ?? new(name), observations[name].FirstOrDefault()),
        ];
        if (servers.Take(settings.Servers.Count).Count(static each => each.Serving) < settings.MinServers)
            servers.ForEach(static each => each.Serving = false);
        if (settings.Fallback is not null)
            (servers[^1].Fallback, servers[^1].Serving) = (true, isObserved && !servers.SkipLast(1).Any(static each => each.Serving));
        return new Proto.BalancerStatus
        {
            Address = settings.Address,
            Ports = { settings.Ports.Select(static port => (uint)port) },
            PortRanges = { settings.PortRanges?.Select(static range => $"{range}") ?? [] },
            MinServers = (uint)(settings.MinServers ?? 1),
            Protocol = settings.Protocol,
            Method = settings.Method,
            Scheduler = settings.Scheduler,
            PersistenceMs = settings.PersistenceMs ?? 0,
            Observed = isObserved,
            Servers = { servers },
        };
    }

    /// <summary>Returns the running balancers whose director has reported. There are none outside a primary view.</summary>
    public static IEnumerable<(string Name, Proto.BalancerStatus Status)> ListObserved(FailoverState? state)
    {
        foreach (var resource in state is { IsPrimary: true } ? state.Resources : [])
        {
            if (ToProto(resource) is { Observed: true } status) yield return (resource.Spec.Name, status);
        }
    }

    private static Proto.BalancerServer ToProto(ServerSettings server, ServerIntent intent, ServerObservation? observation) => new()
    {
        Name = server.Name,
        Mode = intent.Mode switch
        {
            ServerMode.Drained => Proto.BalancerServerMode.Drained,
            ServerMode.Disabled => Proto.BalancerServerMode.Disabled,
            _ => Proto.BalancerServerMode.Enabled,
        },
        Health = observation?.Failure switch
        {
            null => Proto.BalancerServerHealth.Unspecified,
            "" => Proto.BalancerServerHealth.Up,
            _ => Proto.BalancerServerHealth.Down,
        },
        Failure = observation?.Failure ?? "",
        Weight = (uint)(intent.Weight ?? server.Weight),
        ConfiguredWeight = (uint)server.Weight,
        Connections = observation?.Connections ?? 0,
        Applied = observation?.Applied == intent,
        Serving = observation?.IsServing(server.Weight) == true,
    };
}
