using Membership.Failover.EarlierFormats;
using Membership.Failover.Local;
using Membership.Failover.Outlooks;
using Membership.Failover.Table;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.ResourceTypes;

namespace Membership.Failover;

/// <summary>One node's part in failover: its copy of the replicated resource table, and the work that the table gives its keeper.</summary>
/// <remarks>Single-threaded; performs no I/O. The host calls <see cref="Settle"/> at the end of each input.</remarks>
public sealed class FailoverNode : IInlineReplicatedTable
{
    private readonly LocalContext _context;
    private readonly KeeperTracker _keeper;
    private readonly KeeperReconciler _reconciler;
    private readonly ActivityProber _prober;
    private readonly TroubleReporter _troubles;
    private readonly ListReporter<NotReadyResource> _readiness;
    private readonly ListReporter<NodeAttribute> _attributes;
    private readonly ListReporter<FencingRequest> _fencingRequests;
    private readonly CopyCoordinator _copies;
    private readonly FencingReporter _fencingReporter;
    private readonly FencingCoordinator _fencing;
    private readonly ShutdownCoordinator _shutdown;
    private readonly ConfirmationMemory _confirmations;
    private readonly VoteHandover _vote;
    private readonly RankTracker _rank;
    private readonly StateDiskHealth _disk;
    private readonly CommandAcknowledgements _commands;
    private readonly RideThrough _rideThrough;
    private readonly KeeperDeadlines _deadlines;
    private readonly WaitClock _waitClock;
    private readonly Reminders _reminders = new();
    private readonly RetrySchedule _retries = new();
    private readonly List<AppliedOperation> _applied = [];   // since the last state was published
    private ulong _previousEra;
    private Instant _nextRetry = Instant.Never;   // only the first member of a live view retries
    private IReadOnlyList<ResourceSpec> _file;
    private ulong _digest;   // of the file at the active protocol version
    private ulong? _lastOfferedDigest;
    private IReadOnlyList<string> _failedProbes = [];
    private IReadOnlyList<NodeAttribute> _keeperAttributes = [];
    private IReadOnlyList<NotReadyResource> _keeperReadiness = [];
    private bool _owesConnectivity;
    private LogPosition _reportedStored;

    /// <param name="self">This node.</param>
    /// <param name="resources">The resources in this node's configuration file.</param>
    public FailoverNode(NodeId self, IReadOnlyList<ResourceSpec> resources)
    {
        _context = new LocalContext(self);
        _keeper = new KeeperTracker(_context, resources.Count > 0 ? KeeperState.Starting : KeeperState.None);
        _fencingReporter = new FencingReporter(_context, _keeper);
        _fencing = new FencingCoordinator(_context, _keeper, _fencingReporter);
        _prober = new ActivityProber(_context, _keeper);
        _troubles = new TroubleReporter(_context);
        _reconciler = new KeeperReconciler(_context, _keeper, _fencingReporter, new StartCheck(_context, _keeper, _prober, _troubles));
        _readiness = new(_context, static notReady => new Operation.ReadinessReport(notReady));
        _attributes = new(_context, static attributes => new Operation.AttributeReport(attributes));
        _fencingRequests = new(_context, static requests => new Operation.FencingRequests(requests));
        _copies = new CopyCoordinator(_context, _keeper);
        _shutdown = new ShutdownCoordinator(_context, _keeper, _prober);
        _confirmations = new ConfirmationMemory(_context);
        _rank = new RankTracker(_context, _keeper);
        _vote = new VoteHandover(_context);
        _disk = new StateDiskHealth(_context);
        _commands = new CommandAcknowledgements(_context);
        _rideThrough = new RideThrough(_context, _keeper);
        _deadlines = new KeeperDeadlines(_context, _keeper);
        _waitClock = new WaitClock(new LocalTimers(_context, _rideThrough, _fencing, _deadlines));
        _file = resources;
        AdoptFile();
        _lastOfferedDigest = _digest;
    }

    /// <summary>The status of this node's file. If null, the file is always current.</summary>
    public ILocalFileStatus? FileStatus { get; set; }

    /// <summary>All resources, as this node knows them.</summary>
    public FailoverState State { get; private set; } = FailoverState.Unknown;

    /// <summary>Predicts the effect of a failure. Null outside a primary view, or if there are no resources.</summary>
    public Forecast? Forecast => _context.IsLive ? Table.CreateForecast() : null;

    /// <summary>The absent nodes that run nothing and must stay off until they can reach the others.</summary>
    public IReadOnlyCollection<NodeId> PermanentlyDown => Table.PermanentlyDown;

    /// <summary>The inputs that concern the grace and suspended resources.</summary>
    public RideThrough RideThrough => _rideThrough;

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline => Min(NextTableDeadline, Min(_prober.NextDeadline, _shutdown.NextDeadline));

