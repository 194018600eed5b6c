using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>Quorum of a simulated machine: what of it and of the tables is on the disk, and what an operator asks for.</summary>
public sealed partial class Host
{
    private const long WriteRetry = 1_000_000_000;

    private readonly Dictionary<ulong, string?> _changes = [];
    private QuorumRecord? _quorumOnDisk;
    private long _writes;
    private long _quorumWrite;   // which write brought what is on the disk
    private long _tablesWrite;
    private ulong _lastChange;
    private QuorumLease? _leaseTold;
    private Instant _untilTold;
    private long _exclusiveFrom;

    /// <summary>What the next start finds; null on a new disk.</summary>
    public QuorumRecord? QuorumOnDisk => _quorumOnDisk;

    /// <summary>What the next start finds of the replicated tables; null on a new disk.</summary>
    public TableRecord? TablesOnDisk { get; private set; }

    /// <summary>The cluster counts it, and its disk has no record of that: the state directory was lost, or has not taken the first record yet. Such a node can only believe its file.</summary>
    public bool HasForgotten { get; private set; }

    /// <summary>When a verdict of this machine went by the first rules last; also when its daemon has ended, for programs go on with what that gave them.</summary>
    internal long ByFirstRulesUntil { get; private set; } = long.MinValue;

    /// <summary>When it last became not quorate, or said so again.</summary>
    internal long LastWithoutQuorum { get; private set; }

    /// <summary>An operator asks this node for a change.</summary>
    public void ChangeQuorum(QuorumChange change)
    {
        if (Awake() is not { } node) return;
        _world.Trace(this, $"is asked for {change}");
        var tag = ++_lastChange;
        _changes.Add(tag, "");
        node.ChangeQuorum(Local, change, tag, this);
        AfterInput();
    }

    /// <summary>What the session with the witness says now; null: nothing, or the lease has ended.</summary>
    public void TellWitness(WitnessResponse? answer)
    {
        if (Awake() is not { } node) return;
        _world.Trace(this, answer is null ? "has nothing of the witness" : $"hears the witness: {(answer.IsGranted ? "granted" : "refused")} for {answer.Ring}: {answer.Reason}");
        node.OnWitness(Local, answer, this);
        AfterInput();
    }

    /// <summary>The witness has terms of this number on its disk.</summary>
    public void TellWitnessTerms(ulong number)
    {
        if (Awake() is not { } node) return;
        node.OnWitnessTerms(Local, number, this);
        AfterInput();
    }

    /// <summary>The highest one in which a table of this process went on; 0: none is used.</summary>
    public ulong Era { get; private set; }

    void INodeObserver.EraBegan(ulong era) => Era = Math.Max(Era, era);

    /// <summary>At rest: one view, one verdict, quorum, and every change has its answer.</summary>
    internal void CheckQuorumAtRest()
    {
        if (Node is not { } node) return;
        var state = node.Quorum;
        if (state.IsSynchronizing || state.View?.Id != View?.Id || !state.IsQuorate)
            throw new PromiseBrokenException("I32", $"at rest node {Id} is {(state.IsSynchronizing ? "still synchronizing" : "not quorate")} in view {state.View?.Id} of {View?.Id}: {state.Reason}");
        if (File is { TrackExpectedVotes: true } && state.Expected > QuorumRule.DecideWithAllPresent(File).Expected && node.Configuration.WaitReason.Contains("have no quorum", StringComparison.Ordinal))
            throw new NothingPromisedException("operators have left more votes expected than the file has, and these are tracked: it waits for them to expect fewer");
        if (node.Configuration is not { WaitReason: "", Upcoming.Count: 0 } configuration || configuration.Active != new VoterSet(File, ""))
            throw new PromiseBrokenException("I32", $"at rest node {Id} does not go by its file, which all nodes have: {node.Configuration.WaitReason}");
        var waiting = _changes.Count(change => change.Value is { Length: 0 });
        if (waiting > 0) throw new PromiseBrokenException("I32", $"at rest {waiting} changes of quorum that node {Id} was asked for have no answer");
    }

