using System.Runtime.CompilerServices;
using Membership.Checkpoints;
using Membership.Cpg;
using Membership.Distribution;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>The startup inputs of a node: settings, persisted state and random values supplied by the host.</summary>
/// <param name="Links">The link layer settings.</param>
/// <param name="Totem">The ring settings.</param>
/// <param name="Quorum">The quorum settings, already validated.</param>
/// <param name="QuorumRecord">
/// The last record that an earlier incarnation persisted through <see cref="INodeEffects.PersistQuorum"/>, or null on the first start.
/// </param>
/// <param name="Groups">The process group limits.</param>
/// <param name="Incarnation">The random 128-bit id of this incarnation.</param>
/// <param name="RingSequence">
/// The highest ring sequence number that an earlier incarnation may have used: the latest valid reservation.
/// </param>
/// <param name="ReservedUpTo">The highest ring sequence number already durably reserved for this incarnation.</param>
/// <param name="Seed">The seed of the node's only random number generator.</param>
public sealed record NodeStartOptions(
    LinkOptions Links,
    TotemOptions Totem,
    QuorumOptions Quorum,
    QuorumRecord? QuorumRecord,
    CpgOptions Groups,
    IncarnationId Incarnation,
    ulong RingSequence,
    ulong ReservedUpTo,
    int Seed)
{
    /// <summary>The cluster-wide part of this node's configuration file. Quorum stores it with the voter set.</summary>
    public string ConfigurationText { get; init; } = "";

    /// <summary>The origin of this node's configuration file.</summary>
    public FileOrigin FileOrigin { get; init; } = FileOrigin.Unmanaged;

    /// <summary>The resources defined in this node's configuration file.</summary>
    public IReadOnlyList<ResourceSpec> Resources { get; init; } = [];

    /// <summary>The value of <c>timing.grace</c>.</summary>
    public TimeSpan Grace { get; init; }

    /// <summary>The approximate size in bytes of each chunk of a large table's snapshot.</summary>
    public int SnapshotChunkBytes { get; init; } = 60_000;

    /// <summary>The maximum number of lock operations from local clients that may be waiting to be ordered.</summary>
    public int PendingLockOperationsMax { get; init; } = 65536;

    /// <summary>The log that records this node's quorum and resource decisions with their inputs, or null to record nothing.</summary>
    public DecisionLog? DecisionRecorder { get; init; }

    /// <summary>
    /// The last record that an earlier incarnation persisted through <see cref="INodeEffects.PersistTables"/>, or null on the first start.
    /// </summary>
    public PersistedTableState? PersistedTables { get; init; }

    /// <summary>What an earlier incarnation last persisted through <see cref="INodeEffects.PersistCheckpoints"/>, or null.</summary>
    public StoredCheckpoints? Checkpoints { get; init; }

    /// <summary>True if an earlier incarnation persisted checkpoints that cannot be read.</summary>
    public bool AreCheckpointsDamaged { get; init; }

    /// <summary>What the previous daemon has left on this host.</summary>
    public Predecessor Predecessor { get; init; }
}

/// <summary>
/// The complete protocol stack of one node, as a deterministic state machine without I/O. Its inputs are datagrams, ticks and commands.
/// </summary>
/// <remarks>Single-threaded; the daemon, the simulator and the replayer run this same type.</remarks>
public sealed partial class MembershipNode : IDisposable
{
    /// <summary>The maximum number of passes over the layers per input. Remaining work is deferred to the next input.</summary>
    private const int SettlePassesMax = 8;

    private readonly LinkLayer _links;
    private readonly TotemNode _totem;
    private readonly QuorumNode _quorum;
    private readonly CpgNode _groups;
    private readonly ResourceTableAdapter _resources;
    private readonly LockTableAdapter _locks;
    private readonly TableAdapter[] _tables;
    private readonly LayerEffectRouter _wiring;
    private Predecessor _predecessor;   // until the start
    private TimeSpan _shortStallThreshold;
    private TimeSpan _longStallThreshold;
    private Instant _lastInputAt;
    private string _lastInputName = "";
    private Instant _expectedWakeup = Instant.Never;
    private bool _isDiscarding;

