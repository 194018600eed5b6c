using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.ResourceTypes;
using Membership.Totem;

namespace Membership.Failover.Tests;

/// <summary>
/// One node of a test <see cref="FailoverTestCluster"/>: the replication and failover cores, a send queue to the ring, and a fake keeper
/// that executes commands immediately.
/// </summary>
internal sealed class TestNode : IReplicationEffects, IFailoverEffects, IKeeperLink
{
    /// <summary>A version that no release has yet. The nodes accept it, so that tests can switch to it.</summary>
    public const uint NextProtocolVersion = ProtocolVersions.Newest + 1;

    private Instant _lastTokenTime;
    private readonly FailoverTestCluster _cluster;
    private readonly Queue<byte[]> _sendQueue = new();
    private readonly Queue<Action> _keeperCommands = new();
    private readonly SortedDictionary<string, (ulong StartNumber, bool Runs)> _heldResources = new(StringComparer.Ordinal);
    private readonly List<string> _scanTargets = [];
    private readonly Dictionary<string, bool> _exclusiveFlags = [];   // the exclusive flag of each resource, as last sent to the keeper
    private readonly HashSet<string> _resourcesOnHold = [];
    private readonly Dictionary<string, Trouble> _troublesOnHold = [];   // what the keeper acts on after the release
    private readonly HashSet<string> _handStartedCopies = [];
    private readonly HashSet<string> _mountsInUse = [];   // by a process that the cluster did not start
    private readonly HashSet<string> _waitingForDisk = [];
    private ActivityProbeResult? _delayedProbeResult;
    private PersistedTableState? _disk;
    private Instant _keeperLeaseExpiry;      // the lease expiry that the keeper last read
    private bool _isRenewingLease;      // true while the daemon renews the keeper's lease

    public TestNode(FailoverTestCluster cluster, int id, ResourceSpec[] resources)
    {
        (_cluster, Id, Resources) = (cluster, new NodeId((ushort)id), resources);
        Start();
    }

    public NodeId Id { get; }

    /// <summary>The resources in this node's configuration file, which the next daemon start reads.</summary>
    public ResourceSpec[] Resources { get; set; }

    /// <summary>The resources that ignore a stop command on this node and end only when the lease expires.</summary>
    public HashSet<string> ResourcesThatIgnoreStop { get; } = [];

    /// <summary>If true, the keeper is frozen, so its resources keep running even after the lease expires.</summary>
    public bool HasFrozenKeeper { get; set; }

    /// <summary>The last message that this node sent to the ring.</summary>
    public byte[] LastSentMessage { get; private set; } = [];

    public long SentBytes { get; private set; }

    /// <summary>If true, the disk stores each write but never acknowledges it.</summary>
    public bool HasHungDisk { get; set; }

    public ulong Incarnation { get; private set; } = 100;

    public ReplicationNode Replication { get; private set; } = null!;

    public FailoverNode Failover { get; private set; } = null!;

    public NoteTable Notes { get; private set; } = null!;

    /// <summary>The resources that fail on this node as soon as they are started.</summary>
    public HashSet<string> FailingResources { get; } = [];

    /// <summary>The claim that the keeper resolves for each resource, by resource name.</summary>
    public Dictionary<string, ResourceClaim> ResolvedClaims { get; } = [];

    /// <summary>The resources that never finish starting on this node.</summary>
    public HashSet<string> ResourcesThatHangOnStart { get; } = [];

    /// <summary>The resources whose probe times out on this node, so that no result covers them.</summary>
    public HashSet<string> ResourcesWithHangingProbe { get; } = [];

    /// <summary>If true, the keeper runs a probe immediately but reports its result only in <see cref="FinishProbe"/>.</summary>
    public bool DelaysProbeResults { get; set; }

    /// <summary>The resource names of all probes that the keeper has run, in order.</summary>
    public List<string> ProbedResources { get; } = [];