    /// <summary>True if the only resources left on this node are on hold, or have one on hold standing on them.</summary>
    public bool HasReleasedResources => HoldsNothing || Table.ListKeptForHolds(_context.Self).IsSupersetOf(_keeper.Entries.Keys);

    /// <summary>True if this node runs an exclusive resource, which nobody else could start if no daemon returned.</summary>
    public bool HoldsExclusive => _keeper.Entries.Keys.Any(name => _context.FindInstance(name) is { Spec.Exclusive: true, IsHeld: false });

    /// <summary>The name of a resource on this node that cannot survive a restart of the daemon, or null.</summary>
    public string? ResourceThatEndsWithDaemon => _keeper.Entries.Keys.FirstOrDefault(
        name => _context.FindInstance(name) is { Spec: var spec } && spec.Capabilities.EndsWithDaemon(spec.Settings));

    public NodeId Self => _context.Self;

    /// <summary>True if no resource is left on this node.</summary>
    public bool HoldsNothing => _keeper.Entries.Count == 0;

    /// <summary>True if every quorum that could start this node's resources knows of its restart. Holds until the view changes.</summary>
    public bool IsRestartAcknowledged => _context.CanDecide && Table.IsRestartAcknowledged(_context.Self);

    /// <summary>True while <see cref="AnnounceRestart"/> fails only because the keeper's inventory is expected at any moment.</summary>
    public bool IsAwaitingKeeper => _context.IsLive && _keeper.State != KeeperState.None && (!_keeper.IsKnown || _keeper.IsDisconnected);

    /// <summary>True if absent nodes could take over without knowing of a restart, so that none can be acknowledged.</summary>
    public bool CouldRestartBeIgnored => _context.IsLive && Table.CouldRestartBeIgnored;

    /// <summary>True if <see cref="IsRestartAcknowledged"/> holds only for as long as the witness keeps this node's grant.</summary>
    public bool DoesRestartNeedWitness => _context.IsLive && Table.DoesRestartNeedWitness;

    /// <summary>The nodes whose daemon has announced a restart that is not over yet.</summary>
    public IReadOnlyCollection<NodeId> RestartingNodes =>
        Table.RestartLeases.Count == 0 ? Array.Empty<NodeId>() : [.. Table.RestartLeases.Keys.Where(Table.State.Nodes.IsRestarting)];

    /// <summary>True while stops that <see cref="BeginRestartWithinGrace"/> began are in progress.</summary>
    public bool IsPreparingRestart => _keeper.AcceptsCommands && _shutdown.LeftToGrace?.IsSupersetOf(_keeper.Entries.Keys) == false;

    /// <inheritdoc cref="VoteHandover.MustStay"/>
    public bool IsVoteNeeded => _vote.MustStay && !Table.IsUnused;

    /// <summary>True once the departure that <see cref="Depart"/> began has been ordered.</summary>
    public bool HasDeparted => _shutdown.HasDeparted;

    /// <inheritdoc cref="ShutdownCoordinator.AreOtherDeparturesDue"/>
    public bool AreOtherDeparturesDue => _shutdown.AreOtherDeparturesDue;

    bool IReplicatedTable.IsUnused => _context.OwnResources.Count == 0 && _fencing.Plan.Devices.Count == 0 && Table.IsUnused;

    IReadOnlyCollection<NodeId> IReplicatedTable.ConfirmedDown => Table.AccountedFor;

    internal ResourceTable Table => _context.Table;

    private ulong OfferedDigest =>
        FileStatus is not { IsLocalFileCurrent: false } || ((IReplicatedTable)this).IsUnused ? _digest : MemberReport.WithheldDigest;

    private Instant NextTableDeadline =>
        Min(Min(_reminders.Next, _rideThrough.NextDeadline), Min(Min(_fencing.NextDeadline, _vote.NextDeadline), _nextRetry));

    /// <summary>Takes over what still holds of the previous daemon's knowledge. Call it before the first view.</summary>
    /// <param name="inherited">That knowledge.</param>
    /// <param name="endedAt">When that daemon last acted.</param>
    /// <param name="isLeaseValid">The keeper still has that daemon's lease.</param>
    public void Inherit(Inheritance inherited, Instant endedAt, bool isLeaseValid)
    {
        _shutdown.Inherit(inherited.HasBeenQuorate, isLeaseValid);
        if (inherited.AreRecordsCurrent) Table.State.Catalog.CopyTable.AssumeCurrent();
        _confirmations.Inherit(inherited.Confirmed);
        _rideThrough.Views.Inherit(inherited.Views);
        _fencing.Inherit(inherited.Fencing, endedAt);
        _context.HasChanged = true;
    }

    /// <summary>Reports the members of a regular view, quorate or not.</summary>
    public void OnRingView(IEnumerable<NodeId> members) => _confirmations.OnRingView(members);

