using Membership.Configuration;
using Membership.Daemon.Metrics;
using Membership.Daemon.Resources;
using Membership.Daemon.Timeline;
using Membership.Daemon.Views;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Problems;

/// <summary>A snapshot of everything that the problem detectors evaluate.</summary>
/// <param name="Configuration">The active configuration.</param>
/// <param name="Self">The configuration of the local node.</param>
/// <param name="Ring">The latest snapshot from the ring thread, or null if it has never responded.</param>
/// <param name="IsFresh">False if the ring thread did not respond in time.</param>
/// <param name="Quorum">The current quorum state, or null before the first one is computed.</param>
/// <param name="Resources">The resource state, or null while it is unknown.</param>
/// <param name="Process">Measurements of this process and its host.</param>
/// <param name="Formatter">Formats quorum messages and replaces node ids in them with node names.</param>
internal sealed record ProblemFacts(
    ClusterConfiguration Configuration,
    NodeConfiguration Self,
    RingSnapshot? Ring,
    bool IsFresh,
    QuorumState? Quorum,
    ResourceSnapshot? Resources,
    ProcessMetricsSnapshot Process,
    QuorumProtoMapper Formatter)
{
    /// <summary>Facts about this host outside the daemon process, such as its certificates.</summary>
    public HostFacts Host { get; init; } = HostFacts.Healthy;

    /// <summary>The timeline's record of each service, by name.</summary>
    public IReadOnlyDictionary<string, ServiceRecord> Services { get; init; } = new Dictionary<string, ServiceRecord>();

    /// <summary>True if writes to the state directory do not complete in time.</summary>
    public bool IsStateDiskHung { get; init; }

    /// <summary>The state of the local keeper, or null if this node needs no keeper.</summary>
    public KeeperFacts? Keeper { get; init; }

    /// <summary>This node's active, offered and pending configurations, and the command that applies an edit.</summary>
    public ConfigurationState ConfigurationState { get; init; } = new(new(Configuration, Self), Configuration);

    /// <summary>A secret file that a resource would need on this node and that does not exist, or null.</summary>
    public string? MissingSecretFile { get; init; }

    /// <summary>The advice that follows the copying of a file to a node that cannot join.</summary>
    public string RestartFromFiles => $"{(IsManaged ? "run `mbr config apply --local` there, " : "")}then restart its daemon.";

    /// <summary>The committed health checks that are not in effect, because they do not pass on this node.</summary>
    public IReadOnlyList<KeeperContract.FailedTrial> FailedCheckTrials { get; init; } = [];

    /// <summary>The result of checking the daemon's startup files.</summary>
    public NextStartFacts NextStart { get; init; } = NextStartFacts.Healthy;

    /// <summary>Why a reload has refused the key file, or null.</summary>
    public ConfigurationError? KeyFileError { get; init; }

    /// <summary>The id of the cluster key with which this node encrypts.</summary>
    public int? ActiveKeyId { get; init; }

    /// <summary>True if this node has opted in to <c>mbr config apply</c>.</summary>
    public bool IsManaged => ConfigurationState.HowToApply == V1.ApplyMethod.Apply;

    /// <summary>The members that are known to have opted in, including this node.</summary>
    public IReadOnlyDictionary<NodeId, V1.ManagedNodeReport> ManagedMembers { get; init; } = new Dictionary<NodeId, V1.ManagedNodeReport>();

    /// <summary>True if no <c>resources</c> section has become active yet, because the members' files have never matched.</summary>
    public bool AwaitsMatchingResources =>
        Resources?.State is { IsPrimary: true, ConfigurationDigest: 0, NodesWithOtherConfiguration.Count: > 0 };

    /// <summary>True if <c>mbr cluster join</c> has not completed on this node, and the node has no votes.</summary>
    public bool IsJoinUnfinished { get; init; }

    /// <summary>How far each other member's clock is ahead of the local clock.</summary>
    public IReadOnlyDictionary<NodeId, TimeSpan> ClockOffsets { get; init; } = new Dictionary<NodeId, TimeSpan>();

    /// <summary>
    /// By node name: the error, if some but not all of that node's fence devices failed to respond to this node's last query.
    /// </summary>
    public IReadOnlyDictionary<string, string> UnresponsiveFenceDevices { get; init; } = new Dictionary<string, string>();

    /// <summary>By node name: how long its fence devices took when they last cut the power after this node's attempt had ended.</summary>
    public IReadOnlyDictionary<string, TimeSpan> LatePowerOffs { get; init; } = new Dictionary<string, TimeSpan>();

    /// <summary>The host names in links that do not lead to their nodes.</summary>
    public IReadOnlyList<HostNameFault> HostNameFaults { get; init; } = [];

    /// <summary>By receiver: why this node cannot deliver alerts to it.</summary>
    public IReadOnlyDictionary<string, string> AlertFailures { get; init; } = new Dictionary<string, string>();

    /// <summary>The changes to this node's corosync.conf for which a reload through the bridge has failed.</summary>
    public IReadOnlyList<NodeListChange> UnappliedCorosyncChanges { get; init; } = [];

    /// <summary>True if this daemon allows fault injection.</summary>
    public bool AllowsFaultInjection { get; init; }

    /// <summary>The connectivity between nodes, or null if the ring thread has never responded.</summary>
    public ReportedConnectivity? Connectivity { get; } = Ring is null ? null : new ReportedConnectivity(Ring, Self.Id);

    /// <summary>Returns the name of a present or removed node, in the form that commands accept.</summary>
    public string NameOf(NodeId node) => Configuration.FindNode(node)?.Name ?? Formatter.GetDisplayName(node);
}

/// <summary>The known state of the local keeper.</summary>
/// <param name="IsResponding">True if the keeper responds.</param>
/// <param name="Version">The version that the keeper reported. Null while it is not responding.</param>
internal sealed record KeeperFacts(bool IsResponding, string? Version)
{
    /// <summary>The keeper is connected but does not answer pings.</summary>
    public bool IsFrozen { get; init; }

    /// <summary>The running keeper is too old for this daemon.</summary>
    public bool IsRefused { get; init; }

    /// <summary>The conflicts with services on this host that the keeper found in its last scan.</summary>
    public IReadOnlyList<ScanWarning> ScanWarnings { get; init; } = [];

    /// <summary>The keeper's latest watchdog status, or null if it has reported none.</summary>
    public KeeperEvent.WatchdogStatus? Watchdog { get; init; }
}

/// <summary>The facts about this host that <see cref="HostInspector"/> collects.</summary>
/// <param name="StateDirectory">The daemon's state directory.</param>
/// <param name="WitnessCertificateLeft">
/// The remaining lifetime of the certificate that authenticates this node to the witness, or null if there is none.
/// </param>
internal sealed record HostFacts(string StateDirectory, TimeSpan? WitnessCertificateLeft)
{
    /// <summary>The metadata query results of the configured fence agents that have responded, by agent name.</summary>
    public IReadOnlyDictionary<string, FenceAgentQueryResult> FenceAgentMetadata { get; init; } =
        new Dictionary<string, FenceAgentQueryResult>();

    /// <summary>The resources that this host's agents or DRBD files show to be unsafe.</summary>
    public IReadOnlyList<DataHazard> Hazards { get; init; } = [];

    /// <summary>The facts of a host that has no problems.</summary>
    public static HostFacts Healthy { get; } = new("", null);
}
