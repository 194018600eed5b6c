using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <content>
/// <para>
/// The voter set is replicated cluster state. It is bootstrapped from the configuration files in the first primary view. From then on it is
/// part of the voting configuration: persisted, numbered and changed by joint consensus. A node uses the committed voter set even if its
/// own file differs.
/// </para>
/// <para>
/// Each member sends its file to the others in its report and after each reload. A change starts automatically when all members of a
/// primary view have the same new file and would be quorate under it. Until then nothing is pending.
/// </para>
/// </content>
public sealed partial class QuorumNode : ILocalFileStatus
{
    private readonly SortedDictionary<NodeId, MemberConfigurationFile> _memberConfigFiles = [];
    private NodeId[]? _nodesInConfigFiles;   // derived from _memberConfigFiles, which only SetMemberFile changes
    private VoterSet _localFileVoterSet;
    private string _localFileError = "";
    private ulong _reloadRequest;   // the latest reload request from an operator, completed or not
    private ulong _completedReloadRequest;
    private MemberConfigurationFile? _lastSentConfigFile;   // last sent in this view, possibly not delivered yet; null if nothing was sent
    // The record without the provisional voter set from the files; null once a voter set is committed.
    private QuorumRecord? _recordBeforeBootstrap;
    private Instant _earlierLeasesExpireAt = Instant.Never;

    /// <summary>The active configuration and the files that the members have reported.</summary>
    public ClusterConfigurationState Configuration { get; private set; }

    /// <summary>The committed version of the managed configuration; null if none was ever applied.</summary>
    public DesiredVersion? Desired => Record.Voting.Desired;

    /// <summary>The version of the managed configuration that is being committed, or else the committed one.</summary>
    public DesiredVersion? NewestDesired { get; private set; }

    /// <summary>The origin of this node's file. Set it at startup and before <see cref="OnConfigFileReloaded"/>.</summary>
    public FileOrigin LocalFileOrigin { get; set; } = FileOrigin.Unmanaged;

    /// <inheritdoc/>
    public bool IsLocalFileCurrent => LocalFileOrigin.IsCurrent(NewestDesired);

    private VoterSet ActiveVoterSet => Record.Voting.VoterSet!;   // RestoreRecord and AdoptMergedRecord set the voter set

    private QuorumOptions ActiveOptions => ActiveVoterSet.Options;

    /// <summary>The nodes listed in any member's file. The files arrive in the total order, so all members compute the same list.</summary>
    private NodeId[] NodesInConfigFiles => _nodesInConfigFiles ??=
        [.. _memberConfigFiles.Values.SelectMany(static member => NodesListedIn(member.File)).Distinct()];

    private void SetMemberFile(NodeId member, MemberConfigurationFile? file)
    {
        _nodesInConfigFiles = null;
        if (file is null) _memberConfigFiles.Remove(member);
        else _memberConfigFiles[member] = file;
    }

    private static IEnumerable<NodeId> NodesListedIn(VoterSet file) => file.Options.Voters.Select(static voter => voter.Node);

    // RestoreRecord and AdoptMergedRecord set the voter set.
    private IEnumerable<QuorumOptions> ActiveAndPendingOptions =>
        Record.Pending.Prepend(Record.Voting).Select(voting => voting.VoterSet!.Options);

    /// <summary>This node's quorum record. The setter caches the lease durations, because they are read on every token rotation.</summary>
    private QuorumRecord Record
    {
        get;
        set
        {
            field = value;
            NewestDesired = value.NewestDesired;
            ShortestLeases = ActiveAndPendingOptions.Select(LeaseDurations.From).Aggregate(static (left, right) => left.Shorter(right));
            LongestLeases = ActiveAndPendingOptions.Select(LeaseDurations.From)
                .Aggregate(value.EarlierLeaseDurations, static (left, right) => left.Longer(right));
        }
    }

    /// <summary>
    /// The lease durations that a holder may rely on: the shortest among the committed and pending configurations. They can change without
    /// a change of quorum state, so callers read them on every token rotation.
    /// </summary>
    public LeaseDurations ShortestLeases { get; private set; }

    private LeaseDurations LongestLeases { get; set; }

    /// <summary>
    /// Asks every member of the view, including this node, to reload its file through <see cref="IQuorumEffects.ReadFile"/>. The request is
    /// lost if the view ends before it is delivered.
    /// </summary>
    /// <param name="request">
    /// A random id chosen by the caller. It appears in <see cref="MemberConfigurationFile.ReloadRequestId"/> for each member that has
    /// reloaded.
    /// </param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void RequestReload(ulong request, IQuorumEffects effects)
    {
        if (_view is null)
        {
            effects.ReadFile();
            return;
        }

        var writer = BeginMessage(QuorumMessageKind.ReadFiles);
        writer.WriteUInt64(request);
        effects.Submit(writer.ToArray());
    }

    private bool OnReloadRequestMessage(RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var request = reader.ReadUInt64();
        if (!reader.IsComplete) return false;
        if (!IsCurrentRing(ring)) return true;
        _reloadRequest = request;
        effects.ReadFile();
        return true;
    }