    public MembershipNode(NodeStartOptions start, ICipherSuite ciphers)
    {
        _links = new LinkLayer(start.Links, start.Incarnation, ciphers, new Random(start.Seed));
        _totem = new TotemNode(start.Totem, start.Incarnation.ShortId, start.RingSequence, start.ReservedUpTo, _links.FrameBytesMax);
        _quorum = new QuorumNode(
            WithRingTimeouts(start.Quorum, start.Totem), start.Incarnation.ShortId, start.QuorumRecord, start.ConfigurationText)
        {
            LocalFileOrigin = start.FileOrigin,
        };

        // Cap the group message size at the ring's limit, because a group control message that the ring rejected would be lost.
        _groups = new CpgNode(start.Groups with { MessageBytesMax = Math.Min(start.Groups.MessageBytesMax, start.Totem.MessageBytesMax) });
        var replication =
            new ReplicationOptions { Self = start.Totem.Self, SupportedProtocolVersion = start.Quorum.SupportedProtocolVersion };
        _resources = new ResourceTableAdapter(
            replication, start.Incarnation.ShortId, start.Resources, start.PersistedTables, start.DecisionRecorder);
        _resources.Failover.FileStatus = _quorum;
        SetGrace(start.Grace);
        _predecessor = start.Predecessor;
        _locks = new LockTableAdapter(
            replication with { SnapshotChunkBytes = start.SnapshotChunkBytes, PendingOperationsMax = start.PendingLockOperationsMax },
            start.Incarnation.ShortId, _resources.Failover, start.Totem.MessageBytesMax, start.PersistedTables?.LockLongLeases);
        _awaitsQuorumAfterRestart = start.QuorumRecord is not null;
        _tables = [_resources, _locks];
        _wiring = new LayerEffectRouter(
            start.Totem.Self, _links, _totem, _quorum, _groups, _tables, start.Totem.Nodes, start.DecisionRecorder,
            start.PersistedTables);
        _links.QuorumMargin = _wiring;
        var adapter = new CheckpointAdapter(_wiring, _resources, _locks);
        _wiring.Checkpoints = Checkpoints = new CheckpointNode(
            new ViewMember(start.Totem.Self, start.Incarnation.ShortId), start.Checkpoints, start.AreCheckpointsDamaged, adapter, adapter);
        SetStallThresholds(start.Totem);
    }

    /// <summary>The time at which the host must next call <see cref="OnTick"/>.</summary>
    public Instant NextDeadline
    {
        get
        {
            var earliest = Min(Min(_links.NextDeadline, _totem.NextDeadline), Min(_quorum.NextDeadline, Distribution.NextDeadline));
            foreach (var table in _tables) earliest = Min(earliest, table.NextDeadline);
            return Min(Min(earliest, Checkpoints.NextDeadline), _wiring.Promises.NextDeadline);
        }
    }

    /// <summary>The state of the ring protocol.</summary>
    public TotemState RingState => _totem.State;

    /// <summary>The current regular view, or null before the first one is installed.</summary>
    public View? View => _totem.View;

    /// <summary>The current quorum state.</summary>
    public QuorumState Quorum => _wiring.ReportedQuorum;

    /// <summary>The inputs from which the current quorum state was computed.</summary>
    public QuorumInput LastQuorumDecisionInput => _quorum.DecisionInput;

    /// <summary>The active cluster configuration and the state of the members' configuration files.</summary>
    public ClusterConfigurationState Configuration => _quorum.Configuration;

    /// <summary>
    /// The nodes that the host must pass to <see cref="Reconfigure"/>, in ascending order: the configured nodes and the current ring
    /// members.
    /// </summary>
    public IReadOnlyList<NodeId> RequiredNodes => [.. Configuration.RequiredNodes.Union(_totem.RequiredNodes).Order()];

    /// <summary>The promises that this node has given, exposed only for tests.</summary>
    internal PromiseLedger Promises => _quorum.Promises;

    /// <summary>The state of the managed configuration.</summary>
    public ConfigurationDistributor Distribution => _wiring.Distributor;