    /// <summary>Returns true if another daemon is restarting, and has announced at least this time for it.</summary>
    public bool IsOtherDaemonRestarting(TimeSpan time) =>
        Table.RestartLeases.Any(lease => lease.Key != _context.Self && lease.Value.Milliseconds >= time.TotalMilliseconds);

    /// <summary>Returns true if a restart now would interrupt this node's fencing of another, or make it miss its turn in a pair.</summary>
    public bool IsAboutToFence(Instant now) => _context.IsLive && _fencing.IsAboutToFence(now);

    /// <summary>Supplies the resources from this node's reloaded configuration file.</summary>
    public void OnConfigurationRead(IReadOnlyList<ResourceSpec> resources, IFailoverEffects effects)
    {
        _file = resources;
        if (!AdoptFile()) return;
        _context.HasChanged = true;
        OfferConfiguration(effects);
    }

    /// <summary>Reads the file by the rules of the active protocol version. Returns true if that changes its digest.</summary>
    private bool AdoptFile()
    {
        var resources = ResourceSpec.ForVersion(_file, _context.ProtocolVersion);
        var digest = ResourceSpecCodec.Digest(resources);
        if (digest == _digest) return false;
        (_context.OwnResources, _digest) = (resources, digest);
        AddConfiguration(digest, resources);
        return true;
    }

    private void OfferConfiguration(IFailoverEffects effects)
    {
        _lastOfferedDigest = OfferedDigest;
        effects.Submit(new Operation.ConfigurationRead(OfferedDigest));
    }

    /// <summary>Reports the complete set of connectivity probes that fail on this node.</summary>
    public void OnConnectivityProbes(IReadOnlyList<string> failed, IFailoverEffects effects)
    {
        if (failed.SequenceEqual(_failedProbes)) return;
        (_failedProbes, _owesConnectivity) = (failed, true);
        ReportConnectivity(effects);
    }

    /// <summary>Reports that the keeper can take probes, although its inventory has not been passed on yet.</summary>
    public void OnKeeperConnected(Instant now, IFailoverEffects effects)
    {
        _prober.OnKeeperConnected();
        Settle(now, effects);
    }

    /// <summary>Reports that the keeper answers and holds these resources.</summary>
    public void OnKeeper(IReadOnlyList<HeldResource> held, IFailoverEffects effects)
    {
        _keeper.OnInventory(held, _troubles, effects);
        _rideThrough.Views.OnInventory();
        _prober.OnInventory(held);
    }

    /// <summary>
    /// Reports that the connection to the keeper has closed. The keeper gets no command before its next inventory, because a command that
    /// arrived after the inventory would be carried out although it seemed lost.
    /// </summary>
    public void OnKeeperLost()
    {
        _keeper.OnDisconnected();
        _prober.OnKeeperLost();
        _copies.OnKeeperLost();
    }

    /// <summary>Reports that the keeper has been unresponsive for too long to be given resources.</summary>
    public void OnKeeperGone(IFailoverEffects effects) => _keeper.OnGone(effects);

    /// <summary>Reports that the connected keeper has stopped answering, or answers again.</summary>
    public void OnKeeperFrozen(bool isFrozen, IFailoverEffects effects) => _keeper.OnFrozen(isFrozen, effects);

    /// <summary>Handles reports of the local keeper that have arrived together. Its starts and ends become one operation.</summary>
    public void OnKeeperEvents(IReadOnlyList<KeeperEvent> keeperEvents, IFailoverEffects effects)
    {
        foreach (var keeperEvent in keeperEvents)
        {
            // Any other event may submit an operation, which must keep its place.
            if (keeperEvent is KeeperEvent.Running or KeeperEvent.Stopped { InDoubt: false } or KeeperEvent.ExpiryPolicySet)
                _keeper.BeginBatch();
            else _keeper.EndBatch(effects);
            OnKeeperEvent(keeperEvent, effects);
        }

        _keeper.EndBatch(effects);
    }