    /// <summary>Handles a reload of this node's configuration file.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="file">The file's voter set, or null if the file has errors. In that case the previous content stays in use.</param>
    /// <param name="problem">The first error in the file; empty if there is none.</param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void OnConfigFileReloaded(Instant now, VoterSet? file, string problem, IQuorumEffects effects)
    {
        (_localFileVoterSet, _localFileError, _completedReloadRequest) = (file ?? _localFileVoterSet, problem, _reloadRequest);
        if (_view is null && _recordBeforeBootstrap is { } known) Record = QuorumReport.WithVoterSets(known, [_localFileVoterSet]);
        if (_view is not null && !_isSynchronizing) SendConfigFile(effects);
        PublishConfiguration(effects);
    }

    /// <summary>Sends this node's file to the members, unless they already have this content or it was already sent in this view.</summary>
    private void SendConfigFile(IQuorumEffects effects)
    {
        var current = new MemberConfigurationFile(_self, _localFileVoterSet, _localFileError, _completedReloadRequest)
        {
            Origin = Desired is null ? null : LocalFileOrigin,
        };
        if (current == (_lastSentConfigFile ?? _memberConfigFiles.GetValueOrDefault(_self))) return;
        _lastSentConfigFile = current;
        var writer = BeginMessage(QuorumMessageKind.File);
        writer.WriteString(_localFileError);
        writer.WriteBlob(_localFileVoterSet.SerializedBytes);
        writer.WriteUInt64(_completedReloadRequest);
        if (current.Origin is { } origin)
        {
            writer.WriteBoolean(origin.IsManaged);
            writer.WriteString(origin.BundleDigest);
        }

        effects.Submit(writer.ToArray());
    }

    private bool OnConfigFileMessage(Instant now, NodeId sender, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var problem = reader.ReadString();
        var file = VoterSet.Read(reader.ReadBlob(), FirstReportedFile);
        var request = reader.ReadUInt64();
        var origin = reader.IsComplete ? null : new FileOrigin(reader.ReadBoolean(), reader.ReadString());
        if (!reader.IsComplete || file is null) return false;

        // The sender resends it after the state exchange.
        if (!IsCurrentRing(ring) || _isSynchronizing || _isInTransitionalView) return true;
        SetMemberFile(sender, new MemberConfigurationFile(sender, file, problem, request) { Origin = origin });
        if (_recordBeforeBootstrap is { } known)
            Record = QuorumReport.WithVoterSets(known, _memberConfigFiles.Values.Select(member => member.File));
        DecideQuorum(now, effects);
        StartNextChange(now, effects);
        return true;
    }

    /// <summary>
    /// Restores the record persisted by an earlier run. State format 1 has no voter set, so the file supplies it this one time.
    /// </summary>
    private QuorumRecord RestoreRecord(QuorumRecord record)
    {
        if (record.Epoch == 0 && record.Voting.VoterSet is null) _recordBeforeBootstrap = record;
        return QuorumReport.WithVoterSets(record, [_localFileVoterSet]);
    }

    /// <summary>
    /// Returns true if the record has no committed voter set and the file omits a member of the last primary view. Such a file describes a
    /// different cluster from the one in the record.
    /// </summary>
    private static bool FileContradictsRecord(VoterSet file, QuorumRecord record) =>
        record.Voting.VoterSet is null && record.Members.Any(member => file.Options.Voters.All(voter => voter.Node != member));

    /// <summary>
    /// Returns the configuration that all members' files request. Returns null if the files differ, if it is already active, or if this
    /// view would not be quorate under it.
    /// </summary>
    private VotingConfiguration? FindChangeFromFiles()
    {
        if (FindAgreedVoterSet() is not { } file || file == ActiveVoterSet) return null;
        var next = CreateVotingFromFile(file);

        // The witness's present grant would keep this view quorate, but it gives no further one to nodes without votes.
        if (file.Options.Voters.All(each => next.GetEffectiveVotes(each) == 0)) return null;
        return EvaluateQuorum(Record with { Voting = next }).IsQuorate ? next : null;
    }

    private VoterSet? FindAgreedVoterSet()
    {
        // Only called within a view.
        if (_memberConfigFiles.Count == 0 || _view!.Members.Any(member => !_memberConfigFiles.ContainsKey(member.Node))) return null;
        var first = _memberConfigFiles.Values.First().File;
        return _memberConfigFiles.Values.All(member => member.File == first && member.Problem.Length == 0 && IsCurrent(member))
            ? first
            : null;
    }

    private bool IsCurrent(MemberConfigurationFile member) => member.Origin?.IsCurrent(NewestDesired) ?? NewestDesired is null;

    private VotingConfiguration CreateVotingFromFile(VoterSet file) =>
        WithAbsentSoloNodes(
            Record.Voting.WithVoterSet(
                file, ActiveOptions, [.. _presentNodes.Select(static node => node.Node)]) with
            { Number = NextConfigurationNumber });

