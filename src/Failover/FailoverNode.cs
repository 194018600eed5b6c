using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>Failover of one node: the table that all members share, and what this node's keeper has to do for it.</summary>
/// <remarks>Single-threaded; no I/O. After each input that may have changed something <see cref="Settle"/> compares what the table gives this node with what its keeper has.</remarks>
public sealed partial class FailoverNode : IInlineReplicatedTable
{
    private readonly NodeId _self;
    private IReadOnlyList<ResourceSpec> _own;
    private ulong _digest;
    private readonly LegacyResourceTable _table = new();
    private readonly SortedDictionary<string, Local> _held = new(StringComparer.Ordinal);
    private readonly Dictionary<string, ulong> _lastStarts = new(StringComparer.Ordinal);   // what was started once never starts again: it may have been let go
    private readonly HashSet<ulong> _refused = [];   // numbers of starts, so that each is refused once
    private readonly Reminders _reminders = new();
    private KeeperState _keeper;
    private IReadOnlyList<string> _failedProbes = [];
    private bool _owesProbes;   // they changed while this node was in no live view
    private bool _isLeaving;
    private bool _isLive;
    private bool _hasChanged;
    private bool _isSuspended;
    private bool _isKeeperAway;
    private bool _isKeeperKnown;   // to all members: what it has is in their tables
    private bool _isKnownWhenEmpty;   // by the first rules the others heard that it answers, and not what it has
    private LogPosition _storedSaid;
    private LogPosition _place;

    /// <summary>What the keeper was told, or told by itself.</summary>
    /// <param name="StartNumber">Number of its start.</param>
    /// <param name="Runs">It says so.</param>
    /// <param name="IsStopping">It was told to stop it.</param>
    /// <param name="IsExclusive">It knows that this must never run twice; null: nobody has to tell it, or it does not say.</param>
    private readonly record struct Local(ulong StartNumber, bool Runs, bool IsStopping, bool? IsExclusive = null);

    /// <param name="self">This node.</param>
    /// <param name="resources">Of this node's file.</param>
    public FailoverNode(NodeId self, IReadOnlyList<ResourceSpec> resources)
    {
        (_self, _own, _digest) = (self, resources, ResourceSpecCodec.Digest(resources));
        _table.Know(_digest, _own);
        _keeper = resources.Count > 0 ? KeeperState.Starting : KeeperState.None;
    }

    /// <summary>This node's file was read again, and has this section.</summary>
    public void OnConfigurationRead(IReadOnlyList<ResourceSpec> resources, IFailoverEffects effects)
    {
        var digest = ResourceSpecCodec.Digest(resources);
        if (digest == _digest) return;
        (_own, _digest) = (resources, digest);
        _table.Know(digest, resources);
        Say(new Operation.ConfigurationRead(digest), effects);
    }

    /// <summary>A section that this node's file had, by the digest that all members know it by.</summary>
    internal void Know(ulong digest, IReadOnlyList<ResourceSpec> section) => _table.Know(digest, section);

    /// <summary>To ask what a failure would take away; null while this node's view decides nothing, or there is nothing to lose.</summary>
    public Forecast? Forecast => _isLive && _table.Entries.Count > 0 ? new Forecast(_table) : null;

    /// <summary>All resources, as this node knows them.</summary>
    public FailoverState State { get; private set; } = FailoverState.Unknown;

    bool IReplicatedTable.IsUnused => _own.Count == 0 && _plan.Devices.Count == 0 && _table.IsUnused;

    IReadOnlyCollection<NodeId> IReplicatedTable.ConfirmedDown => _table.ConfirmedDown;

    /// <summary>Absent nodes that run nothing, and stay off until they can reach the others.</summary>
    public IReadOnlyCollection<NodeId> PermanentlyDown => _table.GoneForGood;

    /// <summary>When <see cref="OnTick"/> is next due.</summary>
    public Instant NextDeadline => new(Math.Min(_reminders.Next.Nanoseconds, Math.Min(_nextErrand.Nanoseconds, _nextRetry.Nanoseconds)));

    /// <summary>These probes fail on this machine now, and no others.</summary>
    public void OnConnectivityProbes(IReadOnlyList<string> failed, IFailoverEffects effects)
    {
        if (failed.SequenceEqual(_failedProbes)) return;
        _failedProbes = failed;
        _owesProbes = true;
        SayProbes(effects);
    }