    /// <summary>The resources that the keeper holds and knows to be on hold.</summary>
    public IReadOnlySet<string> ResourcesOnHold => _resourcesOnHold;

    /// <summary>The nodes that receive this node's messages, including itself. Empty while the node is powered off.</summary>
    public TestNode[] PartitionMembers { get; set; } = [];

    /// <summary>The last policy that the keeper got for each resource. It confirms them, but does not follow them.</summary>
    public Dictionary<string, LeaseExpiryPolicy> ExpiryPolicies { get; } = [];

    public View? View { get; private set; }

    /// <summary>The numbers of this node's operations that have been applied to the tables and written to its disk.</summary>
    public List<ulong> CompletedOperations { get; } = [];

    /// <summary>The numbers of the operations that have been acknowledged to operators.</summary>
    public List<ulong> AcknowledgedOperations { get; } = [];

    /// <summary>Starts the node as after a power loss, with no resources running.</summary>
    public void Start(bool hasKeeper = true)
    {
        _heldResources.Clear();
        _handStartedCopies.Clear();
        _resourcesOnHold.Clear();
        _troublesOnHold.Clear();
        HasFrozenKeeper = false;
        RestartDaemon();
        if (hasKeeper && Resources.Length > 0) Failover.OnKeeper([], this);
    }

    private void SetExpiryPolicy(string name, ulong startNumber, LeaseExpiryPolicy policy) =>
        _keeperCommands.Enqueue(
            () => Failover.OnKeeperEvent(new KeeperEvent.ExpiryPolicySet(name, startNumber, ExpiryPolicies[name] = policy), this));

    /// <summary>Kills and restarts the daemon. The keeper keeps running and has not yet reported to the new daemon.</summary>
    public void RestartDaemon()
    {
        (_keeperLeaseExpiry, _isRenewingLease) = (LeaseEnd, false);
        _delayedProbeResult = null;
        Incarnation++;
        (Notes, Failover, View) = (new NoteTable(), new FailoverNode(Id, Resources), null);
        var options = new ReplicationOptions { Self = Id, SupportedProtocolVersion = NextProtocolVersion };
        Replication = new ReplicationNode(options, Incarnation, [Failover, Notes], _disk);
        Replication.Start(_cluster.Now);
        _sendQueue.Clear();
        _keeperCommands.Clear();
    }

    /// <summary>
    /// Announces a daemon restart and extends the keeper's lease by the given time, counted from before the announcement; null means
    /// indefinitely. Returns false, without extending, if other nodes may not know of the restart.
    /// </summary>
    public bool AnnounceRestart(TimeSpan? time)
    {
        var until = time is { } limit ? _cluster.Now + limit : Instant.Never;
        if (!Failover.AnnounceRestart(time, this)) return false;
        _cluster.Settle();
        if (Failover.IsRestartAcknowledged) (_keeperLeaseExpiry, _isRenewingLease) = (until, false);
        return Failover.IsRestartAcknowledged;
    }

    /// <summary>Makes the keeper report its resources to the daemon.</summary>
    public void SendKeeperReport()
    {
        StopResourcesIfLeaseExpired();
        Failover.OnKeeper(
            [
                .. _heldResources.Select(held => new HeldResource(Id, held.Key, held.Value.StartNumber, held.Value.Runs)
                {
                    IsExclusive = _exclusiveFlags[held.Key],
                    IsOnHold = _resourcesOnHold.Contains(held.Key),
                }),
            ], this);
        Settle();
    }

    /// <summary>Reports that the keeper has timed out and counts as unresponsive.</summary>
    public void TimeOutKeeper()
    {
        Failover.OnKeeperGone(this);
        Settle();
    }

    /// <summary>Starts the node as after a power loss, with the given record on its disk.</summary>
    public void StartFrom(PersistedTableState record)
    {
        _disk = record;
        Start();
    }

    /// <summary>Discards the node's state directory.</summary>
    public void LoseDisk() => _disk = null;

