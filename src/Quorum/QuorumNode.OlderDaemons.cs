using Membership.Links;

namespace Membership.Quorum;

/// <content>
/// <para>
/// Converts a record below the oldest protocol version, and refuses the daemons that still run such a version (invariant I77). An older
/// daemon stays in the ring. Refusing it at the link layer would be a permanent partition, in which each node of a pair has quorum and
/// fences the other.
/// </para>
/// <para>
/// A node whose record is empty or below the oldest version announces that it is converting, and withholds its report. It sends the report
/// once a member reports a supported version as committed, or once every member has announced that it is converting. In the second case
/// the first primary view raises the version in the record. Otherwise no member can complete the state exchange: none gains quorum, those
/// that had it keep their resources, and nothing is decided or written. The older release can then be reinstalled on this node.
/// The conversion takes no new configuration number. Release 0.3.0 converts to version 5, so no new cluster forms with its nodes.
/// </para>
/// <para>
/// Once the cluster has committed a supported version, an older daemon is an outdated member. It gives up quorum when it receives that
/// version. If it cannot be made to, this node gives up quorum instead (<see cref="PresentNode.BlocksQuorum"/>).
/// </para>
/// </content>
public sealed partial class QuorumNode
{
    private readonly uint _oldestProtocolVersion;
    // The members of this view that have announced a conversion, with the oldest version that each runs.
    private readonly SortedDictionary<NodeId, uint> _convertingMembers = [];

    /// <summary>
    /// True while this node holds back its report for the current view. The host must hold back the reports of the replicated tables too,
    /// because they must be ordered after it.
    /// </summary>
    public bool IsWithholdingReport { get; private set; }

    /// <summary>True if every member of the current view has announced a protocol version.</summary>
    public bool HaveAllMembersAnnounced => _view?.Members.All(member => _memberProtocolVersions.ContainsKey(member.Node)) ?? false;

    private bool NeedsConversion => Record.Voting.ProtocolVersion < _oldestProtocolVersion;

    /// <summary>Sends the withheld report or publishes the refusal, as soon as the members' messages allow either.</summary>
    private void ReviewWithheldReport(IQuorumEffects effects)
    {
        if (!IsWithholdingReport) return;
        var members = _view!.Members.Select(static member => member.Node).ToList();   // a report is withheld only within a view
        NodeId[] older = [.. members.Where(node => _convertingMembers.GetValueOrDefault(node) < _oldestProtocolVersion)];
        if (older.Length == 0 || IsLocalVersionOutdated
            || _reports.Values.Any(report => report.Record.Voting.ProtocolVersion >= _oldestProtocolVersion))
        {
            IsWithholdingReport = false;
            SendReport(wasQuorate: false, effects);   // a primary view would have converted the record
        }
        else if (members.TrueForAll(node => _convertingMembers.ContainsKey(node) || _reports.ContainsKey(node)))
            PublishRefusal(older, effects);
    }

    private void PublishRefusal(NodeId[] older, IQuorumEffects effects)
    {
        var decision = QuorumRule.Decide(new QuorumInput(ActiveOptions, Record, [], false)) with
        {
            IsQuorate = false,
            Explanation = $"{NodeText.FromNodeList(older)} {(older.Length == 1 ? "runs" : "run")} an older release with a protocol version "
                + $"below {_oldestProtocolVersion}, which this release does not support",
            Conditions = QuorumConditions.None,
        };
        PublishState(CreateState(_view, decision, isSynchronizing: true) with { RefusedMembers = older }, effects);
    }

    /// <summary>
    /// Returns true if a member would act under an unsupported version although the merged record has a supported one. A daemon that
    /// predates protocol versions keeps its quorum, because it ignores announcements. The release whose highest version is the
    /// oldest one here also runs lower ones. It would commit a change that any member has left pending under those, and so return to them.
    /// </summary>
    private bool ActsUnderOlderVersion(NodeId member, QuorumReport report, QuorumRecord merged)
    {
        if (merged.Voting.ProtocolVersion < _oldestProtocolVersion) return false;
        if (!_memberProtocolVersions.TryGetValue(member, out var supported))
            return report.WasQuorate && merged.HighestProtocolVersion >= EarlierEncodings.Versioned;
        var runsPreviousRelease = supported == _oldestProtocolVersion && supported < _supportedProtocolVersion;
        return runsPreviousRelease && merged.Pending.Any(voting => voting.ProtocolVersion < _oldestProtocolVersion);
    }

    /// <summary>
    /// Returns the record under which a view becomes primary. A new cluster starts at the highest version that all members support. The
    /// state of an earlier release gets the oldest supported version, from which the cluster upgrades as usual.
    /// </summary>
    private QuorumRecord WithSupportedVersion(QuorumRecord record)
    {
        if (!NeedsConversion) return record;
        var version = record.Epoch == 0 ? Math.Max(HighestCommonVersion, _oldestProtocolVersion) : _oldestProtocolVersion;
        return record with { Voting = record.Voting with { ProtocolVersion = version } };
    }

    /// <summary>Returns a configuration to commit. One that was pending during the conversion must not undo it.</summary>
    private VotingConfiguration KeepingConversion(VotingConfiguration next) =>
        next.ProtocolVersion < _oldestProtocolVersion ? next with { ProtocolVersion = Record.Voting.ProtocolVersion } : next;
}