    /// <summary>Without quorum only the newest result is kept: a flapping probe would fill the queue of operations within days.</summary>
    private void SayProbes(IFailoverEffects effects)
    {
        if (!_owesProbes || !_isLive) return;
        _owesProbes = false;
        Say(new Operation.ConnectivityReport(_failedProbes), effects);
    }

    /// <summary>A deadline came.</summary>
    public void OnTick(Instant now, IFailoverEffects effects)
    {
        if (now < NextDeadline) return;
        foreach (var word in _reminders.Take(now)) Say(word, effects);
        if (now >= _nextRetry) foreach (var retry in _retries.Take(now)) Say(retry, effects);
        _hasChanged = true;
    }

    /// <summary>Does what follows from the table for this node. Called at the end of each input.</summary>
    public void Settle(Instant now, IFailoverEffects effects)
    {
        if (!_hasChanged) return;
        _hasChanged = false;
        _isKeeperKnown |= _isKnownWhenEmpty && _held.All(held => IsGiven(held.Key, held.Value.StartNumber));
        if (_isLive && _keeper == KeeperState.Answering && _isKeeperKnown) TakeOver(effects);
        if (_isLive && _keeper == KeeperState.Answering && _isKeeperKnown && !_isKeeperAway)
        {
            foreach (var entry in _table.Entries) Order(entry, effects);
            foreach (var (name, local) in _held.ToArray()) Stop(name, local, effects);
        }
        else if (_isLeaving)
        {
            foreach (var (name, local) in _held.ToArray()) StopNow(name, local, effects);
        }

        TellDone(effects);
        SayProbes(effects);
        SayBeside(effects);
        SayTroubles(effects);
        TryAgain(effects);
        LookAtPower(now, effects);
        _reminders.Want(now, Wanted());
        ScheduleRetries(now);
        State = Describe();
        effects.ResourcesChanged(State);
    }

    /// <summary>This node's disk has all that the table says. The others hear it where the start of something waits for it. Called at the end of each input.</summary>
    public void OnStored(IFailoverEffects effects)
    {
        if (!_isLive || _table.Rules == 0 || !_table.LastAwaited.IsAfter(_storedSaid)) return;
        _storedSaid = _place;
        Say(new Operation.Stored(_place), effects);
    }

    /// <summary>An operator's word as it is ordered: one about a machine names the absence that it is about.</summary>
    public Operation BindToAbsence(Operation operation) => _table.Rules > 0 && operation is Operation.ConfirmDown down
        ? new Operation.ConfirmAbsence(down.Node, _table.MissingSince(down.Node), _table.Verdict is { } verdict && verdict.NodesQuorateAlone.Contains(down.Node) && !verdict.Flags.Contains("two-node"))
        : operation;

    void IReplicatedTable.SetProtocolVersion(uint protocolVersion)
    {
        _owesBeside |= protocolVersion != _table.Rules;
        if (protocolVersion != _table.Rules) OweTroubles();
        if (protocolVersion != _table.Rules) OwePower();
        _table.GoBy(protocolVersion, _isLive);
    }

    byte[] IReplicatedTable.Rewrite(ReadOnlySpan<byte> operation, uint encodedVersion) => _table.Rules == 0 ? operation.ToArray() : Operation.Read(operation) switch
    {
        Operation.KeeperAnswers or Operation.KeeperChanged { IsThere: true } => new Operation.KeeperAnswers(Held).ToBytes(),   // as it is now
        _ => operation.ToArray(),
    };

    void IReplicatedTable.OnQuorumState(QuorumState quorum) => (_table.Verdict, _hasChanged) = (quorum, true);

    void IReplicatedTable.Apply(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation)
    {
        _place = _table.Now = position;
        if (Operation.Read(operation) is { } understood)
        {
            _retries.Apply(understood, _table);
            var isOwnShot = IsOwn(_table.Power.FenceOperation);
            _table.Apply(sender, understood);
            if (isOwnShot && _table.Power.FenceOperation is null) _begunShot = null;
            if (sender == _self) NoteShot(understood);
            if (sender == _self && !_isSuspended) NoteKnown(understood);
        }

        _hasChanged = true;
    }