    /// <summary>The time until which the keeper keeps its resources running.</summary>
    // May be earlier than the expiry that a previous daemon set.
    private Instant LeaseEnd => _isRenewingLease && Replication.LeaseExpiresAt != default ? Replication.LeaseExpiresAt : _keeperLeaseExpiry;

    /// <summary>Returns true if the keeper holds the resource under a valid lease, whether or not the cluster knows of it.</summary>
    public bool HoldsResource(string name) => _heldResources.ContainsKey(name) && _cluster.Now < LeaseEnd;

    /// <summary>Returns true if a process of the resource is left on this node, regardless of the lease.</summary>
    public bool HasProcess(string name) =>
        (_heldResources.ContainsKey(name) || _handStartedCopies.Contains(name)) && (HasFrozenKeeper || PartitionMembers.Length > 0);

    public void SubmitNote(string text) => Replication.Submit(1, System.Text.Encoding.UTF8.GetBytes(text), this);

    /// <summary>Reloads the configuration with a new resources section while the daemon runs.</summary>
    public void ReloadResources(string resources)
    {
        Failover.OnConfigurationRead(ResourceSpecParser.Parse(resources), this);
        Settle();
    }

    /// <summary>Starts a resource outside the cluster. Unless the keeper holds it, the cluster learns of that only from a probe.</summary>
    public void StartByHand(string name)
    {
        _troublesOnHold.Remove(name);
        if (_heldResources.TryGetValue(name, out var held)) ReportStarted(name, held.StartNumber);
        else _handStartedCopies.Add(name);
    }

    /// <summary>Stops a resource outside the cluster.</summary>
    public void StopByHand(string name)
    {
        if (!_handStartedCopies.Remove(name)) OnCheckFailed(name, Trouble.StoppedOnHold, "it is not running");
    }

    /// <summary>Makes the health check of a running resource fail.</summary>
    public void FailCheck(string name) => OnCheckFailed(name, Trouble.CheckFailsOnHold, "its check failed");

    /// <summary>Reports the result that <see cref="DelaysProbeResults"/> has held back.</summary>
    public void FinishProbe()
    {
        var result = _delayedProbeResult ?? throw new InvalidOperationException($"node {Id} has no probe in flight");
        _delayedProbeResult = null;
        ReportProbeResult(result);
    }

    /// <summary>Makes exactly the given probes fail on this node.</summary>
    public void FailProbes(params string[] failed)
    {
        Failover.OnConnectivityProbes(failed, this);
        Settle();
    }

    /// <summary>Makes the keeper report a problem with one of its resources.</summary>
    public void ReportTrouble(string name, Trouble trouble, string reason)
    {
        Failover.OnTroubled(new Operation.Troubled(name, _heldResources[name].StartNumber, trouble, reason));
        Settle();
    }

    /// <summary>Makes a running resource fail, now and on every later start.</summary>
    public void FailResource(string name)
    {
        FailingResources.Add(name);
        CrashOnce(name);
    }

    /// <summary>Ends a running resource with a failure. Its next start succeeds.</summary>
    public void CrashOnce(string name, RunFailureKind? kind = null) =>
        ReportEnded(name, _heldResources[name].StartNumber, hasFailed: true, leaseEnded: false, "exit status 1", kind);

    /// <summary>Makes the keeper report that a resource is running normally again.</summary>
    public void ReportResourceRecovered(string name) => ReportStarted(name, _heldResources[name].StartNumber);

    public void ReportNotReady(NotReadyResource[] resources) => Failover.OnKeeperEvent(new KeeperEvent.Readiness(resources), this);

    /// <summary>Repairs a resource and makes the keeper report that its missing prerequisite is available again.</summary>
    public void RepairResource(string name)
    {
        FailingResources.Remove(name);
        Failover.OnKeeperEvent(new KeeperEvent.PrerequisitesRestored(name, StartNumber: 0), this);
        Settle();
    }

