using Membership.Distribution;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Virtual;

/// <summary>
/// Holds a simulated host's configuration file, and applies the cluster's active configuration to the ring as the daemon does.
/// </summary>
public sealed partial class SimulatedHost
{
    private const long ReconfigureDelay = 2_000_000;

    private TimeSpan _linkDownTimeout;
    private bool _isReconfigureScheduled;

    /// <summary>The configuration file that the daemon reads at its next start.</summary>
    public QuorumOptions ConfigurationFile { get; private set; }

    /// <summary>
    /// The newest cluster protocol version that the installed software supports. It takes effect at the next daemon start.
    /// </summary>
    public uint SupportedProtocolVersion { get; set; } = ProtocolVersions.Newest;

    /// <summary>The oldest cluster protocol version that the installed software runs. It takes effect at the next daemon start.</summary>
    public uint OldestProtocolVersion { get; set; } = ProtocolVersions.Oldest;

    internal VirtualInstaller? Installer => _world.Managed?.Installers[NodeIndex];

    /// <summary>The nodes that the running daemon knows. The daemon's node sets are indexed by this table.</summary>
    internal NodeTable KnownNodes
    {
        get;
        set
        {
            field = value.HasSameNodes(_world.Nodes) ? _world.Nodes : value;
            _linkDownTimeout = QuorumRecordOnDisk?.Voting.VoterSet?.Options.LinkDownTimeout ?? ConfigurationFile?.LinkDownTimeout
                ?? _world.LinkDownTimeout;
        }
    }

    /// <summary>
    /// Replaces the configuration file, as an administrator would. A host that the new file does not list keeps its old file for its next
    /// start.
    /// </summary>
    public void ReplaceConfigurationFile(QuorumOptions file)
    {
        if (file.Voters.Any(voter => voter.Node == Id)) ConfigurationFile = file;
    }

    /// <summary>Replaces the configuration file and makes the daemon reload it.</summary>
    public void ReloadConfiguration(QuorumOptions file)
    {
        ReplaceConfigurationFile(file);
        if (GetAwakeNode() is not { } node) return;
        _world.WriteTraceLine(
            this, $"reloads a configuration with voters {string.Join(' ', file.Voters)}, lease {file.LeaseDuration.TotalMilliseconds} ms");
        node.OnFileRead(LocalTime, new VoterSet(file, ""), "", null, this);
        AfterInput();
    }

    void INodeObserver.ConfigurationChanged(ClusterConfigurationState state)
    {
        if (_world.TraceSink is not null)
            _world.WriteTraceLine(
                this,
                $"configuration: {string.Join(' ', state.Active.Options.Voters)}, nodes {string.Join(',', state.RequiredNodes)} "
                + $"{state.WaitReason}");
        ScheduleReconfigure();
    }

    void INodeObserver.ReloadRequested() => _world.ScheduleAt(_world.Now + ReconfigureDelay, () => ReloadConfiguration(ConfigurationFile));

    void INodeObserver.RunDistributionTask(DistributionTask task) => Installer?.Enqueue(task);

    void INodeObserver.ApplyDone(ApplyResult result) => _world.Managed?.OnDone(this, result);

    /// <summary>Loads the key file, for a daemon that starts or during an input of the given node.</summary>
    internal IReadOnlyList<ClusterKey> LoadKeyFile(MembershipNode? node)
    {
        Keys = KeyFile;
        node?.ReplaceKeys(LocalTime, Keys, this);
        return Keys;
    }

    private NodeSet ToClusterNodeSet(NodeSet set) =>
        ReferenceEquals(KnownNodes, _world.Nodes) ? set : _world.Nodes.TranslateSetFrom(set, KnownNodes);

    private void ScheduleReconfigure()
    {
        if (_isReconfigureScheduled || Node is not { } node || IsActiveConfigurationApplied(node)) return;
        _isReconfigureScheduled = true;
        var generation = DaemonGeneration;
        _world.ScheduleAt(_world.Now + ReconfigureDelay, () => ApplyActiveConfiguration(generation));
    }

    private bool IsActiveConfigurationApplied(MembershipNode node) =>
        node.Configuration.Active.Options.LinkDownTimeout == _linkDownTimeout
        && node.RequiredNodes.SequenceEqual(KnownNodes.ToNodeIds(KnownNodes.All));

    private void ApplyActiveConfiguration(int generation)
    {
        if (generation != DaemonGeneration) return;
        _isReconfigureScheduled = false;
        if (Node is null) return;
        if (_world.Now < BusyUntil)
        {
            ScheduleReconfigure();
            return;
        }

        if (IsActiveConfigurationApplied(Node)) return;
        var (options, requiredNodes) = (Node.Configuration.Active.Options, Node.RequiredNodes);
        DetectOversleep();
        var table = new NodeTable(requiredNodes);
        var (links, totem) =
            (_world.CreateLinkOptions(Id, table, options.LinkDownTimeout, Keys), _world.CreateTotemOptions(Id, table, options));
        _world.WriteTraceLine(
            this,
            $"reconfigures the ring with nodes {string.Join(',', requiredNodes)}, "
            + $"link_down {options.LinkDownTimeout.TotalMilliseconds} ms");
        KnownNodes = table;
        _linkDownTimeout = options.LinkDownTimeout;
        Node.Reconfigure(LocalTime, links, totem, this);
        AfterInput();
    }
}