    /// <summary>Handles a report of the local keeper. A time in it must be on this node's clock.</summary>
    public void OnKeeperEvent(KeeperEvent keeperEvent, IFailoverEffects effects)
    {
        switch (keeperEvent)
        {
            case KeeperEvent.Running running: OnStarted(running.Name, running.StartNumber, effects); break;
            case KeeperEvent.Stopped stopped:
                if (stopped.InDoubt) effects.Submit(new Operation.ProbeRequired(stopped.Name));
                if (stopped.FailingMs > 0) effects.Submit(new Operation.Failing(stopped.Name, stopped.StartNumber, stopped.FailingMs));
                var ended = new Operation.Ended(stopped.Name, stopped.StartNumber, stopped.Failed, stopped.LeaseEnded, stopped.Reason);
                OnEnded(ended with { Failure = stopped.Failure }, effects);
                break;
            case KeeperEvent.Troubled(var name, var number, var trouble, var reason) troubled:
                if (troubled.FailingMs > 0) effects.Submit(new Operation.Failing(name, number, troubled.FailingMs));
                OnTroubled(new Operation.Troubled(name, number, trouble, reason)
                {
                    SurvivesFencing = troubled.SurvivesFencing,
                    AwaitsPackageUpgrade = troubled.AwaitsPackageUpgrade,
                });
                break;
            case KeeperEvent.TimeLeft left: _deadlines.OnKeeperReport(left); break;
            case KeeperEvent.ClaimsResolved(var name, var number, var claims):
                _keeper.OnClaimsResolved(new(name, number, [.. claims.Select(ResourceClaim.Parse).OfType<ResourceClaim>()]), effects);
                break;
            case KeeperEvent.ExpiryPolicySet set: _rideThrough.OnPolicySet(set); break;
            case KeeperEvent.ExternalWorkload workload: _rideThrough.OnExternalWorkload(workload); break;
            case KeeperEvent.Suspended suspended: _rideThrough.OnSuspended(suspended); break;
            case KeeperEvent.Resumed: break;   // assumed since the command; otherwise the keeper repeats the suspension
            case KeeperEvent.PrerequisitesRestored restored: _troubles.OnPrerequisitesRestored(restored.Name); break;
            case KeeperEvent.AttributeRequest request: _copies.OnAttributeRequest(request); break;
            case KeeperEvent.Readiness readiness: (_keeperReadiness, _context.HasChanged) = (readiness.NotReady, true); break;
            case KeeperEvent.TransientAttributes attributes:
                var ordered = attributes.Values.OrderBy(static each => each.Key, StringComparer.Ordinal);
                _keeperAttributes = [.. ordered.Select(static each => NodeAttribute.Create(each.Key, each.Value))];
                _context.HasChanged = true;
                break;
            case KeeperEvent.UnmanagedStopEnded: _prober.OnOtherEnded(); break;
            case KeeperEvent.Leaving: _keeper.OnLeaving(effects); break;
            default: throw new ArgumentException($"{keeperEvent.GetType().Name} is not an event for the node", nameof(keeperEvent));
        }
    }

    /// <summary>Returns an instance's definition, or null. Unlike <see cref="State"/>, it is valid in an effect.</summary>
    public ResourceSpec? FindResource(string name) => _context.FindInstance(name)?.Spec;

    /// <summary>Reports whether the state disk is full or hangs. The node's resources then move while it can still act.</summary>
    public void OnStateDisk(bool isFull, bool isHung) => (_disk.IsFull, _disk.IsHung, _context.HasChanged) = (isFull, isHung, true);

    /// <summary>Reports that the keeper is running a resource.</summary>
    private void OnStarted(string name, ulong startNumber, IFailoverEffects effects)
    {
        if (!_keeper.OnStarted(name, startNumber, effects)) return;
        _troubles.OnStartedOrEnded(name);
        _prober.OnStartedOrEnded(name);
        _deadlines.OnStarted(name);
    }

    /// <summary>Reports that nothing of a resource is left on this node.</summary>
    internal void OnEnded(Operation.Ended ended, IFailoverEffects effects)
    {
        _keeper.OnEnded(ended, effects);
        _copies.OnEnded(ended);
        _troubles.OnStartedOrEnded(ended.Name);
        _prober.OnStartedOrEnded(ended.Name);
        _prober.OnOtherEnded();
    }

    /// <summary>Reports that a resource in the keeper is not running normally. <see cref="OnStarted"/> ends the trouble.</summary>
    internal void OnTroubled(Operation.Troubled troubled)
    {
        if (_keeper.Entries.GetValueOrDefault(troubled.Name)?.StartNumber == troubled.StartNumber) _troubles.OnTroubled(troubled);
    }

    /// <summary>Reports the servers of a local balancer. Outside a primary view the report is dropped; the keeper repeats it.</summary>
    public void OnServersObserved(Operation.ServerReport report, IFailoverEffects effects)
    {
        if (_context.IsLive) effects.Submit(report);
    }

    /// <summary>Reports the keeper's latest observation of a local copy of a resource with roles.</summary>
    public void OnCopyStatus(CopyStatus status) => _copies.OnStatus(status);

    /// <summary>Reports the result of <see cref="KeeperCommand.Scan"/>.</summary>
    public void OnActivityProbeResult(Instant now, ActivityProbeResult result, IFailoverEffects effects) =>
        _prober.OnResult(now, result, effects);

    /// <summary>Supplies the fencing configuration from this node's file.</summary>
    public void OnFencingPlan(FencingPlan plan) => (_fencing.Plan, _context.HasChanged) = (plan, true);

    /// <summary>Reports the watchdog's timeout, or zero for none. Call it before any keeper command and before disarming.</summary>
    public void OnWatchdog(TimeSpan time) => _fencingReporter.OnWatchdog(time);

    /// <summary>Reports whether a local client has waited a long time for a lock that an absent node may hold.</summary>
    public void OnLocksWait(bool areWaiting) => _fencingReporter.OnLocksWait(areWaiting);