    /// <summary>Starts a process on a file system outside the cluster.</summary>
    public void UseMount(string mountPoint) => _mountsInUse.Add(mountPoint);

    /// <summary>Ends that process, and with it the runs that have waited.</summary>
    public void FreeMount(string mountPoint)
    {
        _mountsInUse.Remove(mountPoint);
        foreach (var name in _waitingForDisk.ToArray())
            ReportEnded(name, _heldResources[name].StartNumber, hasFailed: false, leaseEnded: false, "its disk is unused");
    }

    /// <summary>Announces that the keeper is shutting down permanently.</summary>
    public void StopKeeper()
    {
        Failover.OnKeeperEvent(new KeeperEvent.Leaving(), this);
        Settle();
    }

    public void Leave()
    {
        Failover.BeginLeaving(this);
        Settle();
    }

    /// <summary>Releases the node's resources and announces its clean departure, as a daemon does that stops for good.</summary>
    public void Depart()
    {
        Leave();
        _cluster.Settle();
        if (Failover is { HasReleasedResources: true, HoldsNothing: false }) AnnounceRestart(null);
        Failover.Depart(_cluster.Now, this);
        Settle();
        _cluster.Settle();
    }

    public void InstallView(View view, QuorumState quorumState)
    {
        StopResourcesIfLeaseExpired();   // the lease may have expired while the node was paused
        if (!view.IsTransitional) View = view;
        Replication.OnView(_cluster.Now, view, quorumState, _lastTokenTime, this);
        Settle();
    }

    public void SetQuorumState(QuorumState quorumState)
    {
        Replication.OnQuorumState(_cluster.Now, quorumState, this);
        Settle();
    }

    /// <summary>Handles the return of the token that this node forwarded at <paramref name="since"/>.</summary>
    public void OnTokenReturned(Instant since)
    {
        _lastTokenTime = _cluster.Now;
        if (View is not null) Replication.OnRingConfirmed(View.Id.Ring, since + FailoverTestCluster.LeaseDuration, this);
    }

    public void Tick()
    {
        StopResourcesIfLeaseExpired();
        Replication.OnTick(_cluster.Now, this);
        Failover.OnTick(_cluster.Now, this);
        Settle();
    }

    /// <summary>Sends one queued message and executes one keeper command. Returns false if there was neither.</summary>
    public bool Step()
    {
        var hasSent = _sendQueue.TryDequeue(out var message);
        if (hasSent)
        {
            _cluster.MessageCount++;
            _cluster.RecordedBytes.Add($"{Id} says {Convert.ToHexString(message!)}");
            LastSentMessage = message!;
            foreach (var recipient in PartitionMembers) recipient.Deliver(this, message!);
        }

        var hasExecuted = _keeperCommands.TryDequeue(out var command);
        command?.Invoke();
        return hasSent || hasExecuted;
    }

    /// <summary>Delivers a message late that other nodes have already received.</summary>
    public void DeliverLate(TestNode sender, byte[] message) => Deliver(sender, message);

    public void SubmitSafe(ReadOnlySpan<byte> payload, LatencyHint latencyHint = LatencyHint.AnyMemberWaits)
    {
        SentBytes += payload.Length;
        _sendQueue.Enqueue(payload.ToArray());
    }

    public void Persist(PersistedTableState record)
    {
        _disk = PersistedTableState.Decode(record.Encode());
        _cluster.RecordedBytes.Add($"{Id} keeps {Convert.ToHexString(record.Encode())}");
        if (!HasHungDisk) _keeperCommands.Enqueue(() =>
        {
            Replication.OnPersisted(record, this);
            Settle();
        });
    }

    public void OperationDone(ulong number, LogPosition position)
    {
        CompletedOperations.Add(number);
        Failover.OnCommandStored(number, position, this);
    }

    public void OperationDone(ulong number) => AcknowledgedOperations.Add(number);

    /// <summary>The end of the last lease that replication has reported, or null if it has reported none.</summary>
    public Instant? ReportedLeaseEnd { get; private set; }