    void IReplicatedTable.BeginView(LogPosition position, IReadOnlyList<ReplicaMember> members, bool earlierLeasesExpired)
    {
        SortedDictionary<NodeId, MemberFacts> facts = [];
        List<HeldResource> held = [];
        var isAwaited = false;
        foreach (var member in members)
        {
            var reader = new StateReader(member.Local.Span) { ProtocolVersion = member.ProtocolVersion };
            var report = MemberReport.Read(member.Node, ref reader);
            Invariant.Holds(reader.IsComplete, "FAILOVER-2", $"{member.Local.Length} bytes of node {member.Node}, rules {member.ProtocolVersion}");   // it was written by a member that runs the same table
            facts[member.Node] = report.Facts(member.Incarnation) with { Capabilities = JudgedAnew(report.Capabilities, members) };
            held.AddRange(report.Held);
            isAwaited |= report.IsAwaited;
        }

        _table.BeginView(position, facts, held, earlierLeasesExpired);
        if (isAwaited) _table.AwaitDisks();
        OweTroubles();
        (_place, _isLive, _hasChanged, _isSuspended, _storedSaid, _returnSaid) = (position, true, true, false, default, 0);
        _isKeeperKnown |= facts[_self].Keeper == KeeperState.Answering;
        _met.UnionWith(_table.Members.Keys);
        _isWatchdogSaid = false;
        _means = [.. facts[_self].Capabilities];
        NoteShotOfView();
    }

    void IReplicatedTable.Suspend() => _isSuspended = true;

    void IReplicatedTable.OnEarlierLeasesExpired(LogPosition position)
    {
        _place = _table.Now = position;
        _table.Cleared();
        _hasChanged = true;
    }

    void IReplicatedTable.OnIndefinitePartition(LogPosition position)
    {
        _place = _table.Now = position;
        _table.Parted();
        _hasChanged = true;
    }

    void IReplicatedTable.EndView()
    {
        _isLive = false;
        _hasChanged = true;
    }

    void IInlineReplicatedTable.Write(StateWriter writer) => _table.Write(writer);

    void IInlineReplicatedTable.Read(ref StateReader reader) => _table.Read(ref reader);

    void IInlineReplicatedTable.WriteDurable(StateWriter writer) => _table.WriteDurable(writer);

    void IInlineReplicatedTable.ReadDurable(ref StateReader reader) => _table.ReadDurable(ref reader);

    void IReplicatedTable.WriteLocal(StateWriter writer) => new MemberReport(_isKeeperLeaving ? KeeperState.None : _keeper, _isLeaving, _digest, Held)
    {
        FailedProbes = _failedProbes,
        Unmanaged = _beside,
        IsAwaited = _words.Count > 0,
        Capabilities = _means,
        Watchdog = _watchdog,
        LocksWait = _locksWait,
        MayHave = _keeper == KeeperState.Answering ? [] : _table.MayHave(_self),
    }.Write(writer);

    private HeldResource[] Held => [.. _held.Select(held => new HeldResource(_self, held.Key, held.Value.StartNumber, held.Value.Runs))];

    private void NoteStart(string name, ulong startNumber) => _lastStarts[name] = Math.Max(startNumber, _lastStarts.GetValueOrDefault(name));

    private static void Say(Operation operation, IFailoverEffects effects) => effects.SubmitOperation(operation.ToBytes());

    private IEnumerable<(Operation Word, TimeSpan After)> Wanted()
    {
        if (!_isLive) yield break;
        foreach (var word in Returns()) yield return word;
        var isFirst = _table.Members.Keys.First() == _self;
        foreach (var word in PowerReminders(isFirst)) yield return word;
        if (isFirst && _table.HasProbeNews) yield return (new Operation.ApplyConnectivity(_table.ProbeNews), ResourceSpec.ConnectivitySettleTime);
        foreach (var entry in _table.Entries)
        {
            var (name, spec) = (entry.Spec.Name, entry.Spec);
            var runsHere = entry.LegacyPhase == LegacyPhase.Running && entry.Owner == _self;

            // The owner measures how long a dearer node has been there.
            if (runsHere && _table.MayGoBack(entry)) yield return (new Operation.FailbackDue(name, entry.StartNumber), spec.FailbackAfter);

            // Failures that have nothing to do with each other must not add up over months.
            if (runsHere && entry.Failures.Count > 0) yield return (new Operation.ResetFailures(name, entry.StartNumber), ResourceSpec.SteadyAfter);
        }
    }
}