    /// <summary>Reports all open requests of local clients. The answers are in <see cref="FailoverState.FencingRequests"/>.</summary>
    public void OnFencingRequests(IReadOnlyList<FencingRequest> requests) => _fencingRequests.OnChanged(requests);

    /// <summary>Reports the result of a fence order, from the keeper or on behalf of a keeper that does not answer.</summary>
    public void OnFenceResult(Instant now, ulong number, PowerStatus answer, string reason, IFailoverEffects effects) =>
        _fencing.OnResult(now, number, answer, reason, effects);

    /// <summary>Reports what a node's fence devices answered to an operator's query.</summary>
    public void OnPowerStatusQueried(Instant now, NodeId node, PowerStatus answer, string reason) =>
        _fencing.OnStatusQueried(now, node, answer, reason);

    /// <summary>Returns an operator command as it is ordered: a confirmation names the absence that it is about.</summary>
    public Operation BindToAbsence(Operation operation) =>
        operation is Operation.ConfirmDown down
            ? new Operation.ConfirmAbsence(
                down.Node, Table.GetAbsenceId(down.Node), FencingPermissions.MustStayOff(Table.Quorum, down.Node))
            : operation;

    /// <summary>Reports that an operator is waiting for the operation with this number.</summary>
    public void OnCommandSubmitted(ulong number) => _commands.OnSubmitted(number);

    /// <summary>Reports that nobody is waiting for the operation any more.</summary>
    public void OnCommandWithdrawn(ulong number) => _commands.OnWithdrawn(number);

    /// <summary>Reports that an operation of this node was applied at or before a position, and is on this node's disk.</summary>
    public void OnCommandStored(ulong number, LogPosition place, IFailoverEffects effects) => _commands.OnStored(number, place, effects);

    /// <summary>Reports that this node's disk has the whole table. The members are told if something waits for that.</summary>
    public void OnStored(IFailoverEffects effects)
    {
        if (!_context.IsLive || !Table.LastAwaitedPosition.IsAfter(_reportedStored)) return;
        _reportedStored = _context.Position;
        effects.Submit(new Operation.Stored(_reportedStored));
    }

    /// <summary>Moves this node's resources elsewhere before a shutdown. See <see cref="HasReleasedResources"/>.</summary>
    public void BeginLeaving(IFailoverEffects effects) => _shutdown.BeginLeaving(effects);

    /// <summary>Like <see cref="BeginLeaving"/>, but all members stop their resources if the quorum ends with this node.</summary>
    /// <param name="isQuorateWithout">Tells whether the present view would keep its quorum without some of its members.</param>
    public void GiveUpVote(Func<IReadOnlyCollection<NodeId>, bool> isQuorateWithout) => _vote.Begin(isQuorateWithout);

    /// <summary>
    /// Prepares a restart that the members have not acknowledged: stops in order what a crash would kill, and leaves the rest to the grace.
    /// Returns false, and does nothing, if releasing the resources does less harm.
    /// </summary>
    /// <param name="canOthersTakeOver">The other members keep their quorum without this node.</param>
    public bool BeginRestartWithinGrace(bool canOthersTakeOver) =>
        !_disk.IsFull && !_disk.IsHung && _shutdown.BeginRestartWithinGrace(canOthersTakeOver);

    /// <summary>
    /// Announces that the next daemon takes over the keeper's resources. Once <see cref="IsRestartAcknowledged"/> is true, the keeper may
    /// be given the time, counted from before this call. Returns false if the members would not wait or do not know all that it holds.
    /// </summary>
    /// <param name="time">The time allowed for the next daemon to start, or null for no limit.</param>
    /// <param name="effects">The receiver of the resulting effects.</param>
    public bool AnnounceRestart(TimeSpan? time, IFailoverEffects effects) => _shutdown.AnnounceRestart(time, effects);

    /// <summary>
    /// Begins the clean departure of a daemon that stops for good: a final probe, the end of lease renewal, and
    /// <see cref="Operation.Departure"/>. From this call on, the node starts nothing and takes no fencing action.
    /// </summary>
    public void Depart(Instant now, IFailoverEffects effects)
    {
        _shutdown.BeginDeparture(now);
        _context.HasChanged = true;
        Settle(now, effects);
    }

    /// <summary>Runs the timers that are due. <see cref="Settle"/> runs those of probes and of the departure.</summary>
    public void OnTick(Instant now, IFailoverEffects effects)
    {
        if (now < NextTableDeadline) return;
        List<Operation> due = [.. _reminders.Take(now)];
        if (now >= _nextRetry) due.AddRange(_retries.Take(now));
        effects.SubmitTogether(due);
        _context.HasChanged = true;
    }