    public void LeaseRenewed(Instant until) => ReportedLeaseEnd = until;

    public void EraBegan(ulong era)
    {
    }

    public void StateDiverged(NodeId node, LogPosition position) =>
        throw new InvalidOperationException($"the state of node {node} diverged at {position}");

    /// <summary>Loads a configuration with fence devices for the other nodes.</summary>
    public void LoadFencingPlan(FencingPlan plan)
    {
        Failover.OnFencingPlan(plan);
        Settle();
    }

    /// <summary>Reports the result of a fence device status query that an operator ran on this node.</summary>
    public void ReportPowerStatus(int node, PowerStatus answer)
    {
        Failover.OnPowerStatusQueried(_cluster.Now, new NodeId((ushort)node), answer, $"it says {answer}");
        Settle();
    }

    /// <summary>Reports that this node's watchdog is armed with the given timeout, or disarmed if the timeout is 0.</summary>
    public void ArmWatchdog(double seconds)
    {
        Failover.OnWatchdog(TimeSpan.FromSeconds(seconds));
        Settle();
    }

    private void RunFenceOrder(KeeperCommand.FenceOrder order) => _keeperCommands.Enqueue(() =>
    {
        if (_cluster.FenceDevices.Respond(this, order) is not var (answer, reason)) return;
        Failover.OnFenceResult(_cluster.Now, order.Number, answer, reason, this);
        Settle();
    });

    public void EndHoldDown(NodeId node) { }   // there is no ring

    public Dictionary<string, string> ChangedChecks { get; } = [];

    /// <summary>The settings in the latest start command or change of checks, by resource.</summary>
    public Dictionary<string, string> KeeperSettings { get; } = [];

    IKeeperLink IFailoverEffects.Keeper => this;

    public void Send(KeeperCommand command)
    {
        if (command is KeeperCommand.Start started) KeeperSettings[started.Name] = started.Settings;
        if (command is KeeperCommand.SetChecks { Configured: var checks }) KeeperSettings[checks.Name] = checks.Settings;
        switch (command)
        {
            case KeeperCommand.Start start: StartResource(Failover.FindResource(start.Name)!, start.StartNumber, start); break;
            case KeeperCommand.Stop stop: StopResource(stop.Name, stop.StartNumber); break;
            case KeeperCommand.Resume resume: _cluster.KeeperActionLog.Add($"{Id} resumes {resume.Name}"); break;
            case KeeperCommand.Abandon abandon: AbandonResource(abandon.Name, abandon.StartNumber); break;
            case KeeperCommand.SetHold change: SetResourceHold(change.Name, change.StartNumber, change.IsOnHold); break;
            case KeeperCommand.SetExpiryPolicy change: SetExpiryPolicy(change.Name, change.StartNumber, change.Policy); break;
            case KeeperCommand.SetChecks change: ChangedChecks[change.Configured.Name] = change.Configured.Settings; break;
            case KeeperCommand.StopUnmanaged { Target.Name: var name }:
                StopByHand(name);
                _keeperCommands.Enqueue(() => Failover.OnKeeperEvent(new KeeperEvent.UnmanagedStopEnded(name, null), this));
                break;
            case KeeperCommand.AddScanTarget target: _scanTargets.Add(target.Name); break;
            case KeeperCommand.Scan scan:
                RunActivityProbe(scan.Number, [.. _scanTargets]);
                _scanTargets.Clear();
                break;
            case KeeperCommand.FenceOrder order: RunFenceOrder(order); break;
            case KeeperCommand.OrderCopy: break;   // the tests report the copies' states
            default: throw new NotSupportedException($"these tests do not expect {command}");
        }
    }

