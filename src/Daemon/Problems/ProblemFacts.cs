using Membership.Daemon.Configuration;
using Membership.Daemon.Counting;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Problems;

/// <summary>All that the judges look at, of one moment.</summary>
/// <param name="Configuration">In force.</param>
/// <param name="Self">This node.</param>
/// <param name="Ring">What the ring thread last told; null while it never has.</param>
/// <param name="IsFresh">False: the ring thread did not answer in time.</param>
/// <param name="Quorum">The verdict in force; null before the first.</param>
/// <param name="Resources">The resources; null while nothing is known of them.</param>
/// <param name="Process">This process and its machine.</param>
/// <param name="Sentences">Puts names into sentences of the cores.</param>
internal sealed record ProblemFacts(
    ClusterConfiguration Configuration, NodeConfiguration Self, RingSnapshot? Ring, bool IsFresh, QuorumState? Quorum, KnownResources? Resources, ProcessSample Process, ProtoQuorum Sentences)
{
    /// <summary>What is on this machine beside the daemon.</summary>
    public MachineFacts Machine { get; init; } = MachineFacts.Well;

    /// <summary>The keeper of this machine; null: this node needs none.</summary>
    public KeeperFacts? Keeper { get; init; }

    /// <summary>What the configuration file says and this daemon takes up only when it starts again, by name.</summary>
    public IReadOnlyList<string> WaitsForRestart { get; init; } = [];

    /// <summary>The configuration file says something else than when the daemon read it.</summary>
    public bool IsFileUnread { get; init; }

    /// <summary>How far the clocks of the other members are ahead of this one.</summary>
    public IReadOnlyDictionary<NodeId, TimeSpan> Clocks { get; init; } = new Dictionary<NodeId, TimeSpan>();

    /// <summary>By the name of a machine: some of its power devices did not answer this node last, though others did, and why.</summary>
    public IReadOnlyDictionary<string, string> SilentDevices { get; init; } = new Dictionary<string, string>();

    /// <summary>By node name: how long its fence devices took when they last cut the power after this node's attempt had ended.</summary>
    public IReadOnlyDictionary<string, TimeSpan> LatePowerOffs { get; init; } = new Dictionary<string, TimeSpan>();

    /// <summary>Faults can be injected into this daemon.</summary>
    public bool AllowsFaults { get; init; }

    /// <summary>Who has contact with whom; null while the ring thread has never answered.</summary>
    public Contacts? Contacts { get; } = Ring is null ? null : new Contacts(Ring, Self.Id);

    /// <summary>The name of a node; its number where the configuration does not know it any more.</summary>
    public string NameOf(NodeId node) => Configuration.Nodes.FirstOrDefault(each => each.Id == node)?.Name ?? $"node {node}";
}

/// <summary>What is known of the keeper of this machine.</summary>
/// <param name="Answers">It does.</param>
/// <param name="Version">As it said; null: an older one does not.</param>
internal sealed record KeeperFacts(bool Answers, string? Version)
{
    /// <summary>Since it last said anything; null: it is not connected.</summary>
    public TimeSpan? Silence { get; init; }

    /// <summary>What gets in the way of services on this machine, as the keeper saw last.</summary>
    public IReadOnlyList<SeenRemark> Remarks { get; init; } = [];

    /// <summary>What it last said of the watchdog; null: nothing.</summary>
    public KeeperEvent.Guarded? Watchdog { get; init; }
}

/// <summary>What <see cref="MachineLook"/> has seen.</summary>
/// <param name="StateDirectory">Of this daemon.</param>
/// <param name="Mistake">The first one in the configuration file as it is now; null: none.</param>
/// <param name="Section">Digest of the resources in the configuration file as it is now; null: it cannot be read.</param>
/// <param name="WitnessCertificateLeft">Until the certificate ends by which the witness knows this node; null: there is none.</param>
internal sealed record MachineFacts(string StateDirectory, Mistake? Mistake, ulong? Section, TimeSpan? WitnessCertificateLeft)
{
    /// <summary>All that the configuration file says now; null: it cannot be read.</summary>
    public string? Text { get; init; }

    /// <summary>Users other than its owner may read the configuration file.</summary>
    public bool IsFileExposed { get; init; }

    /// <summary>The configured fence agents that have answered the query for their metadata.</summary>
    public IReadOnlyDictionary<string, AgentAnswer> Agents { get; init; } = new Dictionary<string, AgentAnswer>();

    /// <summary>Nothing is wrong.</summary>
    public static MachineFacts Well { get; } = new("", null, null, null);
}
