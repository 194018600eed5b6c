using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <content>
/// <para>
/// Negotiates the cluster protocol version, which determines how all members decide about quorum, resources and locks. A release that
/// decides differently introduces a higher version, and keeps the old behaviour until that version is committed.
/// </para>
/// <para>
/// In each view that has new members, every member announces its highest supported version before it sends its report. A member whose
/// report arrives without an announcement supports only version 0. When all voters are present and all members support a higher version, it
/// is committed as a change of the voting configuration. Every node has then persisted it, so no later partition can miss it. A node that
/// is downgraded afterwards cannot parse the reports, and its votes do not count.
/// </para>
/// <para>See QuorumNode.OlderDaemons.cs for versions below the oldest supported one.</para>
/// </content>
public sealed partial class QuorumNode
{
    private readonly uint _supportedProtocolVersion;
    private readonly SortedDictionary<NodeId, uint> _memberProtocolVersions = [];   // as announced by the members of this view
    // A version that a member uses and this node does not support.
    private uint _unsupportedPeerVersion;
    // This view started the upgrade, so no other partition can have committed it.
    private bool _startedProtocolUpgrade;

    /// <summary>True if another member uses a protocol version that this node does not support.</summary>
    private bool IsLocalVersionOutdated => _unsupportedPeerVersion > _supportedProtocolVersion;

    private uint HighestCommonVersion => _presentNodes.Min(node => _memberProtocolVersions.GetValueOrDefault(node.Node));

    /// <summary>The version under which this node decides, also before its record has been converted.</summary>
    private uint ActiveProtocolVersion => Math.Max(Record.Voting.ProtocolVersion, _oldestProtocolVersion);

    private void AnnounceProtocolVersion(IQuorumEffects effects)
    {
        _memberProtocolVersions.Clear();
        _convertingMembers.Clear();
        _unsupportedPeerVersion = 0;
        var writer = BeginMessage(QuorumMessageKind.ProtocolVersion);
        writer.WriteUInt32(_supportedProtocolVersion);
        writer.WriteUInt32(Record.HighestProtocolVersion);
        if (NeedsConversion)
        {
            writer.WriteUInt32(_supportedProtocolVersion);
            writer.WriteUInt32(_oldestProtocolVersion);
        }

        effects.Submit(writer.ToArray());
    }

    /// <summary>
    /// Handles a member's protocol version announcement. Any bytes after its four numbers come from a newer release and are ignored.
    /// </summary>
    private bool OnProtocolVersionMessage(Instant now, NodeId sender, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var (supported, active) = (reader.ReadUInt32(), reader.ReadUInt32());
        if (reader.HasFailed || supported < active) return false;
        if (!IsCurrentRing(ring) || _isInTransitionalView) return true;
        if (!_isSynchronizing)
        {
            // Release 0.3.0 repeats its announcement within a view, and then looks for the next change at this log position.
            StartNextChange(now, effects);
            return true;
        }

        _memberProtocolVersions[sender] = supported;
        var (_, convertsTo) = (reader.ReadUInt32(), reader.ReadUInt32());
        if (!reader.HasFailed) _convertingMembers[sender] = convertsTo;
        if (!IsLocalVersionOutdated && active > _supportedProtocolVersion) BecomeOutdated(sender, active, effects);
        ReviewWithheldReport(effects);
        return true;
    }

    private void BecomeOutdated(NodeId sender, uint active, IQuorumEffects effects)
    {
        _unsupportedPeerVersion = active;
        PublishState(
            State with
            {
                View = _view,
                IsQuorate = false,
                Lease = null,
                IsSynchronizing = true,
                Explanation = $"node {sender} uses protocol version {active}, but this daemon supports only versions up to "
                    + $"{_supportedProtocolVersion}: upgrade this daemon"
            }, effects);
    }

    /// <summary>
    /// Returns the configuration with the highest protocol version that all nodes support. Returns null if that version is already
    /// active, if a voter is absent, or if the cluster would lose quorum under it. An operator must then change the votes first.
    /// </summary>
    private VotingConfiguration? FindProtocolUpgrade()
    {
        if (ActiveOptions.Voters.Any(voter => !IsPresent(voter.Node))) return null;
        var common = HighestCommonVersion;
        if (common <= Record.Voting.ProtocolVersion) return null;
        var next = Record.Voting with { Number = NextConfigurationNumber, ProtocolVersion = common };
        return DescribeQuorumLoss(next) is null ? next : null;
    }

    private NodeId[] FindNodesBlockingUpgrade(View? view) =>
        view is null || Record.Epoch == 0 || ActiveProtocolVersion >= _supportedProtocolVersion
        ? []
        :
        [
            .. ActiveOptions.Voters.Select(static voter => voter.Node)
                .Union(view.Members.Select(static member => member.Node))
                .Where(node => !Contains(view, node) || _memberProtocolVersions.GetValueOrDefault(node) < _supportedProtocolVersion)
                .Order(),
        ];
}