    private void StartResource(ResourceSpec spec, ulong hold, KeeperCommand.Start start) => _keeperCommands.Enqueue(() =>
    {
        _exclusiveFlags[spec.Name] = start.Exclusive is true;
        if (_heldResources.TryGetValue(spec.Name, out var same) && same.StartNumber == hold)
        {
            _cluster.KeeperActionLog.Add($"{Id} marks {spec.Name} as {(spec.Exclusive ? "exclusive" : "non-exclusive")}");
            return;
        }

        if (start.Continues != 0)
        {
            var former = _heldResources.Single(held => held.Value.StartNumber == start.Continues).Key;
            _cluster.KeeperActionLog.Add($"{Id} renames {former} to {spec.Name}");
            ReportStarted(spec.Name, hold);
            ReportEnded(former, start.Continues, hasFailed: false, leaseEnded: false, "it has a new name");
            return;
        }

        if (ResolvedClaims.GetValueOrDefault(spec.Name) is { Key: not 0 } claim && start.Claims?.Contains($"{claim}") == false)
        {
            Failover.OnKeeperEvent(new KeeperEvent.ClaimsResolved(spec.Name, hold, [$"{claim}"]), this);
            ReportEnded(spec.Name, hold, hasFailed: false, leaseEnded: false, "the cluster first checks its claims");
            return;
        }

        if (start.IdleMountPoints?.FirstOrDefault(_mountsInUse.Contains) is { } used)
        {
            _heldResources[spec.Name] = (hold, false);
            _waitingForDisk.Add(spec.Name);
            ReportTrouble(spec.Name, Trouble.DiskInUse, $"{used} is in use by tar (7)");
            return;
        }

        _cluster.KeeperActionLog.Add($"{Id} starts {spec.Name}");
        if (spec.Exclusive && _cluster.Nodes.Find(other => other != this && other.HasProcess(spec.Name)) is { } owner)
            throw new InvalidOperationException(
                $"node {Id} starts the exclusive resource {spec.Name} while node {owner.Id} still has a process of it");
        if (_cluster.Nodes.Find(other => other != this && other.HoldsResource(spec.Name)
            && (!spec.ServesBothPartitions || PartitionMembers.Contains(other))) is { } holder)
            throw new InvalidOperationException($"node {Id} starts {spec.Name} while node {holder.Id} holds it");
        _handStartedCopies.Remove(spec.Name);   // the keeper adopts it
        _heldResources[spec.Name] = (hold, false);
        if (_cluster.DuplicateAddresses.Contains(spec.Name))
            ReportEnded(spec.Name, hold, hasFailed: true, leaseEnded: false, "address conflict", RunFailureKind.AddressInUse);
        else if (FailingResources.Contains(spec.Name)) ReportEnded(spec.Name, hold, hasFailed: true, leaseEnded: false, "exit status 1");
        else if (!ResourcesThatHangOnStart.Contains(spec.Name)) ReportStarted(spec.Name, hold);
    });

    private void StopResource(string name, ulong hold) => _keeperCommands.Enqueue(() =>
    {
        _cluster.KeeperActionLog.Add($"{Id} stops {name}");
        if (ResourcesThatIgnoreStop.Contains(name)) return;
        ReportEnded(name, hold, hasFailed: false, leaseEnded: false, "it was stopped");
    });

    private void AbandonResource(string name, ulong startNumber) => _keeperCommands.Enqueue(() =>
    {
        _cluster.KeeperActionLog.Add($"{Id} abandons {name}");
        ReportEnded(name, startNumber, hasFailed: false, leaseEnded: false, "it was given up");
    });

    private void SetResourceHold(string name, ulong startNumber, bool isOnHold) => _keeperCommands.Enqueue(() =>
    {
        if (!_heldResources.TryGetValue(name, out var held) || held.StartNumber != startNumber) return;
        if (isOnHold)
        {
            _resourcesOnHold.Add(name);
            return;
        }

        _resourcesOnHold.Remove(name);
        if (_troublesOnHold.Remove(name, out var trouble)) OnCheckFailed(name, trouble, "it failed during the hold");
    });

