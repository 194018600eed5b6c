namespace Membership.Client.Replicas;

// Lets a generation outlast its last running replica: a successor continues with the copy of one that has stopped (P1 to P5).
internal sealed partial class ReplicaCore
{
    private ReplicaId[] _predecessors = [];   // the withdrawn replicas whose copy this replica holds unchanged
    private ParkedSearch? _search;   // for the known record; null until a read has included one
    private ParkedLoad? _parkedLoad;
    private HashSet<(ReplicaId Writer, long Number)> _parkedBatches = [];
    private TimeSpan _parkedFor;

    private bool HasListedPredecessor => _predecessors.Any(Known.Lists);

    private bool NeedsSearch => IsOrphaned && Known.Replicas.Length > 0 && !HasListedPredecessor;

    private bool HasParkedCopyInReach => HasListedPredecessor || _search?.Found is not null;

    private bool MayBeParked => HasParkedCopyInReach || (Known.Replicas.Length > 0 && _search is null or { IsExpected: true });

    public bool IsCurrent(ParkedLoad load) => _parkedLoad == load;

    /// <summary>Ends this replica's reads, and returns what it leaves. Call only <see cref="Stop"/> or <see cref="Renew"/> next.</summary>
    public Withdrawal Withdraw()
    {
        policy.Reads?.OnEnded();
        var copy = new ReplicaMessage.Offer(default, _log.Capture(_log.Record), _exceptions.Capture()) { StateType = policy.StateType };
        return new Withdrawal(Self.Id, IsOnline, [.. _roster.Responsive.Select(static peer => peer.Sender.Id)], HasCopy ? copy : null);
    }

    /// <summary>Returns a replica that continues with this withdrawn one's copy and writes, and has no connection yet (P5).</summary>
    public ReplicaCore Renew(ReplicaId id) => new(Self with { Id = id }, policy, effects)
    {
        Writes = Writes,
        _history = _history,
        _log = _log,
        _exceptions = _exceptions,
        _hasDiverged = _hasDiverged,
        _predecessors = [.. _predecessors.Where(Known.Lists), Self.Id],
        _parkedBatches = _parkedBatches,
        _parkedFor = _parkedFor,
        _graceRounds = ReplicaLimits.GraceRounds,
        Known = Known,
    };

    /// <summary>Ends the current load and returns true if this replica's own copy is newer than the parked one.</summary>
    /// <remarks>Only the founder of a generation that has never begun can be listed with such a copy.</remarks>
    public bool TryKeepOwnCopy(ParkedLoad load, LogTail parked)
    {
        var epoch = parked.Record.Epoch;
        if (epoch.Generation == Known.Epoch.Generation || epoch.Generation != _log.Epoch.Generation) return false;
        if (_log.Committed <= parked.Committed + parked.Batches.Length) return false;
        (_predecessors, _parkedLoad, Obstacle, _isReviewDue) = ([load.Owner], null, "", true);
        return true;
    }

    /// <summary>Takes the tail of the current load, after the host has replaced its state with the snapshot.</summary>
    /// <param name="age">How long the copy was parked. The lifetimes in the tail's commands are that much shorter.</param>
    public void OnParkedLoaded(ParkedLoad load, ReplicaMessage.Offer offer, TimeSpan age)
    {
        long formerCount = _log.Epoch.Generation == offer.Tail.Record.Epoch.Generation ? _log.Committed : 0;
        (_parkedBatches, _parkedFor) = ([.. offer.Tail.Batches.Select(static batch => (batch.Writer, batch.Number))], age);
        ReplaceCopy(offer.Tail, offer.Exceptions);
        CommitThrough(formerCount);
        StopFollowing();
        (_predecessors, Obstacle) = ([load.Owner], "");
    }

    public void OnParkedLoadFailed() => (_parkedLoad, _search, _isWaitingForTick) = (null, null, true);

    /// <summary>Continues the state while no listed replica is present.</summary>
    private void Succeed(ulong version)
    {
        if (!HasParkedCopyInReach)
        {
            if (!MayBeParked) ProposeGeneration(version);
        }
        else if (_log.Epoch.Number > Known.Epoch.Number || (HasListedPredecessor && _log.Epoch.Generation != Known.Epoch.Generation))
            EmptyRecord(Known, version);   // The record was restored, or its generation has never begun.
        else if (HasListedPredecessor) ProposeSuccession(version);
        else if (_parkedLoad is null && _search?.Found is { } parked && CanReadFormat())
        {
            StopFollowing();
            _incoming = null;
            effects.LoadParked(_parkedLoad = new ParkedLoad(parked));
        }
    }

    /// <summary>Starts the next epoch in the predecessor's place, which ends the validity of its parked copy (P3).</summary>
    private void ProposeSuccession(ulong version)
    {
        List<ReplicaEntry> others = [.. Known.Holders.Where(replica => !_predecessors.Contains(replica.Id))];
        if (!CanReadFormat() || (_graceRounds > 0 && others.Intersect(Known.Replicas).Intersect(Awaited).Any())) return;
        var record = new ReplicaRecord(Known.Epoch with { Number = Known.Epoch.Number + 1 }, Known.Format, [Self])
        {
            Reserves = SelectReserves(others, [Self]),
            IsExtended = true,
            AwaitsLeases = IsCache,
        };
        Swap(record, version);
    }
}