    /// <summary>The process groups. Callers must only read from them.</summary>
    public CpgNode Groups => _groups;

    /// <summary>The number of bytes waiting for the token in the send queue.</summary>
    public int QueuedBytes => _totem.QueuedBytes;

    /// <summary>The number of messages waiting for the token in the send queue.</summary>
    public int QueuedMessages => _totem.QueuedMessages;

    /// <summary>The link layer, exposed only for status queries.</summary>
    public LinkLayer Links => _links;

    /// <summary>
    /// The reachable nodes, by their positions in the host's latest configuration, which the links may not have adopted yet.
    /// </summary>
    public NodeSet ReachableNodes => _wiring.ToHostPositions(_links.ReachableNodes);

    /// <summary>The status of the peers, with positions as in <see cref="ReachableNodes"/>.</summary>
    public IReadOnlyList<PeerStatus> GetPeerStatuses(Instant now) =>
        [.. _links.GetPeerStatuses(now).Select(peer => peer with { Hears = _wiring.ToHostPositions(peer.Hears) })];

    /// <summary>
    /// The number of malformed quorum messages since startup. A nonzero value indicates a bug or a node with an incompatible version.
    /// </summary>
    public long MalformedQuorumMessageCount => _quorum.MalformedCount + Distribution.MalformedCount + Checkpoints.MalformedCount;

    /// <summary>An upper bound on all ring sequence numbers that this node has used or seen.</summary>
    public ulong HighestRingSequence => _totem.HighestRingSequence;

    /// <summary>The most recent input that this node processed.</summary>
    public NodeInput LastInput => new(_lastInputAt, _lastInputName, _wiring.DeliveredKinds);

    /// <summary>Counters of the ring, for status and metrics.</summary>
    public TotemCounters RingCounters => _totem.Counters;

    /// <summary>Starts the node: sends hellos to all peers and begins forming the first ring.</summary>
    public void Start(Instant now, INodeEffects effects)
    {
        _lastInputAt = now;
        Inherit(now);
        _wiring.BeginInput(now, effects);
        _links.Start(now, _wiring);
        _wiring.DrainPeerUpdates();
        foreach (var table in _tables) table.Start(now, _wiring);
        _totem.Start(now, _wiring);
        EndInput();
    }

    /// <summary>
    /// Handles a received datagram. <paramref name="source"/> is the node configured with the datagram's source address on that link, or
    /// null if there is none.
    /// </summary>
    public void OnDatagram(Instant now, LinkId link, NodeId? source, ReadOnlySpan<byte> datagram, INodeEffects effects)
    {
        BeginInput(now, effects);
        if (_isDiscarding) return;
        _links.OnDatagram(now, link, source, datagram, _wiring);
        _wiring.DrainPeerUpdates();
    }

    /// <summary>
    /// Ends a receive batch: flushes queued sends and completes deliveries. Call this once after each batch of datagrams.
    /// </summary>
    public void OnBatchEnd(Instant now, INodeEffects effects)
    {
        _isDiscarding = false;
        _wiring.BeginInput(now, effects);
        EndInput();
    }

    /// <summary>Runs the timers that are due. An early or repeated call has no effect.</summary>
    public void OnTick(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        _isDiscarding = false;
        _links.OnTick(now, _wiring);
        _wiring.DrainPeerUpdates();
        _totem.OnTick(now, _wiring);
        _quorum.OnTick(now, _wiring);
        foreach (var table in _tables) table.OnTick(now);
        _wiring.Promises.OnTick(now);
        EndInput();
    }

    /// <summary>
    /// Submits a raw ring message. An accepted message is either delivered on this node too, or reported through
    /// <see cref="INodeObserver.MessageFailed"/>.
    /// </summary>
    public SubmitResult Submit(Instant now, ReadOnlySpan<byte> payload, DeliveryLevel level, INodeEffects effects)
    {
        _wiring.BeginInput(now, effects);
        return _wiring.SubmitClientMessage([], payload, level, RingServiceId.Raw);
    }