    /// <summary>What anybody could learn of the node now about when it may act alone, in the time that all share.</summary>
    private void TellLease(MembershipNode node)
    {
        if (node.Quorum.Lease is not { } lease || (ReferenceEquals(lease, _leaseTold) && lease.QuorateUntil == _untilTold)) return;
        if (!ReferenceEquals(lease, _leaseTold)) _exclusiveFrom = Global(lease.ExclusiveFrom);
        (_leaseTold, _untilTold) = (lease, lease.QuorateUntil);
        if (lease.QuorateUntil == default) return; // nothing is known yet
        _world.History.MayActAlone(Incarnation, _world.Now, lease.View, _exclusiveFrom, Global(lease.QuorateUntil));
    }

    private void ForgetRecords(bool hasDisk)
    {
        _changes.Clear();
        Era = 0;
        HasForgotten |= !hasDisk;
        if (!hasDisk) (_quorumOnDisk, TablesOnDisk) = (null, null);
    }

    /// <summary>Has the disk take a record, then tells the node.</summary>
    /// <param name="generation">Of the process that writes it.</param>
    /// <param name="store">False: a newer one of its kind is there already, for the disk had failed meanwhile.</param>
    /// <param name="tell">Tells it.</param>
    private void Write(int generation, Func<bool> store, Action<MembershipNode> tell)
    {
        if (generation != Generation || Node is null) return; // a write under way is lost with the process
        if (DiskFails)
        {
            _world.At(_world.Now + WriteRetry, () => Write(generation, store, tell));
            return;
        }

        if (store()) TellWritten(generation, tell);
    }

    private static bool IsNewer(long write, ref long written)
    {
        if (write < written) return false;
        written = write;
        return true;
    }

    private void TellWritten(int generation, Action<MembershipNode> tell)
    {
        if (generation != Generation || Node is not { } node) return;
        if (_world.Now < BusyUntil)
        {
            _world.At(BusyUntil, () => TellWritten(generation, tell));
            return;
        }

        NoteAwake();
        tell(node);
        AfterInput();
    }

    void INodeObserver.QuorumChanged(QuorumState state)
    {
        if (!state.IsQuorate) LastWithoutQuorum = _world.Now;
        if (state is { IsQuorate: true, Votes: 0, ProtocolVersion: 0 }) throw new NothingPromisedException("by the first rules, which are in force until all nodes have met, half of no votes can decide");
        if (state.ProtocolVersion == 0) ByFirstRulesUntil = long.MaxValue;
        else if (ByFirstRulesUntil == long.MaxValue) ByFirstRulesUntil = _world.Now;
        _world.History.QuorumChanged(Incarnation, _world.Now, _world.Distortion?.Quorum?.Invoke(this, state) ?? state);
        if (_world.TraceSink is not null) _world.Trace(this, Describe.Format(state));
    }

    void INodeEffects.PersistQuorum(QuorumRecord record)
    {
        HasForgotten |= _quorumOnDisk is null;
        var (generation, write) = (Generation, ++_writes);
        _world.At(_world.Now + DiskLatency, () => Write(generation, () => Store(write, record), node => node.OnQuorumPersisted(Local, record, this)));
    }

    void INodeEffects.PersistTables(TableRecord record)
    {
        var (generation, write) = (Generation, ++_writes);
        _world.At(_world.Now + DiskLatency, () => Write(generation, () => Store(write, record), node => node.OnTablesPersisted(Local, record, this)));
    }

    private bool Store(long write, QuorumRecord record)
    {
        if (!IsNewer(write, ref _quorumWrite)) return false;
        (_quorumOnDisk, HasForgotten) = (QuorumRecord.Decode(record.Encode()), false);
        return true;
    }

    private bool Store(long write, TableRecord record)
    {
        if (!IsNewer(write, ref _tablesWrite)) return false;
        TablesOnDisk = TableRecord.Decode(record.Encode());
        return true;
    }

    void INodeObserver.QuorumChangeDone(ulong tag, string? error)
    {
        _world.Trace(this, $"change {tag} of quorum: {error ?? "done"}");
        if (!_changes.TryGetValue(tag, out var known) || known is not { Length: 0 }) throw new PromiseBrokenException("I32", $"node {Id} answered change {tag} of quorum twice");
        _changes[tag] = error;
    }
}