    /// <summary>Does whatever the table and the timers require of this node. Called at the end of each input.</summary>
    public void Settle(Instant now, IFailoverEffects effects)
    {
        if (_context.IsLive && OfferedDigest != _lastOfferedDigest) OfferConfiguration(effects);
        if (_context.HasChanged || _vote.IsCountOutdated) ActOnChanges(now, effects);
        _prober.Advance(now, effects);
        _shutdown.ContinueDeparture(now, effects);
    }

    /// <inheritdoc cref="KeeperReconciler.OnLeaseState"/>
    public void OnLeaseState(bool isExpired) => _reconciler.OnLeaseState(isExpired);

    void IReplicatedTable.SetProtocolVersion(uint protocolVersion)
    {
        Table.SetProtocolVersion(protocolVersion);
        if (protocolVersion == _context.ProtocolVersion) return;
        _context.HasChanged |= _context.IsLive;
        _context.ProtocolVersion = protocolVersion;
        AdoptFile();
    }

    byte[] IReplicatedTable.Rewrite(ReadOnlySpan<byte> operation, uint encodedVersion) => Operation.Read(operation) switch
    {
        Operation.ConfigurationRead => new Operation.ConfigurationRead(ReportDigest()).ToBytes(),
        Operation.KeeperInventory => _keeper.CreateInventory().ToBytes(),
        Operation.TermsChanged => new Operation.TermsChanged([]).ToBytes(),
        { } recalled when _confirmations.Withdraw(recalled) => new Operation.TermsChanged([]).ToBytes(),
        _ => operation.ToArray(),
    };

    void IReplicatedTable.OnQuorumState(QuorumState quorum) => (Table.Quorum, _context.HasChanged) = (quorum, true);

    void IReplicatedTable.Apply(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation)
    {
        MoveTo(position);
        if (Operation.Read(operation) is not { } decoded) return;
        foreach (var part in decoded.ListParts())
            _retries.Apply(part, part is Operation.ResetFailures reset ? _context.FindInstance(reset.Name) : null);
        var ownedFenceOperation = _fencing.OwnsCurrentOperation;
        Table.Apply(sender, decoded);
        _fencing.OnApplied(sender, decoded, ownedFenceOperation);
        _copies.OnApplied(sender, decoded);
        _deadlines.OnApplied(sender, decoded);
        _reconciler.OnApplied(decoded);
        foreach (var part in decoded.ListParts().Where(IsForHistory)) _applied.Add(new AppliedOperation(sender, part));
        if (sender != _context.Self) return;
        if (decoded is Operation.ReadinessReport readiness) _readiness.OnApplied(readiness.NotReady);
        if (decoded is Operation.AttributeReport attributes) _attributes.OnApplied(attributes.Attributes);
        if (decoded is Operation.FencingRequests fencing) _fencingRequests.OnApplied(fencing.Requests);
        _shutdown.OnOwnOperation(decoded);
        _confirmations.OnOwnOperation(decoded);
        _rideThrough.OnOwnOperation(decoded);
        if (!_context.IsSuspended) _keeper.OnOwnOperation(decoded);
    }

    void IReplicatedTable.BeginView(LogPosition position, IReadOnlyList<TableMember> members, bool earlierLeasesExpired)
    {
        ReportingMember[] reports = [.. members.OrderBy(static member => member.Node).Select(member => ReadReport(member, members))];
        _previousEra = reports.Max(static member => member.Report.Memory.ViewEra);
        _rideThrough.BeforeView(position.Era, reports);
        Table.BeginView(position, reports, earlierLeasesExpired, _context.ProtocolVersion);
        MoveTo(position);
        (_context.IsLive, _context.IsSuspended, _reportedStored) = (true, false, default);
        var ownReport = reports.First(member => member.Node == _context.Self).Report;
        _keeper.OnView(ownReport);
        _readiness.OnApplied(ownReport.NotReady);
        _attributes.OnApplied(ownReport.Attributes);
        _fencingRequests.OnApplied(ownReport.FencingRequests);
        _copies.OnView(ownReport);
        _fencingReporter.OnView(ownReport);
        _fencing.OnView();
        _troubles.ReportAgain();
        _deadlines.OnView();
        _prober.OnView();
        _shutdown.OnView();
        _confirmations.OnView();
        _vote.OnView();
    }

    void IReplicatedTable.Suspend() => _context.IsSuspended = true;

    void IReplicatedTable.OnEarlierLeasesExpired(LogPosition position)
    {
        MoveTo(position);
        Table.OnEarlierLeasesExpired();
    }

    void IReplicatedTable.OnIndefinitePartition(LogPosition position)
    {
        MoveTo(position);
        Table.OnIndefinitePartition();
    }

    void IReplicatedTable.EndView() => (_context.IsLive, _context.HasChanged) = (false, true);

    /// <summary>
    /// Returns the digest for a report or a resent offer. If it differs from the last offer, the members may end up with either, so a new
    /// offer is due in any case.
    /// </summary>
    private ulong ReportDigest()
    {
        if (OfferedDigest != _lastOfferedDigest) _lastOfferedDigest = null;
        return OfferedDigest;
    }