    /// <summary>
    /// Sends a message to the group of a local membership. An accepted message is reported through
    /// <see cref="INodeObserver.GroupMessage"/>, <see cref="INodeObserver.GroupMessageDropped"/> or
    /// <see cref="INodeObserver.MessageFailed"/>. Call <see cref="OnSubmitted"/> after each batch.
    /// </summary>
    public SendResult SendToGroup(
        Instant now, uint slot, ReadOnlySpan<byte> payload, DeliveryLevel level, INodeEffects effects, byte[]? traceParent = null,
        bool expectsAnswers = false)
    {
        _wiring.BeginInput(now, effects);
        var isTraced = traceParent is not null && TraceParent.IsValid(traceParent);
        return _groups.Send(slot, payload, level, _wiring, isTraced ? traceParent : null, expectsAnswers);
    }

    /// <summary>
    /// Joins a local session to a group; see <see cref="CpgNode.Join"/>. If this node holds the token, the change is reported before the
    /// method returns.
    /// </summary>
    public JoinResult JoinGroup(Instant now, uint session, uint pid, string group, INodeEffects effects, ClientDescription? client = null)
    {
        BeginInput(now, effects);
        if (client is not null) _groups.DescribeSession(session, client, _wiring);
        var result = _groups.Join(session, pid, group, _wiring);
        EndInput();
        return result;
    }

    /// <summary>Removes a local membership from its group; see <see cref="CpgNode.Leave"/>.</summary>
    public GroupRequestStatus LeaveGroup(Instant now, uint slot, INodeEffects effects)
    {
        BeginInput(now, effects);
        var status = _groups.Leave(slot, _wiring);
        EndInput();
        return status;
    }

    /// <summary>Call this before a clean stop ends sessions. Caches take any other departure for a crash, and empty themselves.</summary>
    public void LeaveCacheGroups(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        _groups.LeaveAll("@hybrid/", _wiring);
        EndInput();
    }

    /// <summary>Removes a closed local session from all its groups; see <see cref="CpgNode.EndSession"/>.</summary>
    public void EndSession(Instant now, uint session, INodeEffects effects)
    {
        BeginInput(now, effects);
        _groups.EndSession(session, _wiring);
        EndInput();
    }

    /// <summary>Reports a group's messages even if the group has no local member; see <see cref="CpgNode.Watch"/>.</summary>
    public void WatchGroup(string group) => _groups.Watch(group);

    /// <summary>Cancels one call to <see cref="WatchGroup"/>.</summary>
    public void UnwatchGroup(string group) => _groups.Unwatch(group);

    /// <summary>
    /// Requests an operator's change of votes or expected votes. <see cref="INodeObserver.QuorumChangeDone"/> reports the outcome, possibly
    /// before this method returns.
    /// </summary>
    public void ChangeQuorum(Instant now, QuorumChange change, ulong tag, INodeEffects effects)
    {
        BeginInput(now, effects);
        _quorum.RequestChange(now, change, tag, _wiring);
        EndInput();
    }

    /// <summary>
    /// Supplies this node's reloaded configuration file. It becomes active once all members have the same configuration; see
    /// <see cref="INodeObserver.ConfigurationChanged"/>.
    /// </summary>
    /// <param name="now">The current time.</param>
    /// <param name="file">The voter set and settings from the file, or null if the file has errors.</param>
    /// <param name="problem">The first error in the file, or an empty string if there is none.</param>
    /// <param name="resources">The resources from the file, or null if the file has errors.</param>
    /// <param name="effects">The receiver of the resulting effects.</param>
    /// <param name="origin">The origin of the file, or null if it is unchanged or the file has errors.</param>
    public void OnFileRead(
        Instant now, VoterSet? file, string problem, IReadOnlyList<ResourceSpec>? resources, INodeEffects effects,
        FileOrigin? origin = null)
    {
        BeginInput(now, effects);
        if (origin is not null) _quorum.LocalFileOrigin = origin;
        _quorum.OnConfigFileReloaded(now, file, problem, _wiring);
        if (resources is not null) _resources.OnConfigurationFileRead(resources);
        EndInput();
    }