    private void PublishConfiguration(IQuorumEffects effects)
    {
        var waitReason = _view is null || _isSynchronizing || _isInTransitionalView ? Configuration.WaitExplanation : DescribeWaitReason();
        // RestoreRecord and AdoptMergedRecord set the voter set.
        var upcoming = Record.Pending.Select(voting => voting.VoterSet!).Where(voterSet => voterSet != ActiveVoterSet).ToList();
        if (_view is not null && _isPrimary && FindAgreedVoterSet() is { } file && file != ActiveVoterSet && !upcoming.Contains(file))
            upcoming.Add(file);
        var state = new ClusterConfigurationState(
            ActiveVoterSet, upcoming, [.. _memberConfigFiles.Values], waitReason)
        { RequiredNodes = NodesToReach(upcoming) };
        if (state.HasSameContent(Configuration)) return;
        Configuration = state;
        effects.ConfigurationChanged(state);
    }

    private NodeId[] NodesToReach(IEnumerable<VoterSet> upcoming) =>
        [
            .. (State is { IsQuorate: true } ? upcoming : upcoming.Append(_localFileVoterSet))
                .Append(ActiveVoterSet)
                .SelectMany(voterSet => voterSet.Options.Voters)
                .Select(voter => voter.Node)
                .Distinct()
                .Order(),
        ];

    private NodeText DescribeWaitReason()
    {
        if (_recordBeforeBootstrap is not null)
            return $"no configuration is active yet, because this partition has never had quorum{DescribeAbsentListedNodes()}";
        if (!_isPrimary && _presentNodes.Find(static node => node.IsFresh) is { IsFresh: true } fresh
            && DescribeAbsentListedNodes() is { IsEmpty: false } absentListed)
            return $"node {fresh.Node} has no saved cluster state, so its votes count only when every node listed in any configuration "
                + $"file is present{absentListed}";
        if (_memberConfigFiles.Values.All(member => member.File == ActiveVoterSet && member.Problem.Length == 0)) return "";
        if (_memberConfigFiles.Values.FirstOrDefault(member => member.Problem.Length > 0) is { } broken)
            return $"the configuration file of node {broken.Node} has errors: {broken.Problem}";
        if (NewestDesired is { } desired && _memberConfigFiles.Values.FirstOrDefault(member => !IsCurrent(member)) is { } behind)
            return $"node {behind.Node} has not installed version {desired.Version} of the configuration";
        if (FindAgreedVoterSet() is not { } file)
            return $"the configuration files differ: "
                + $"{NodeText.Join("; ", _memberConfigFiles.Values.GroupBy(member => member.File).Select(DescribeFileGroup))}";
        if (Record.Pending.Count > 0) return "the configuration change is in progress";
        if (!_isPrimary)
            return "all nodes in this partition have the same new configuration file; it will be applied when the partition has quorum";
        return $"all members have the same new configuration file, but they would not have quorum under it: "
            + $"{EvaluateQuorum(Record with { Voting = CreateVotingFromFile(file) }).Explanation}";
    }

    /// <summary>Describes the files that block startup because they list an absent node that another member's file does not list.</summary>
    private NodeText DescribeAbsentListedNodes()
    {
        List<NodeText> clauses = [];
        foreach (var member in _memberConfigFiles.Values)
        {
            // Only called within a view.
            NodeId[] absent =
            [
                .. NodesListedIn(member.File).Where(
                    node => !Contains(_view!, node) && _memberConfigFiles.Values.Any(other => !NodesListedIn(other.File).Contains(node))),
            ];
            if (absent.Length > 0)
                clauses.Add($"; the file of node {member.Node} lists {NodeText.FromNodeList(absent)}, "
                    + $"which {(absent.Length == 1 ? "is" : "are")} missing");
        }

        return NodeText.Join("", clauses);
    }

    private NodeText DescribeFileGroup(IGrouping<VoterSet?, MemberConfigurationFile> members) =>
        $"{NodeText.FromNodeList([.. members.Select(member => member.Node)])} "
        + $"{(members.Key == ActiveVoterSet ? "with the active configuration" : "with a different configuration")}";

    /// <summary>
    /// Returns the earlier lease durations if they are longer than those of <paramref name="next"/>, because a node outside the view may
    /// still hold such a lease. Otherwise returns zero.
    /// </summary>
    private LeaseDurations GetEarlierLeaseDurations(VotingConfiguration next)
    {
        var times = LeaseDurations.From(next.VoterSet!.Options);   // an agreed configuration has a voter set
        return LongestLeases.Longer(times) == times ? default : LongestLeases;
    }

    /// <summary>
    /// Starts the timer after which all leases of the earlier, longer duration have expired, allowing for clock drift. Until then this node
    /// waits by the longer duration. The quorum lease is the longest lease, because link_down is shorter than the token timeout.
    /// </summary>
    private void StartEarlierLeasesTimer(Instant now) =>
        _earlierLeasesExpireAt = Record.EarlierLeaseDurations == default
            ? Instant.Never
            : now + AddDriftMargin(Record.EarlierLeaseDurations.Lease);

    private void ClearEarlierLeases(IQuorumEffects effects)
    {
        _earlierLeasesExpireAt = Instant.Never;
        if (_isFresh) Record = Record with { EarlierLeaseDurations = default };
        else PersistRecord(Record with { EarlierLeaseDurations = default }, effects);
    }
}
