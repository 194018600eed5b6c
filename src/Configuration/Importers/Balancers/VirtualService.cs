using System.Net;

namespace Membership.Import.Balancers;

/// <summary>An IPVS virtual service, as keepalived or ldirectord defines it. <see cref="VirtualServiceValidator"/> checks it.</summary>
internal sealed record VirtualService(ImportSourceLine Origin)
{
    /// <summary>The address, or null if the file gives anything else.</summary>
    public IPAddress? Address { get; init; }

    /// <summary>The ports. Port 0 stands for all of them.</summary>
    public IReadOnlyList<int> Ports { get; init; } = [];

    /// <summary>The firewall mark that selects the packets in place of an address and ports, or null.</summary>
    public string? FirewallMark { get; init; }

    /// <summary>The further lines that the service was read from. Each is listed if the service is left out.</summary>
    public IReadOnlyList<ImportSourceLine> Lines { get; init; } = [];

    /// <summary>The transport protocol, in lower case.</summary>
    public required string Protocol { get; init; }

    /// <summary>The name of the IPVS scheduler.</summary>
    public required string Scheduler { get; init; }

    /// <summary>Whether a hashing scheduler includes the client's port.</summary>
    public bool HashesPort { get; init; }

    /// <summary>How long a client stays with its server, or 0 for no persistence.</summary>
    public double PersistenceSeconds { get; init; }

    /// <summary>How long a silent connection is remembered, or null for the default.</summary>
    public int? IdleSeconds { get; init; }

    /// <summary>The real servers.</summary>
    public required IReadOnlyList<RealServer> Servers { get; init; }

    /// <summary>The server that is used when all others have failed, or null.</summary>
    public RealServer? Fallback { get; init; }

    /// <summary>A clause that follows "because" if the reader has found a reason to leave the service out, or null.</summary>
    public string? Obstacle { get; init; }

    /// <summary>The sum of weights below which the fallback is used, or null.</summary>
    public (ImportSourceLine Origin, double Weight)? Quorum { get; init; }

    /// <summary>The commands for changes of the service's state, by their key in <c>notify</c>.</summary>
    public IReadOnlyList<(string Event, ImportedCommand Command)> Notify { get; init; } = [];

    /// <summary>Whether the service has port 0.</summary>
    public bool HasAllPorts => Ports.Contains(0);

    /// <summary>Whether the first server is reached by NAT.</summary>
    public bool IsNat => Servers is [{ Forwarding: IpvsForwarding.Nat }, ..];

    /// <summary>Returns where a server's packets go.</summary>
    public (IPAddress? Address, int? Port) GetTarget(RealServer server) => (server.EndPoint?.Address, GetTargetPort(server));

    /// <summary>Returns the port to which a server's packets are translated, or null if they keep theirs.</summary>
    public int? GetTargetPort(RealServer server) =>
        server is { Forwarding: IpvsForwarding.Nat, EndPoint.Port: > 0 and var port } && Ports is [> 0 and var own] && own != port
            ? port
            : null;

    /// <summary>Returns a text that is equal for two files exactly if they define the service alike.</summary>
    public string Summarize()
    {
        static string Format(IReadOnlyList<(string Event, ImportedCommand Command)> commands) =>
            string.Concat(BalancerServerFormatter.FormatNotify(commands));

        return $"{Address} {string.Join(',', Ports)} {FirewallMark} {Protocol} {Scheduler} {HashesPort} {PersistenceSeconds} {IdleSeconds} "
            + $"{Fallback?.EndPoint} {Quorum?.Weight} {Format(Notify)} "
            + string.Join(' ', Servers.Select(static each =>
                (each.EndPoint, each.Forwarding, each.Weight, each.DrainsOnFailure, each.Check?.Format([]), Format(each.Notify))));
    }
}

/// <summary>How IPVS forwards packets to a real server.</summary>
internal enum IpvsForwarding
{
    Direct,
    Nat,

    /// <summary>A tunnel, or an unknown method.</summary>
    Other,
}

/// <summary>A server behind a virtual service.</summary>
/// <param name="EndPoint">The address and port, or null if they are malformed. Port 0 stands for the port of the service.</param>
internal sealed record RealServer(ImportSourceLine Origin, IPEndPoint? EndPoint, IpvsForwarding Forwarding)
{
    /// <summary>The server's share of new connections.</summary>
    public double Weight { get; init; } = 1;

    /// <summary>Whether the server keeps its connections when its check fails.</summary>
    public bool DrainsOnFailure { get; init; }

    /// <summary>The health check, or null if the server is always used.</summary>
    public RealServerCheck? Check { get; init; }

    /// <summary>The commands for changes of the server's state, by their key in <c>notify</c>.</summary>
    public IReadOnlyList<(string Event, ImportedCommand Command)> Notify { get; init; } = [];
}