    /// <summary>
    /// Has every member check and store a bundle, and then commits it as the given version. <see cref="INodeObserver.ApplyDone"/> reports
    /// the result, possibly before this method returns.
    /// </summary>
    public void ApplyBundle(Instant now, BundleProposal proposal, INodeEffects effects)
    {
        BeginInput(now, effects);
        Distribution.Apply(now, proposal);
        EndInput();
    }

    /// <summary>Replaces the cluster key on all nodes. <see cref="INodeObserver.ApplyDone"/> reports the result.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="id">A random id in the form of a digest.</param>
    /// <param name="seal">Encrypts the new key for the public key of a <see cref="KeyInventory"/>.</param>
    /// <param name="effects">Receives the effects.</param>
    public void RotateKey(Instant now, string id, Func<byte[], byte[]> seal, INodeEffects effects)
    {
        BeginInput(now, effects);
        Distribution.RotateKey(now, id, seal);
        EndInput();
    }

    /// <summary>Asks whether all members accept a key. <see cref="INodeObserver.ApplyDone"/> reports the result.</summary>
    public void OfferKey(Instant now, string fingerprint, byte keyId, INodeEffects effects)
    {
        BeginInput(now, effects);
        Distribution.OfferKey(now, fingerprint, keyId);
        EndInput();
    }

    /// <summary>Reports the result of <see cref="INodeObserver.RunDistributionTask"/>.</summary>
    public void OnDistributionTaskDone(Instant now, DistributionTask task, DistributionTaskResult result, INodeEffects effects)
    {
        BeginInput(now, effects);
        Distribution.OnTaskDone(now, task, result);
        EndInput();
    }

    /// <summary>
    /// Asks every member of the view, including this node, to reload its configuration file. Each gets a call to
    /// <see cref="INodeObserver.ReloadRequested"/>.
    /// </summary>
    public void AskToRead(Instant now, ulong request, INodeEffects effects)
    {
        BeginInput(now, effects);
        _quorum.RequestReload(request, _wiring);
        EndInput();
    }

    /// <summary>
    /// Broadcasts this host's problem report to every member's <see cref="INodeObserver.ProblemReportReceived"/>. It replaces any report
    /// that is still unsent. Nodes that join later need the report to be sent again.
    /// </summary>
    /// <returns>
    /// False if the report cannot be sent now, because the ring is forming or an outdated member might mistake it for a client message.
    /// </returns>
    public bool Report(Instant now, ReadOnlySpan<byte> payload, INodeEffects effects)
    {
        // A refused daemon displays the report, which is its only way to learn why the cluster makes no decisions.
        var isUnderstood = _quorum.State is { IsSynchronizing: false, OutdatedMembers.Count: 0 }
            || (_quorum.State.RefusedMembers.Count > 0 && _quorum.HaveAllMembersAnnounced);
        if (_totem.State != TotemState.Operational || !isUnderstood) return false;
        BeginInput(now, effects);
        _wiring.SubmitProblemReport(payload);
        EndInput();
        return true;
    }

    /// <summary>Broadcasts a message to every member's <see cref="INodeObserver.HostMessageReceived"/>. It is not sent again.</summary>
    /// <returns>False while the ring is forming, and while an outdated member might mistake the message for that of a client.</returns>
    public bool SendToHosts(Instant now, ReadOnlySpan<byte> payload, INodeEffects effects)
    {
        if (_totem.State != TotemState.Operational) return false;
        if (_quorum.State is not { IsSynchronizing: false, OutdatedMembers.Count: 0, RefusedMembers.Count: 0 }) return false;
        BeginInput(now, effects);
        _wiring.SubmitHostMessage(payload);
        EndInput();
        return true;
    }

    /// <summary>Broadcasts an expulsion. Returns false if a member's protocol version is too old to understand it.</summary>
    public bool Expel(Instant now, Expulsion expulsion, INodeEffects effects)
    {
        if (_quorum.State is not { OutdatedMembers.Count: 0, RefusedMembers.Count: 0 } || _quorum.IsWithholdingReport) return false;
        BeginInput(now, effects);
        _wiring.SubmitExpulsion(expulsion);
        EndInput();
        return true;
    }

