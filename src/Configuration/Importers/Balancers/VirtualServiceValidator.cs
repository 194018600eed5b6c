using System.Net;
using Membership.Settings;

namespace Membership.Import.Balancers;

/// <summary>Finds the reasons why a virtual service or its fallback cannot be imported.</summary>
internal static class VirtualServiceValidator
{
    /// <summary>Returns a clause that follows "because", or null if the service can be imported.</summary>
    public static string? FindObstacle(VirtualService service, IReadOnlySet<IPAddress> nodeAddresses)
    {
        if (service.Obstacle is { } known) return known;
        if (service.Address is not { } address) return "it is not defined by an IP address and a port";
        if (nodeAddresses.Contains(address)) return "it has the address of a director, and a balancer needs a virtual IP";
        if (NodeAddress.CheckVirtualIp(address, 0) is { } problem) return $"it has {problem}";
        if (service.Protocol is not ("tcp" or "udp")) return "its protocol is neither TCP nor UDP";
        if (service.Scheduler is "fo" or "ovf" or "dh" or "lblc" or "lblcr")
            return $"the scheduler {service.Scheduler} prefers one server, and a balancer would use all of them";
        if (service.Servers.Count is 0 or > BalancerTranslator.ServersMax)
            return $"a balancer needs 1 to {BalancerTranslator.ServersMax} servers";
        foreach (var server in service.Servers)
            if (FindServerObstacle(service, server) is { } reason)
                return $"the server in line {server.Origin.Number} {reason}";
        if (!BalancerPortAllocator.IsFtp(service)) return null;
        return service.PersistenceSeconds < 1 ? "FTP's data connections follow the control connection only with persistence"
            : service.Servers.Any(server => service.GetTargetPort(server) is not null) ? "the FTP servers listen on another port"
            : null;
    }

    /// <summary>Returns a clause that follows "because it", or null if the fallback can be imported.</summary>
    public static string? FindFallbackObstacle(VirtualService service, RealServer fallback)
    {
        var isLocal = fallback.EndPoint?.Address is { } address && address.AddressFamily == service.Address?.AddressFamily
            && (address.Equals(IPAddress.Loopback) || address.Equals(IPAddress.IPv6Loopback));
        if (!isLocal && FindServerObstacle(service, fallback) is { } reason) return reason;
        var target = service.GetTarget(fallback with { Forwarding = service.Servers[0].Forwarding });
        return service.Servers.Any(server => service.GetTarget(server).Equals(target)) ? "is also one of the servers"
            : target.Port is not null && BalancerPortAllocator.IsFtp(service) ? "listens on another port"
            : null;
    }

    private static string? FindServerObstacle(VirtualService service, RealServer server)
    {
        if (server.EndPoint is not { Address: var address }) return "has no valid IP address and port";
        if (server.Forwarding == IpvsForwarding.Other) return "uses neither direct routing nor NAT";
        if (server.Forwarding != service.Servers[0].Forwarding) return "uses a different forwarding method than the first server";
        if (address.AddressFamily != service.Address?.AddressFamily) return "has an address of the other IP version";
        if (address.Equals(service.Address)) return "has the address of the service instead of its own";
        if (IPAddress.IsLoopback(address)) return "has a loopback address instead of the own address of a node";
        if (server.Weight > ushort.MaxValue) return $"has a weight above {ushort.MaxValue}";
        return NodeAddress.CheckVirtualIp(address, 0) is { } problem ? $"has {problem}" : null;
    }
}