    void IReplicatedTable.WriteLocal(StateWriter writer) =>
        new MemberReport(_keeper.ReportedState, _shutdown.IsLeaving, ReportDigest(), _keeper.ListHeld())
        {
            FailedProbes = _failedProbes,
            Unmanaged = _prober.ListActive(),
            EndsQuorum = _vote.EndsQuorum,
            IsAwaited = _commands.IsAnyAwaited,
            Capabilities = _fencingReporter.Capabilities,
            Watchdog = _fencingReporter.Watchdog,
            LocksWait = _fencingReporter.AreLocksWaiting,
            MayHave = _keeper.State == KeeperState.Answering ? [] : Table.ListResourcesOutlastingLease(_context.Self),
            KeeperSession = _keeper.Session,
            Memory = Table.GetMemory(),
            NotReady = _readiness.Latest,
            Attributes = _attributes.Latest,
            FencingRequests = _fencingRequests.Latest,
            Copies = _copies.Reports,
            Records = Table.RememberRecords(_context.Self),
            Commands = Table.State.History.ListMergeable(),
            Extensions = Table.GetLeaseExtensions(_context.Self),
            LastView = _rideThrough.Views.LastView,
        }.Write(writer);

    void IInlineReplicatedTable.Write(StateWriter writer) => Table.Write(writer);

    void IInlineReplicatedTable.Read(ref StateReader reader) => ReadTable(ref reader, isDurable: false);

    void IInlineReplicatedTable.WriteDurable(StateWriter writer) => Table.WriteDurable(writer);

    void IInlineReplicatedTable.ReadDurable(ref StateReader reader) => ReadTable(ref reader, isDurable: true);

    /// <summary>Makes resources from this node's file known to the table, under the digest by which all members refer to them.</summary>
    internal void AddConfiguration(ulong digest, IReadOnlyList<ResourceSpec> resources) => Table.AddConfiguration(digest, resources);

    /// <summary>Replaces the table with the serialized one, in whichever format that is. Malformed input changes nothing.</summary>
    private void ReadTable(ref StateReader reader, bool isDurable)
    {
        var state = isDurable && reader.ProtocolVersion < EarlierVersions.CurrentLayout
            ? EarlierTableReader.Read(ref reader)
            : TableCodec.Read(ref reader, isDurable);
        if (state is not null) _context.Table = Table.WithState(state);
    }

    private void ActOnChanges(Instant now, IFailoverEffects effects)
    {
        _context.HasChanged = false;
        List<InstanceView> instances = [.. Table.GetInstances(_context.Self)];
        var isKeeperReady = _context.IsLive && _keeper.State == KeeperState.Answering && _keeper.IsKnown;
        if (isKeeperReady) _shutdown.TakeOverKeeper(hasLease: _rideThrough.LeaseEnd != default, effects);
        if (_context.CanDecide && _keeper.IsKnown) _confirmations.Recall(effects);
        _shutdown.Settle();
        _vote.Settle(now, effects);
        if (_vote.MayRelease && !_shutdown.IsLeaving) _shutdown.BeginLeaving(effects);
        if (_shutdown.LeftToGrace is { } kept) _reconciler.StopAllBut(kept, effects);
        else if (isKeeperReady && !_keeper.IsDisconnected) _reconciler.Reconcile(instances, effects);
        else if (_shutdown.IsLeaving && !_vote.AwaitsView) _reconciler.StopAll(effects);

        _rideThrough.Settle(now, instances, isKeeperReady && !_keeper.IsDisconnected, effects);
        _commands.AcknowledgeDurable(effects);
        ReportConnectivity(effects);
        _prober.UpdateCandidates(instances);
        _keeper.RepeatLeaving(effects);
        _readiness.OnChanged(ListNotReady());
        _readiness.Settle(effects);
        var attributes = _disk.AddMark(_keeperAttributes);
        _attributes.OnChanged(_rideThrough.AddHealthMark(now, attributes));
        _attributes.Settle(effects);
        _fencingRequests.Settle(effects);
        _copies.Settle(effects);
        _troubles.Settle(effects);
        _deadlines.Settle(now, effects);
        _rank.Update(_readiness.Latest);
        _fencing.Settle(now, effects);
        _reminders.Set(now, _context.IsLive ? _shutdown.GetTimers().Concat(_fencing.GetTimers()).Concat(GetTimers(instances)) : []);
        if (_context.IsLive) _retries.Observe(now, instances);
        _nextRetry = _context.IsFirstMember ? _retries.Next : Instant.Never;
        State = Table.Describe(_context.IsLive, _waitClock.At(now)) with
        {
            Position = _context.Position,
            PreviousEra = _previousEra,
            Self = _context.Self,
            LocalResources = [.. _keeper.Entries.Keys],
            Applied = [.. _applied],
            SuspendedResources = _rideThrough.SuspendedResources,
            LeaseEnd = _rideThrough.LeaseEnd,
            ViewEndedAt = State.IsPrimary ? now : State.ViewEndedAt,
            Rank = _context.Rank,
            IsDeparting = _context.IsDeparting,
            KeepsWitnessGrant = _shutdown.KeepsWitnessGrant,
            FencingTurns = _fencing.Turns.ToDictionary(),
        };
        _applied.Clear();
        if (!_context.CanDecide) State = State with { FencingRequests = [] };
        if (_context.IsLive) _confirmations.Update(State.Confirmed);
        State = State with { Inheritance = CollectInheritance() };
        effects.ResourcesChanged(State);
    }

