using System.Net;

namespace Membership.Import.Balancers;

/// <summary>An IPVS virtual service, as keepalived or ldirectord defines it. <see cref="BalancerTranslator"/> validates it.</summary>
/// <param name="EndPoint">The address and port, or null if the file gives anything else, such as a firewall mark.</param>
internal sealed record VirtualService(ImportSourceLine Origin, IPEndPoint? EndPoint)
{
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
}