    /// <summary>Reports that a record from <see cref="INodeEffects.PersistQuorum"/> is durable.</summary>
    public void OnQuorumPersisted(Instant now, QuorumRecord record, INodeEffects effects)
    {
        BeginInput(now, effects);
        _quorum.OnPersisted(now, record, _wiring);
        EndInput();
    }

    /// <summary>Handles a response from the witness. Null means that the session with the witness, or its lease, has ended.</summary>
    public void OnWitness(Instant now, WitnessResponse? response, INodeEffects effects)
    {
        BeginInput(now, effects);
        _quorum.OnWitnessResponse(now, response, _wiring);
        EndInput();
    }

    /// <summary>Handles the witness's answer to <see cref="INodeObserver.RequestWitnessPromise"/>.</summary>
    public void OnWitnessPromise(Instant now, WitnessPromise promise, INodeEffects effects)
    {
        BeginInput(now, effects);
        _wiring.Promises.OnWitnessPromise(now, promise);
        EndInput();
    }

    /// <summary>
    /// Reports the latest voting configuration number that the witness has persisted. The number is reported again in each view.
    /// </summary>
    public void OnWitnessTerms(Instant now, ulong number, INodeEffects effects)
    {
        BeginInput(now, effects);
        _quorum.OnWitnessVotingNumber(number, _wiring);
        EndInput();
    }

    /// <summary>Ends a batch of submitted messages. If this node holds the token, it may send them immediately.</summary>
    public void OnSubmitted(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        _totem.FlushSubmittedMessages(now, _wiring);
        EndInput();
    }

    /// <summary>Handles an unauthenticated sign that a peer has crashed: ICMP port unreachable or a closed tripwire connection.</summary>
    public void OnHint(Instant now, NodeId peer, CrashHint hint, INodeEffects effects)
    {
        BeginInput(now, effects);
        _links.OnCrashHint(now, peer, hint, _wiring);
        _wiring.DrainPeerUpdates();
        EndInput();
    }

    /// <summary>Replaces the cluster keys and keeps the link sessions. Exactly one of <paramref name="keys"/> must be active.</summary>
    /// <exception cref="ArgumentException">The keys do not form a valid key ring. Nothing has changed.</exception>
    public void ReplaceKeys(Instant now, IReadOnlyList<ClusterKey> keys, INodeEffects effects)
    {
        BeginInput(now, effects);
        _links.ReplaceKeys(keys, _wiring);
        _wiring.DrainPeerUpdates();
        EndInput();
    }

    /// <summary>
    /// Applies a new node list and new timeouts. The list must include every member of the current view and of any ring that is forming.
    /// </summary>
    /// <remarks>
    /// The change applies immediately, or a few token rotations later if some members are still installing a ring. From this call on, every
    /// node set passed to the host refers to the new node table, so the host must switch to that table before calling.
    /// </remarks>
    /// <exception cref="ArgumentException">A timeout is not positive, or the node list lacks this node.</exception>
    /// <exception cref="InvariantBrokenException">The node list lacks a current member.</exception>
    public void Reconfigure(Instant now, LinkOptions links, TotemOptions totem, INodeEffects effects)
    {
        _wiring.Reconfigure(links, totem);
        BeginInput(now, effects);
        SetStallThresholds(totem);
        EndInput();
    }

    /// <summary>Reports that the reservation requested by <see cref="INodeEffects.ReserveRingSequence"/> is durable.</summary>
    public void OnReserved(Instant now, ulong upTo, INodeEffects effects)
    {
        BeginInput(now, effects);
        _totem.OnRingSequenceReserved(now, upTo, _wiring);
        EndInput();
    }

    /// <summary>
    /// Leaves the ring gracefully: waits up to the token timeout for queued messages to be ordered, notifies the other nodes, then calls
    /// <see cref="INodeEffects.LeaveCompleted"/>.
    /// </summary>
    public void Leave(Instant now, INodeEffects effects)
    {
        LeaveCacheGroups(now, effects);
        BeginInput(now, effects);
        _totem.Leave(now, _wiring);
        EndInput();
    }

