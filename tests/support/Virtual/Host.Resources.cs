using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>What the daemon of a simulated machine and its keeper say to each other, as src/Daemon/Resources does it; and what operators say of resources.</summary>
public sealed partial class Host
{
    /// <summary>A keeper that has not said within this time what it has is one that does not answer.</summary>
    private const long GoneAfter = 3_000_000_000;

    /// <summary>For the others to know, and their disks.</summary>
    private const long KnownMax = 3_000_000_000;

    private int _keeperSession;
    private int _hasKeeper;       // the last session in which it has answered
    private bool _knowsKeeper;    // the daemon has heard what its keeper has: until then the lease of the one before it runs out
    private long _mayHoldUntil;
    private long _keepsUntil;     // it leaves, and its keeper goes on until then
    private bool _isKept;
    private readonly Dictionary<NodeId, long> _absentSince = [];
    private Dictionary<Absence, long> _awaitedSince = [];   // as the daemon says it to operators
    private ulong _eraSeen;

    internal VirtualKeeper Keeper { get; }

    /// <summary>Resources that this machine has started since the run began.</summary>
    public int ResourceStarts => Keeper.Started;

    /// <summary>This machine has a resource at the present time, whatever its node does.</summary>
    public bool Keeps(string resource) => Keeper.KeepsUntil(resource) is not null;

    /// <summary>This machine serves a resource: it is started, and the lease covers it.</summary>
    public bool Works(string resource) => Keeps(resource) && Keeper.Holding.Any(held => held.Name == resource && held.Runs);

    /// <summary>An operator asks this node for something.</summary>
    public void Operate(Operation operation)
    {
        if (Awake() is not { } node) return;
        _world.Trace(this, $"is asked for {operation}");
        _world.Words?.Said(this, operation, node.Replication.NextNumber);
        node.Operate(Local, operation, this);
        AfterInput();
    }

    /// <summary>As <see cref="Operate(Operation)"/>, by somebody who takes his word back when it has had no effect after a while.</summary>
    public void Operate(Operation operation, long patience)
    {
        if (Awake() is not { } asked) return;
        var (generation, number) = (Generation, asked.Replication.NextNumber);
        Operate(operation);
        _world.At(_world.Now + patience, () => TellNode(generation, node => { if (node.Replication.LastDone < number) node.Withdraw(number); }));
    }

    /// <summary>The daemon is to be started anew: it leaves, and what it has goes on without it for so long, if the others know it in time.</summary>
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

    /// <summary>In the very input in which it is known: a view that changes later may have others that do not know.</summary>
    private void KeepResources(MembershipNode node)
    {
        if (_keepsUntil == 0 || _isKept || !node.AreResourcesKept) return;
        _isKept = true;
        Keeper.Keep(_keepsUntil);
        _world.Trace(this, "its resources go on without a daemon");
        LeaveAfterAll(Generation);
    }

    /// <summary>These probes fail on this host from now on, and no others.</summary>
    public void FailProbes(IReadOnlyList<string> failed) => TellNode(Generation, node => node.OnProbes(Local, failed, this));

    /// <summary>Its keeper is frozen for a while.</summary>
    public void FreezeKeeper(long duration) => Keeper.Freeze(duration);

    /// <summary>Its keeper dies; the next one serves after a while.</summary>
    public void KillKeeper(long duration, bool withPrograms)
    {
        Keeper.Die(duration, withPrograms);
        ConnectKeeper();
    }

    /// <summary>Its keeper is awake from here on, and as before.</summary>
    public void WakeKeeper() => Keeper.Wake();

    /// <summary>
    /// Machines of which an operator at this node may truly say that they were off since this node has missed them, or since it began itself. Of one that could act alone by earlier terms only he would say that it stays off until it
    /// reaches the others, and nobody here sees to that.
    /// </summary>
    public IReadOnlyList<NodeId> TrulyDown()
    {
        if (View is null || Node is not { Quorum: var quorum }) return [];
        var isForGood = !quorum.Flags.Contains("two-node");
        return [.. _world.Hosts.Where(host => _absentSince.TryGetValue(host.Id, out var since) && host.WasOffSince(Math.Max(since, AwaitedSince(host.Id))) && !(isForGood && quorum.QuorateAlone.Contains(host.Id))).Select(host => host.Id)];
    }

    /// <summary>Since when something here waits for the machine in this absence of it: others that are here now may have seen it later than this node did.</summary>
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

    /// <summary>At rest each resource runs on one node, and all nodes know which.</summary>
    internal void CheckResourcesAtRest()
    {
        if (Node is not { } node || node.Resources.Resources.Count == 0) return;
        var state = node.Resources;
        if (!state.IsPrimary || !state.IsClear) throw new PromiseBrokenException("I42", $"at rest node {Id} {(state.IsPrimary ? "is not sure that nobody outside holds anything" : "has no table of resources")}");
        foreach (var resource in state.Resources)
        {
            var owner = _world.Hosts.FirstOrDefault(host => host.Keeps(resource.Spec.Name))?.Id;
            if (resource.Owner != owner || (resource.State != ResourceState.Running))
                throw new PromiseBrokenException("I42", $"at rest node {Id} says that {resource.Spec.Name} is {resource.State} on {resource.Owner} ({resource.Reason}), and it is on {owner}");
        }
    }

    /// <summary>The daemon has started, or its keeper has ended: it connects, and hears what the keeper has as soon as that can say it.</summary>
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
        _world.Trace(this, "has had no answer from its keeper");
        TellNode(generation, node =>
        {
            if (_hasKeeper != session) node.OnKeeper(Local, null, this);   // a daemon that was frozen may have heard the answer first
        });
    }

    /// <summary>What the keeper says reaches the process it was said to, once that is awake.</summary>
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

    /// <summary>Orders reach the keeper that has said what it has, and no other: the next one is told what is missing there.</summary>
    private bool ReachesKeeper => _world.Keepers is null || _hasKeeper == _keeperSession;

    void INodeObserver.StartResource(ResourceSpec spec, ulong hold)
    {
        if (ReachesKeeper) Keeper.TakeStart(spec, hold, Node!.Quorum.ProtocolVersion, _mayHoldUntil);   // not null: it says so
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

    void INodeObserver.OperationDone(ulong number) => _world.Words?.Done(this, number, Node!.Replication.Position);   // not null: it says so

    void INodeObserver.ResourcesChanged(FailoverState state)
    {
        if (state.IsPrimary && state.Place.Era != _eraSeen) _world.Words?.Check(this, state);
        _eraSeen = state.Place.Era;
        NoteNeed(state);
        NoteAwaited(state);
        _world.ResourcesChanged?.Invoke(this, state);
        if (_world.TraceSink is null) return;
        var resources = state.Resources.Select(resource => $"{resource.Spec.Name}={resource.State}@{resource.Owner}");
        _world.Trace(this, $"resources {(state.IsPrimary ? state.IsClear ? "clear" : "not clear" : "unknown")} {state.Place.Era}.{state.Place.Step}: {string.Join(' ', resources)}");
    }
}
