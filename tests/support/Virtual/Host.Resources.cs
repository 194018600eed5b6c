using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>Simulates the protocol between a host's daemon and its keeper, as src/Daemon/Resources implements it, and operator commands for resources.</summary>
public sealed partial class Host
{
    /// <summary>A keeper that has not reported its resources within this time (in nanoseconds) counts as unresponsive.</summary>
    private const long GoneAfter = 3_000_000_000;

    /// <summary>How long a restarting daemon waits, in nanoseconds, for the other nodes to learn and persist that its resources keep running.</summary>
    private const long KnownMax = 3_000_000_000;

    private int _keeperSession;
    private int _hasKeeper;       // the last session in which the keeper responded
    private bool _knowsKeeper;    // the keeper has reported its resources; until then the previous daemon's lease is not renewed
    private long _mayHoldUntil;
    private long _keepsUntil;     // during a daemon restart, the keeper keeps the resources running until this time
    private bool _isKept;
    private readonly Dictionary<NodeId, long> _absentSince = [];
    private Dictionary<Absence, long> _awaitedSince = [];   // as the daemon reports it to operators
    private ulong _eraSeen;

    internal VirtualKeeper Keeper { get; }

    /// <summary>The number of resource starts on this host since the run began.</summary>
    public int ResourceStarts => Keeper.Started;

    /// <summary>Returns true if this host's keeper currently holds the resource under a valid lease, whatever the state of the daemon.</summary>
    public bool Keeps(string resource) => Keeper.KeepsUntil(resource) is not null;

    /// <summary>Returns true if the resource has finished starting on this host and the lease covers it.</summary>
    public bool Works(string resource) => Keeps(resource) && Keeper.Holding.Any(held => held.Name == resource && held.Runs);

    /// <summary>Submits an operator command to this node.</summary>
    public void Operate(Operation operation)
    {
        if (Awake() is not { } node) return;
        _world.Trace(this, $"receives command {operation}");
        _world.Words?.Said(this, operation, node.Replication.NextNumber);
        node.Operate(Local, operation, this);
        AfterInput();
    }

    /// <summary>Submits an operator command like <see cref="Operate(Operation)"/>, and withdraws it if it has not completed within the timeout (in nanoseconds).</summary>
    public void Operate(Operation operation, long patience)
    {
        if (Awake() is not { } asked) return;
        var (generation, number) = (Generation, asked.Replication.NextNumber);
        Operate(operation);
        _world.At(_world.Now + patience, () => TellNode(generation, node => { if (node.Replication.LastDone < number) node.Withdraw(number); }));
    }

    /// <summary>Makes the daemon leave for a restart. Its resources keep running for the given time (in nanoseconds), provided that the other nodes learn of this in time.</summary>
    public void LeaveForRestart(long time)
    {
        if (Awake() is not { } node) return;
        _keepsUntil = Global(Local + TimeSpan.FromMicroseconds(time / 1000));
        var (generation, isSaid) = (Generation, node.KeepResources(Local, TimeSpan.FromMicroseconds(time / 1000), this));
        AfterInput();
        if (isSaid) _world.At(_world.Now + KnownMax, () => LeaveAfterAll(generation));
        else LeaveAfterAll(generation);
    }

    private void LeaveAfterAll(int generation)
    {
        if (generation != Generation || _keepsUntil == 0) return;
        _keepsUntil = 0;
        Leave();
    }

    /// <summary>Extends the keeper's lease and leaves, in the same input that confirms the restart announcement. A later view could contain nodes that do not know of it.</summary>
    private void KeepResources(MembershipNode node)
    {
        if (_keepsUntil == 0 || _isKept || !node.AreResourcesKept) return;
        _isKept = true;
        Keeper.Keep(_keepsUntil);
        _world.Trace(this, "resources keep running without a daemon");
        LeaveAfterAll(Generation);
    }

    /// <summary>Makes exactly the given probes fail on this host from now on.</summary>
    public void FailProbes(IReadOnlyList<string> failed) => TellNode(Generation, node => node.OnProbes(Local, failed, this));

    /// <summary>Freezes this host's keeper for the given time in nanoseconds.</summary>
    public void FreezeKeeper(long duration) => Keeper.Freeze(duration);

    /// <summary>Kills this host's keeper. A new keeper takes over after the given time in nanoseconds.</summary>
    public void KillKeeper(long duration, bool withPrograms)
    {
        Keeper.Die(duration, withPrograms);
        ConnectKeeper();
    }

    /// <summary>Ends a freeze or outage of this host's keeper immediately.</summary>
    public void WakeKeeper() => Keeper.Wake();

    /// <summary>
    /// Returns the nodes that an operator on this node can truthfully confirm as down: they have been powered off at some time since this node lost them, or since this daemon started.
    /// Nodes that could be quorate alone under an earlier voting configuration are excluded. Confirming one promises that it stays off until it can reach the others, and the simulation does not enforce that.
    /// </summary>
    public IReadOnlyList<NodeId> TrulyDown()
    {
        if (View is null || Node is not { Quorum: var quorum }) return [];
        var isForGood = !quorum.Flags.Contains("two-node");
        return [.. _world.Hosts.Where(host => _absentSince.TryGetValue(host.Id, out var since) && host.WasOffSince(Math.Max(since, AwaitedSince(host.Id))) && !(isForGood && quorum.QuorateAlone.Contains(host.Id))).Select(host => host.Id)];
    }

    /// <summary>Returns the time since which this node's resource table has waited for the absent node. Other current members may have seen that node later than this node did.</summary>
    private long AwaitedSince(NodeId node) => _awaitedSince.Where(absence => absence.Key.Node == node).Select(static absence => absence.Value).DefaultIfEmpty().Max();