    /// <summary>A daemon that leaves passes on neither quorum nor the right to fence, because the others then act without it.</summary>
    private Inheritance CollectInheritance()
    {
        var evidence = new Inheritance { Confirmed = _confirmations.Remember(), Views = _rideThrough.Views.Remember() };
        return _shutdown.IsLeaving || _context.IsDeparting ? evidence : evidence with
        {
            HasBeenQuorate = _shutdown.HasBeenQuorate,
            AreRecordsCurrent = _shutdown.HasBeenQuorate && !Table.IsAnyRecordInDoubt,
            Fencing = _fencing.Remember(),
        };
    }

    /// <summary>Returns the keeper's missing prerequisites, and the resources whose probe fails for another reason.</summary>
    private NotReadyResource[] ListNotReady() =>
    [
        .. _keeperReadiness
            .Concat(_prober.ListInconclusive().Select(static name => new NotReadyResource(name, NotReadyCause.ProbeFails)))
            .Where(each => each.Cause != NotReadyCause.ServiceDown || _context.ProtocolVersion >= ProtocolFeatures.CheckedAddresses)
            .OrderBy(static each => each.Cause == NotReadyCause.ServiceDown)
            .DistinctBy(static each => each.Name),
    ];

    /// <summary>Outside a primary view only the latest result is kept, or a flapping probe would fill the queue of operations.</summary>
    private void ReportConnectivity(IFailoverEffects effects)
    {
        if (!_owesConnectivity || !_context.IsLive) return;
        _owesConnectivity = false;
        effects.Submit(new Operation.ConnectivityReport(_failedProbes));
    }

    /// <summary>Returns the placement operations that this node submits after a delay.</summary>
    private IEnumerable<(Operation Operation, TimeSpan Delay)> GetTimers(List<InstanceView> instances)
    {
        if (_context.IsFirstMember && Table.PendingConnectivityReports is { } reports)
            yield return (new Operation.ApplyConnectivity(reports), ResourceSpec.ConnectivitySettleTime);
        foreach (var instance in instances)
        {
            if (instance.Grant is not { Phase: GrantPhase.Running } grant) continue;

            // The owner measures how long a preferred node has been available.
            if (instance.MayFailBack)
                yield return (new Operation.FailbackDue(instance.Name, grant.StartNumber), instance.Spec.FailbackAfter);

            if (instance.IsUnproven || instance.IsUnderRepair)
                yield return (new Operation.StayedUp(instance.Name, grant.StartNumber), instance.Spec.ProvenAfter);
            // Unrelated failures must not add up over months.
            if (instance.HasFailures)
                yield return (new Operation.ResetFailures(instance.Name, grant.StartNumber), ResourceSpec.SteadyAfter);
        }
    }

    private void MoveTo(LogPosition position) => (_context.Position, Table.Position, _context.HasChanged) = (position, position, true);

    private static ReportingMember ReadReport(TableMember member, IReadOnlyList<TableMember> members)
    {
        var reader = new StateReader(member.Local.Span) { ProtocolVersion = member.ProtocolVersion };
        var report = MemberReport.Read(member.Node, ref reader);

        // The writer runs the same table, so the report must parse.
        Invariant.Holds(
            reader.IsComplete, "FAILOVER-2", $"{member.Local.Length} bytes of node {member.Node}, rules {member.ProtocolVersion}");

        // Whether a member may be fenced depends on the votes of the new view, so that permission has to be reported again.
        var capabilities = report.Capabilities.Select(
            capability => capability with { MayFence = capability.MayFence && members.All(other => other.Node != capability.Node) });
        return new ReportingMember(member.Node, member.Incarnation, report with { Capabilities = [.. capabilities] });
    }

    private static bool IsForHistory(Operation operation) =>
        operation is Operation.Ended or Operation.Leaving or Operation.Departure or Operation.RestartAnnounced or Operation.FenceFinished
            or Operation.FenceExpired or Operation.NodeProvedDown or Operation.ConfirmAbsence or Operation.PoweredOn
            or Operation.Failing or Operation.Resumed or Operation.ResourceCommand { Action: ResourceAction.Clear };

    internal static Instant Min(Instant left, Instant right) => left < right ? left : right;
}
