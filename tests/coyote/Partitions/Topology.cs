using Membership.Quorum;

namespace Membership.Partitions;

/// <summary>The cluster under test. Its hosts are numbered from 0: first the nodes, then the witness.</summary>
internal sealed record Topology(int NodeCount)
{
    public bool HasWitness { get; init; }

    /// <summary><c>mode: two-node</c> with a fence device for each node. Each node has quorum alone.</summary>
    public bool IsFencedPair { get; init; }

    public TieBreakerKind TieBreaker { get; init; } = TieBreakerKind.None;

    /// <summary>Every two-way partition has equal halves.</summary>
    public bool SplitsEvenly { get; init; }

    /// <summary>One failure strikes a settled cluster that has reliable fence devices, and lasts until the tie is decided.</summary>
    public bool HasSingleFailure { get; init; }

    /// <summary>Each node also runs an application with a replica of one state.</summary>
    public bool HasReplicas { get; init; }

    /// <summary>The state of the replicas is a cache, which each application also reads.</summary>
    public bool HasCaches { get; init; }

    /// <summary>The applications with replicas also stop cleanly, and then retire or park.</summary>
    public bool HasCleanStops { get; init; }

    public bool HasFenceDevices => IsFencedPair || HasSingleFailure;

    public int HostCount => NodeCount + (HasWitness ? 1 : 0);

    public int WitnessHost => NodeCount;

    /// <summary>Long enough for a takeover, which in a pair waits for the witness or for the turn to fence.</summary>
    public TimeSpan LongestFault => TimeSpan.FromSeconds(NodeCount == 2 ? 12 : 6);

    public static NodeId IdOf(int host) => new((ushort)(host + 1));

    public static int HostOf(NodeId node) => node.Value - 1;

    public string NameOf(int host) => host == WitnessHost ? "witness" : $"n{IdOf(host)}";
}
