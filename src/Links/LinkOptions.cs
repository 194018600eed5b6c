using System.Reflection;

namespace Membership.Links;

/// <summary>How datagrams are spread over a peer's links.</summary>
public enum LinkPolicy
{
    /// <summary>All traffic uses the best link that is up, chosen by priority and then by letter.</summary>
    Passive,

    /// <summary>Each datagram is sent on every link that is up. The receiver drops the duplicates.</summary>
    Active,

    /// <summary>Datagrams rotate over the links that are up.</summary>
    RoundRobin,
}

/// <summary>One key of the cluster's key ring.</summary>
/// <param name="Id">The key id, 1 to 255, sent in the plaintext header of each datagram.</param>
/// <param name="Active">True for the one key used for encryption. The other keys are used only for decryption.</param>
/// <param name="Secret">The key material: 32 random bytes.</param>
public sealed record ClusterKey(byte Id, bool Active, byte[] Secret)
{
    /// <summary>The maximum number of keys in the key ring.</summary>
    public const int KeysMax = 8;

    /// <summary>Datagrams with this key are dropped. It still identifies the witness's clients and older lock sessions.</summary>
    public bool IsRetired { get; init; }
}

/// <summary>
/// The immutable link settings of one node, built from the configuration file. They are identical on all nodes except for Self.
/// </summary>
public sealed record LinkOptions
{
    private static readonly string BuildVersion =
        typeof(LinkOptions).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0]
            ?? "unknown";

    /// <summary>The cluster name, which is an input to every key derivation.</summary>
    public required string ClusterName { get; init; }

    /// <summary>All configured nodes.</summary>
    public required NodeTable Nodes { get; init; }

    /// <summary>This node's id.</summary>
    public required NodeId Self { get; init; }

    /// <summary>The number of links configured per node (1 to 8).</summary>
    public int LinkCount { get; init; } = 1;

    /// <summary>The policy that distributes traffic over the links.</summary>
    public LinkPolicy Policy { get; init; } = LinkPolicy.Passive;

    /// <summary>
    /// The priority of each link; missing entries default to 1. The passive policy uses the highest-priority link that is up.
    /// </summary>
    public IReadOnlyList<int> LinkPriorities { get; init; } = [];

    /// <summary>
    /// The time after which a silent link is marked down (profile fast: 150 ms, lan: 600 ms, wan: 3 s). The heartbeat interval is a quarter
    /// of it.
    /// </summary>
    public TimeSpan LinkDownTimeout { get; init; } = TimeSpan.FromMilliseconds(600);

    /// <summary>The heartbeat interval for peers that are not ring neighbours.</summary>
    public TimeSpan NonNeighbourHeartbeatInterval { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The cluster keys. Exactly one must be active.</summary>
    public required IReadOnlyList<ClusterKey> Keys { get; init; }

    /// <summary>The largest UDP payload that path MTU discovery tries. The default, 8952 bytes, fits in a jumbo frame.</summary>
    public int DatagramBytesMax { get; init; } = 8952;

    /// <summary>
    /// The UDP payload size used until path MTU discovery finds a larger one. The default is the IPv6 minimum MTU of 1280 bytes minus 48
    /// bytes of headers.
    /// </summary>
    public int DatagramBytesMin { get; init; } = 1232;

    /// <summary>The digest of all cluster-wide configuration. It is only shown in the status.</summary>
    public ulong ConfigurationDigest { get; init; }

    /// <summary>
    /// The digest of the cluster, link and ring settings that two nodes must share to communicate. Other settings may differ,
    /// because the nodes agree on the voter set through the ring.
    /// </summary>
    public ulong RingDigest { get; init; }

    /// <summary>
    /// The product version, sent in the handshake so that an incompatible peer can report it. It must be printable ASCII and is truncated
    /// to 23 characters. The default is the version of this build.
    /// </summary>
    public string ProductVersion { get; init; } = BuildVersion;

    /// <summary>The lowest wire version that this build supports.</summary>
    internal byte WireVersionMin { get; init; } = WireHeader.WireVersion;

    /// <summary>The highest wire version that this build supports.</summary>
    internal byte WireVersionMax { get; init; } = WireHeader.WireVersion;

    /// <summary>Returns the heartbeat interval for a ring neighbour: 150 ms, limited to between 1/12 and 1/4 of link_down.</summary>
    /// <remarks>
    /// Silence counts from the last datagram, so an outage may be this much shorter than link_down and still exclude a node. The two sides
    /// of a partition also notice it up to this far apart. corosync's idle token leaves the same twelfth of its timeouts.
    /// </remarks>
    public static TimeSpan GetHeartbeatInterval(TimeSpan linkDown) =>
        TimeSpan.FromTicks(Math.Clamp(150 * TimeSpan.TicksPerMillisecond, linkDown.Ticks / 12, linkDown.Ticks / 4));
}