    private void RunActivityProbe(ulong number, string[] names) => _keeperCommands.Enqueue(() =>
    {
        if (_delayedProbeResult is not null) throw new InvalidOperationException($"node {Id} runs two probes at once");
        ProbedResources.AddRange(names);
        string[] covered = [.. names.Except(_heldResources.Keys).Except(ResourcesWithHangingProbe)];
        var result = new ActivityProbeResult(number, [.. covered.Except(_handStartedCopies)], [.. covered.Intersect(_handStartedCopies)]);
        if (DelaysProbeResults) _delayedProbeResult = result;
        else ReportProbeResult(result);
    });

    public void StopRenewingLeases() => Replication.StopRenewingLease();

    public void SubmitOperation(ReadOnlySpan<byte> operation) => Replication.Submit(0, operation, this);

    public void KeeperKnown() => _isRenewingLease = true;

    /// <summary>Submits an operator command on this node and returns its operation number.</summary>
    public ulong SubmitOperatorCommand(Operation operation)
    {
        var number = Replication.Submit(0, Failover.BindToAbsence(operation).ToBytes(), this);
        Failover.OnCommandSubmitted(number);
        return number;
    }

    /// <summary>Called with each state that this node publishes.</summary>
    public Action<FailoverState>? StatePublished { get; set; }

    public void ResourcesChanged(FailoverState state)
    {
        // A node that was flattened into a string would be shown by its id.
        foreach (var resource in state.Resources)
        {
            foreach (var text in resource.Obstacles.Select(each => each.Reason).Concat([resource.Reason, resource.LastStop?.Text ?? ""]))
                Assert.DoesNotMatch(@"(?<!NUMA )node \d", text.Format(_ => "name"));
        }

        StatePublished?.Invoke(state);
    }

    /// <summary>Stops all resources if the lease has expired. The keeper does this on its own, whatever the daemon reports later.</summary>
    private void StopResourcesIfLeaseExpired()
    {
        if (_cluster.Now < LeaseEnd || HasFrozenKeeper) return;
        foreach (var (name, held) in _heldResources.ToArray())
            ReportEnded(name, held.StartNumber, hasFailed: true, leaseEnded: true, "the lease is over");
    }

    private void OnCheckFailed(string name, Trouble troubleOnHold, string reason)
    {
        if (_resourcesOnHold.Contains(name))
        {
            _troublesOnHold[name] = troubleOnHold;
            ReportTrouble(name, troubleOnHold, reason);
        }
        else
        {
            ReportEnded(name, _heldResources[name].StartNumber, hasFailed: true, leaseEnded: false, reason);
        }
    }

    private void ReportProbeResult(ActivityProbeResult result)
    {
        Failover.OnActivityProbeResult(_cluster.Now, result, this);
        Settle();
    }

    private void ReportStarted(string name, ulong hold)
    {
        _heldResources[name] = (hold, true);
        Failover.OnKeeperEvent(new KeeperEvent.Running(name, hold), this);
        Settle();
    }

    private void ReportEnded(string name, ulong hold, bool hasFailed, bool leaseEnded, string reason, RunFailureKind? kind = null)
    {
        _heldResources.Remove(name);
        _waitingForDisk.Remove(name);
        _resourcesOnHold.Remove(name);
        _troublesOnHold.Remove(name);
        Failover.OnEnded(new Operation.Ended(name, hold, hasFailed, leaseEnded, reason) { Failure = kind }, this);
        Settle();
    }

    private void Deliver(TestNode sender, byte[] message)
    {
        var ring = View?.Id.Ring ?? RingId.None;
        Replication.OnMessage(
            _cluster.Now, new Delivery(ring, Seq.None, 0, sender.Id, sender.Incarnation, 0, DeliveryLevel.Safe, 0), message, this);
        Settle();
    }

    private void Settle()
    {
        Failover.Settle(_cluster.Now, this);
        Replication.PersistAndAcknowledge(this);
        if (Replication.IsFullyPersisted) Failover.OnStored(this);
    }
}