    /// <summary>Zeroes the keys; no other call may follow.</summary>
    public void Dispose() => _links.Dispose();

    /// <summary>In a large cluster, the work of a view can itself stall slow nodes, and must not cause the next view (D21).</summary>
    private void SetStallThresholds(TotemOptions timing)
    {
        _longStallThreshold = timing.LinkDownTimeout + BroadcastPacing.For(timing.Nodes, timing.LinkDownTimeout).ToleratedStall;
        _shortStallThreshold = StallAllowance.GetThreshold(timing.LinkDownTimeout);
    }

    private static Instant Min(Instant left, Instant right) => left < right ? left : right;

    /// <summary>
    /// Derives the quorum lease timing from the ring's timeouts, unless the host has set it. A host sets it when its file may differ from
    /// the active configuration.
    /// </summary>
    private static QuorumOptions WithRingTimeouts(QuorumOptions quorum, TotemOptions totem) =>
        quorum.LinkDownTimeout > TimeSpan.Zero
            ? quorum
            : quorum with { LeaseDuration = totem.TokenTimeout + totem.ConsensusTimeout, LinkDownTimeout = totem.LinkDownTimeout };

    private void EndInput()
    {
        // A ring of one node delivers a message as it is sent, and no token follows. Without another pass, the node would act on its own
        // operation only at its next input, so each resource of a group would wait for the idle timer.
        for (var pass = 0; pass < SettlePassesMax; pass++)
        {
            if (!SettleLayers()) break;
        }

        _links.Flush(_wiring);
        _expectedWakeup = NextDeadline;
    }

    /// <summary>Lets the layers act and sends their messages. Returns true if sending has changed the resource table.</summary>
    private bool SettleLayers()
    {
        _wiring.DrainPeerUpdates();
        BeginLockRecoveryAfterRestart();
        foreach (var table in _tables) table.EndInput(_lastInputAt);
        _totem.Rank = _quorum.State.TieBreakerNode is null ? Resources.Rank : NodeRank.None;   // quorum may depend on that node
        _totem.WitnessVotes = (_quorum.State.WitnessVotes, _quorum.State.WitnessGranted ? _quorum.State.WitnessVotes : 0);

        // The state exchange of a new view may void confirmations, so they count only while the resource table is live.
        if (_resources.Replication.IsPrimary)
        {
            _quorum.OnConfirmedDown(((IReplicatedTable)_resources.Failover).ConfirmedDown, _resources.Failover.PermanentlyDown, _wiring);
            _quorum.OnRestartingNodes(_resources.Failover.RestartingNodes, _wiring);
        }

        var position = _resources.Replication.Position;
        _wiring.DrainControlMessages();
        while (Checkpoints.Settle(_lastInputAt)) _wiring.DrainControlMessages();
        return _resources.Replication.Position != position;
    }

    /// <summary>
    /// Starts processing an input and detects a local stall from a missed deadline. A short stall resets link failure detection. A long
    /// stall also discards received datagrams and makes the node rejoin the ring.
    /// </summary>
    private void BeginInput(Instant now, INodeEffects effects, [CallerMemberName] string call = "")
    {
        _wiring.BeginInput(now, effects);
        _quorum.WithdrawExpiredGrant(now, _wiring);
        _wiring.DeliveredKinds = DeliveryKinds.Nothing;
        _lastInputName = call;
        var dueAt = _expectedWakeup < _lastInputAt ? _lastInputAt : _expectedWakeup;
        _lastInputAt = now;
        foreach (var table in _tables) table.BeginInput(now);
        if (_expectedWakeup == Instant.Never || now <= dueAt) return;
        var stall = now - dueAt;
        if (stall < _shortStallThreshold) return;
        _expectedWakeup = Instant.Never;
        var isLong = stall >= _longStallThreshold;
        _links.OnLocalStall(now);
        if (isLong)
        {
            _isDiscarding = true;
            effects.DiscardReceivedDatagrams();
        }

        _totem.OnStall(now, stall, isLong, _wiring);
        EndInput();
    }
}
