using System.Net;
using Membership.Configuration;
using Membership.Links;
using Membership.Settings;

namespace Membership.Daemon.Ring;

/// <summary>The addresses of one configured node, in link order (link A first).</summary>
/// <param name="Node">The id of the node.</param>
/// <param name="Links">One address and port per link. The same port number is used for UDP datagrams and TCP tripwires.</param>
internal sealed record RingPeer(NodeId Node, IReadOnlyList<IPEndPoint> Links)
{
    /// <summary>Converts configured links. A host name becomes an endpoint with port 0, which stands for an unknown address.</summary>
    public RingPeer(NodeId node, IReadOnlyList<LinkAddress> links)
        : this(node, links.Select(ToEndPoint).ToList())
    {
    }

    private static IPEndPoint ToEndPoint(LinkAddress link) => link.Address is null ? new(IPAddress.Any, 0) : new(link.Address, link.Port);
}

/// <summary>The immutable settings of the ring thread.</summary>
internal sealed record RingHostOptions
{
    /// <summary>
    /// All nodes that are configured at startup, including the local node, with their addresses. Every node has the same number of links.
    /// </summary>
    public required IReadOnlyList<RingPeer> Peers { get; init; }

    /// <summary>The id of the local node.</summary>
    public required NodeId Self { get; init; }

    /// <summary>Whether to listen on TCP for the tripwires of peers. A development daemon has no peers.</summary>
    public bool AcceptsTripwires { get; init; } = true;

    /// <summary>The interval between attempts to reconnect a tripwire. The daemon uses link_down from the timing profile.</summary>
    public TimeSpan TripwireRetryInterval { get; init; } = TimeSpan.FromMilliseconds(600);

    /// <summary>The interval between attempts to bind a link that failed to bind.</summary>
    public TimeSpan BindRetryInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Enables <see cref="RingHost.SetFaults"/> and <see cref="RingHost.Freeze"/>. True only with --allow-fault-injection.
    /// </summary>
    public bool AllowFaultInjection { get; init; }

    /// <summary>The baud rate of each link, or null for a network link. Empty if there is no serial link.</summary>
    public IReadOnlyList<int?> LinkRates { get; init; } = [];

    /// <inheritdoc cref="ClusterConfiguration.Dscp"/>
    public int Dscp { get; init; } = ClusterConfiguration.DscpDefault;

    /// <summary>Called on the ring thread when a peer has authenticated itself at a new address. Must not block or throw.</summary>
    public Action? RouteChanged { get; init; }

    /// <summary>The random seed for injected packet loss.</summary>
    public int FaultSeed { get; init; }

    /// <summary>
    /// The capacity of the ring thread's submission queue. When it is full, <see cref="RingHost.TrySubmit"/> fails and
    /// <see cref="RingHost.SubmitAsync"/> waits.
    /// </summary>
    public int SubmitQueueCapacity { get; init; } = 4096;

    /// <summary>
    /// The maximum number of client messages processed per loop iteration, so that they never delay incoming datagrams for long.
    /// </summary>
    public int SubmitsPerIteration { get; init; } = 512;

    /// <summary>The limit on the client payload bytes processed per loop iteration.</summary>
    public int SubmitBytesPerIteration { get; init; } = 1024 * 1024;
}