    private void NoteAwaited(FailoverState state)
    {
        if (state.Awaited.Count > 0 || _awaitedSince.Count > 0) _awaitedSince = state.Awaited.ToDictionary(static absence => absence, absence => _awaitedSince.GetValueOrDefault(absence, _world.Now));
    }

    private void NoteAbsent(View view)
    {
        foreach (var host in _world.Hosts)
        {
            if (view.Members.Any(member => member.Node == host.Id)) _absentSince.Remove(host.Id);
            else _absentSince.TryAdd(host.Id, _world.Now);
        }
    }

    /// <summary>Checks that, at rest, each resource runs on one node and this node reports the correct owner.</summary>
    internal void CheckResourcesAtRest()
    {
        if (Node is not { } node || node.Resources.Resources.Count == 0) return;
        var state = node.Resources;
        if (!state.IsPrimary || !state.IsClear) throw new PromiseBrokenException("I42", $"at rest, node {Id} {(state.IsPrimary ? "has not confirmed that all earlier leases have expired" : "has no resource table")}");
        foreach (var resource in state.Resources)
        {
            var owner = _world.Hosts.FirstOrDefault(host => host.Keeps(resource.Spec.Name))?.Id;
            if (resource.Owner != owner || (resource.State != ResourceState.Running))
                throw new PromiseBrokenException("I42", $"at rest, node {Id} reports {resource.Spec.Name} as {resource.State} on {resource.Owner} ({resource.Reason}), but the actual owner is {owner}");
        }
    }

    /// <summary>Connects the daemon to the keeper after either of them has restarted. The keeper reports its resources as soon as it can.</summary>
    private void ConnectKeeper()
    {
        if (!_world.HasResources || !IsRunning) return;
        Node?.OnKeeperLost();
        var (generation, session) = (Generation, ++_keeperSession);
        _world.At(_world.Now + Keeper.DrawAnswerTime(), () => HearKeeper(generation, session));
        if (_world.Keepers is not null) _world.At(_world.Now + GoneAfter, () => GiveKeeperUp(generation, session));
    }

    private void HearKeeper(int generation, int session)
    {
        if (generation != Generation || session != _keeperSession) return;
        if (Keeper.IsAway)
        {
            _world.At(Keeper.AwakeAt, () => HearKeeper(generation, session));
            return;
        }

        TellNode(generation, node =>
        {
            if (session != _keeperSession) return;
            if (_world.Keepers is not null) foreach (var ended in Keeper.Ended) node.OnResourceEnded(Local, ended, this);
            _hasKeeper = session;
            TellWatchdog(node);
            node.OnKeeper(Local, Keeper.Holding, this);
            Keeper.TellStuck();
        });
    }

    private void GiveKeeperUp(int generation, int session)
    {
        if (session != _keeperSession || _hasKeeper == session) return;
        _world.Trace(this, "timed out waiting for its keeper");
        TellNode(generation, node =>
        {
            if (_hasKeeper != session) node.OnKeeper(Local, null, this);   // a daemon that was frozen may have received the response first
        });
    }

    /// <summary>Delivers an input to the given daemon run as soon as the daemon is not paused. The input is dropped if that run has ended.</summary>
    internal void TellNode(int generation, Action<MembershipNode> tell)
    {
        if (generation != Generation || Node is not { } node) return;
        if (_world.Now < BusyUntil)
        {
            _world.At(BusyUntil, () => TellNode(generation, tell));
            return;
        }

        NoteAwake();
        tell(node);
        AfterInput();
    }

    /// <summary>True if commands reach the keeper. They reach only a keeper that has reported its resources; a new keeper is sent the commands that its report shows to be missing.</summary>
    private bool ReachesKeeper => _world.Keepers is null || _hasKeeper == _keeperSession;

    void INodeObserver.StartResource(ResourceSpec spec, ulong hold)
    {
        if (ReachesKeeper) Keeper.TakeStart(spec, hold, Node!.Quorum.ProtocolVersion, _mayHoldUntil);   // not null: the node is the caller
    }

    void INodeObserver.StopResource(string name, ulong hold, TimeSpan? within)
    {
        if (ReachesKeeper) Keeper.TakeStop(name, hold);
    }

    void INodeObserver.KeeperKnown()
    {
        if (_knowsKeeper) return;
        _knowsKeeper = true;
        if (_mayHoldUntil > 0 && _world.Keepers is not null) Keeper.Extend(_mayHoldUntil);
    }

    void INodeObserver.LeaseRenewed(Instant until)
    {
        _mayHoldUntil = Global(until);
        if (_isKept) return;
        if (_knowsKeeper || _world.Keepers is null) Keeper.Extend(_mayHoldUntil);
    }

    void INodeObserver.OperationDone(ulong number) => _world.Words?.Done(this, number, Node!.Replication.Position);   // not null: the node is the caller

    void INodeObserver.ResourcesChanged(FailoverState state)
    {
        if (state.IsPrimary && state.Place.Era != _eraSeen) _world.Words?.Check(this, state);
        _eraSeen = state.Place.Era;
        NoteNeed(state);
        NoteAwaited(state);
        _world.ResourcesChanged?.Invoke(this, state);
        if (_world.TraceSink is null) return;
        var resources = state.Resources.Select(resource => $"{resource.Spec.Name}={resource.State}@{resource.Owner}");
        _world.Trace(this, $"resources {(state.IsPrimary ? state.IsClear ? "earlier leases expired" : "awaiting lease expiry" : "unknown")} {state.Place.Era}.{state.Place.Step}: {string.Join(' ', resources)}");
    }
}
