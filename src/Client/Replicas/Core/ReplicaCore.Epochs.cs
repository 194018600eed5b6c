namespace Membership.Client.Replicas;

// Decides when the list of replicas changes, and starts epochs and generations (R3, R4, R7, R8, R10 to R12).
internal sealed partial class ReplicaCore
{
    private ulong? _version;   // of the checkpoint that holds the known record; null if it must be read again
    private ReplicaEpoch? _knownAtRequest;
    private ReplicaEpoch _silentThrough;
    private ReplicaId[] _exited = [];
    private LogTail? _proposal;
    private bool _isAwaitingCheckpoint;
    private bool _hasCheckpointFailed;
    private bool _isWaitingForTick;
    private bool _isGenerationInDoubt;
    private int _graceRounds;
    private long _proposalRounds;
    private long _orphanedRounds;
    private long _formatRounds;

    /// <summary>The latest record that this replica has read, stored or seen begin.</summary>
    public ReplicaRecord Known { get; private set; } = ReplicaRecord.None;

    /// <summary>The replicas on record that are absent or late, that may still be alive, and without which nothing proceeds.</summary>
    public IEnumerable<ReplicaEntry> Awaited =>
        (IsOrphaned ? Known.Holders : Known.Replicas).Where(replica => !IsPresent(replica) && !IsGone(replica.Id));

    private (long Generation, long Epoch, long Count) Age =>
        HasCopy ? (_log.Epoch.Generation.Number, _log.Epoch.Number, _log.Count) : default;

    private ReplicaId[] Gone => _orphanedRounds > 0 && ReplicaLimits.Tick * (_orphanedRounds - 1) >= policy.AbandonAfter
        ? [.. Known.Holders.Select(static replica => replica.Id)]
        : _exited;

    private bool IsCache => policy.Reads is not null;

    /// <summary>Whether a generation that this replica starts is empty. An old copy of a cache would undo removals.</summary>
    private bool StartsEmpty => IsCache || !HasCopy;

    private int UsedFormatMax => Math.Min(Self.Format, policy.UsedFormatMax ?? Self.Format);

    private bool IsOrphaned => _roster.IsComplete && !Known.Replicas.Any(IsPresent);

    private bool HasUnlistedPeer => _roster.Responsive.Any(peer => !Known.Lists(peer.Sender.Id));

    // A list that was emptied is announced by no Begin, only by the heartbeats of a replica that has read it.
    private bool IsSettled => IsListed && !NeedsEpoch && !HasUnlistedPeer && !CanRaiseFormat
        && !_roster.Responsive.Any(peer => peer.WantsAnswer && peer.Known != Known.Epoch);

    private int HighestCommonFormat => _roster.Responsive.Where(peer => peer.Sender.Format >= Known.Format)
        .Select(static peer => peer.UsedFormatMax).Concat(Known.Replicas.Select(static replica => replica.Format)).Append(UsedFormatMax)
        .Min();

    private bool CanRaiseFormat => HighestCommonFormat > Known.Format;

    /// <summary>Whether a list without the awaited replicas could commit nothing, so that dropping them would only cost copies.</summary>
    private bool LacksReplicas => IsListed && Awaited.Any() && Known.Replicas.Count(IsPresent) < Known.Minimum;

    private bool NeedsEpoch =>
        !MayConfirm || Known.Epoch != _log.Epoch || _stalledRounds > ReplicaLimits.LateRounds || _log.Diverged.Count > 0
        || !Known.Replicas.All(IsPresent) || (Known.Replicas.Length < ReplicaLimits.ReplicasMax && Newcomers.Any())
        || _formatRounds >= ReplicaLimits.FormatRounds || !Known.IsExtended || _lag.FindSlow(Known.Replicas).Any();

    /// <summary>The unlisted replicas that have loaded the state, and have confirmed in the epoch of this replica's copy.</summary>
    private IEnumerable<ReplicaEntry> Newcomers => _roster.Responsive.Select(static peer => peer.Sender)
        .Where(peer => _log.Candidates.Contains(peer.Id) && !Known.Lists(peer.Id) && !_log.Diverged.Contains(peer.Id))
        .Where(peer => _log.Epoch.Generation == Known.Epoch.Generation && peer.Format >= Known.Format)
        .Where(peer => peer.Id.IsSupported && _lag.MayReturn(peer.Id, Known.Replicas))
        .DistinctBy(static peer => peer.Id);

    /// <summary>Takes the checkpoint's record and version, with those of its replicas whose exit this host can prove.</summary>
    /// <param name="search">The result of a search that began after those exits, if the read included one.</param>
    public void OnRecordRead(ReplicaRecord record, ulong version, ReplicaId[] exited, ParkedSearch? search)
    {
        EndCheckpointRequest();
        if (Known.Epoch != _knownAtRequest) return;   // A Begin has overtaken the answer.

        // A restored state directory can list this replica in an epoch that it has left behind. Such a list proves nothing.
        bool isOwnHistory = _log.Epoch.Number <= record.Epoch.Number
            && (record.Epoch.Generation == _log.Epoch.Generation || record.Epoch.Generation.Founder == Self.Id);
        if (record.Lists(Self.Id) && !isOwnHistory)
        {
            EmptyRecord(record, version);
            return;
        }
        Learn(record);
        (_version, _search, _isGenerationInDoubt) = (version, search, false);

        // A listed replica that has exited may have left the last copy on a disk (P2).
        _exited = record.Lists(Self.Id) || search == ParkedSearch.None ? exited : [.. exited.Where(id => !record.Lists(id))];
        if (IsOnline && IsOrphaned) SendHeartbeat(wantsAnswer: false);
    }

    public void OnSwapped()
    {
        var proposal = _proposal;
        EndCheckpointRequest();
        if (proposal is null) return;   // The swap has only emptied the list.
        if (!proposal.Record.Epoch.IsAtMost(Known.Epoch)) Learn(proposal.Record);
        effects.Multicast(new ReplicaMessage.Begin(proposal));
    }

    public void OnConflict() => EndCheckpointRequest();

    public void OnCheckpointFailed()
    {
        EndCheckpointRequest();
        (_hasCheckpointFailed, _isWaitingForTick, _orphanedRounds) = (true, true, 0);
    }

    private void EndCheckpointRequest() =>
        (_isAwaitingCheckpoint, _hasCheckpointFailed, _proposal, _version, _isReviewDue) = (false, false, null, null, true);

    private void EmptyRecord(ReplicaRecord record, ulong version)
    {
        _isAwaitingCheckpoint = true;
        effects.SwapRecord(record.Emptied(), version);
    }

    private void Learn(ReplicaRecord record)
    {
        if (_parkedLoad is { } load && !record.Lists(load.Owner)) _parkedLoad = null;
        if (record.Epoch != Known.Epoch)
        {
            (_proposalRounds, _orphanedRounds, _search) = (0, 0, null);
            if (record.IsCleared && HasCopy && _log.Epoch.Number < record.Epoch.Number) ReleaseCopy();

            // The list passed over this newcomer and took no other, so it has diverged or is too slow. It must not reload in a tight loop.
            if (_isFollowing && !_log.Record.Lists(Self.Id) && record.Replicas.SequenceEqual(_log.Record.Replicas))
                _reloadDelayRounds = ReplicaLimits.ReloadDelayRounds;
            if (!record.Lists(Self.Id) || _incoming is not null) StopFollowing();
            EndNeedlessTransfers(record);
        }
        if (record.Format != Known.Format) _formatRounds = 0;
        Known = record;
    }

    private void OnBegin(LogTail tail)
    {
        var epoch = tail.Record.Epoch;
        (_version, _isReviewDue) = (null, true);
        if (epoch.IsAtMost(_log.Epoch)) return;
        if (_incoming is { IsAsked: true, Offer: null } early && early.Epoch == epoch) _incoming = null;   // No donor had begun it.

        // Only the checkpoint shows which generation is current. An abandoned replica must commit nothing until it has read that.
        if (epoch.Generation != Known.Epoch.Generation) (_isGenerationInDoubt, _knownAtRequest) = (true, null);
        else if (epoch.Number > Known.Epoch.Number) Learn(tail.Record);
        StopFollowing();
        if (_isGenerationInDoubt || !tail.Record.Lists(Self.Id)) return;
        _incoming = null;
        if (epoch.Generation != _log.Epoch.Generation && StartsEmpty)
        {
            effects.Clear();
            ReplaceCopy(tail, new ExceptionReport(0, 0, 0, []));
        }
        else
        {
            CommitThrough(tail.Committed);
            Follow(tail.From(_log.Committed), _exceptions.Capture(), keepsLease: true);
        }
        _graceRounds = _reloadDelayRounds = 0;
    }

    private void Review()
    {
        _isReviewDue = false;
        if (!IsOnline || _isAwaitingCheckpoint || _isWaitingForTick || IsSettled) return;
        if (_version is not { } version || (_search is null && NeedsSearch))
        {
            (_isAwaitingCheckpoint, _knownAtRequest) = (true, Known.Epoch);
            if (NeedsSearch) effects.ReadRecordAndSearch();
            else effects.ReadRecord();
        }
        else if (Known.Lists(Self.Id)) ProposeEpoch(version);
        else if (IsOrphaned) Succeed(version);
        else if (Known.Replicas.Length > 0 && Known.Replicas.All(IsPresent)) AskForState();
    }

    private void ProposeEpoch(ulong version)
    {
        if (!NeedsEpoch || (Awaited.Any() && (_graceRounds > 0 || !_roster.IsComplete))) return;
        if (LacksReplicas && !HasUnlistedPeer) return;
        var kept = Known.Replicas
            .Where(each => each.Id == Self.Id || (each.Id.IsSupported && IsPresent(each) && !_log.Diverged.Contains(each.Id)))
            .ToList();
        kept = [.. kept.Except([.. _lag.FindSlow(kept)])];

        // Any listed replica may propose. Taking turns only avoids needless epochs.
        int turn = Math.Min(kept.FindIndex(replica => replica.Id == Self.Id), 2);
        if (_proposalRounds < (turn + (Known.Epoch == _log.Epoch ? 0 : 1)) * ReplicaLimits.TurnRounds) return;

        // Commits end with this replica's confirmations, which also lets the newcomers catch up.
        _silentThrough = Known.Epoch;
        if (_isFollowing && _proposalRounds < ReplicaLimits.LateRounds && !Newcomers.All(HasCaughtUp)) return;
        ReplicaEntry[] list = [.. kept.Concat(Newcomers.Where(HasCaughtUp)).Take(ReplicaLimits.ReplicasMax)];
        var format = _formatRounds >= ReplicaLimits.FormatRounds
            ? Math.Max(Known.Format, Math.Min(HighestCommonFormat, list.Min(static replica => replica.Format)))
            : Known.Format;
        var dropped = Known.Replicas.Except(kept).ToList();
        bool sawEstablished = _log.Epoch == Known.Epoch && _log.ConfirmedByAll is not null;
        var record = new ReplicaRecord(Known.Epoch with { Number = Known.Epoch.Number + 1 }, format, list)
        {
            Reserves = SelectReserves(Known.Holders.Where(replica => list.Length < 2 || _roster.IsConnected(replica.Id)), list),
            Laggards = list.Length < 2 ? [] : _lag.Update(Known, dropped.Where(replica => !_log.Diverged.Contains(replica.Id)), _roster),
            IsExtended = true,
            AwaitsLeases = IsCache && (dropped.Count > 0 || !sawEstablished),
        };
        Swap(record, version);
    }

    private void ProposeGeneration(ulong version)
    {
        if (Awaited.Any()) return;
        if (_graceRounds > 0 && Known.Epoch != default) return;   // An unlisted replica with a newer copy may be reconnecting.

        // A replica that knows another record may still add to its copy.
        if (_roster.Responsive.Any(peer => peer.Sender.Id != Self.Id && (peer.Known != Known.Epoch || HasNewerCopy(peer)))) return;
        StopFollowing();
        (_silentThrough, _incoming) = (Known.Epoch, null);
        var generation = new StateGeneration(Math.Max(Known.Epoch.Generation.Number, _log.Epoch.Generation.Number) + 1, Self.Id);
        var epoch = new ReplicaEpoch(generation, Math.Max(Known.Epoch.Number, _log.Epoch.Number) + 1);
        int format = Math.Clamp(StartsEmpty ? 0 : _log.Record.Format, UsedFormatMax, Self.Format);
        var record = new ReplicaRecord(epoch, format, [Self])
        {
            Reserves = SelectReserves(Known.Reserves, [Self]),
            IsExtended = true,
            AwaitsLeases = IsCache,
        };
        Swap(record, version);
    }

    private void Swap(ReplicaRecord record, ulong version)
    {
        bool isEmpty = record.Epoch.Generation != _log.Epoch.Generation && StartsEmpty;
        (_proposal, _isAwaitingCheckpoint) = (isEmpty ? new LogTail(record, 0, []) : _log.Capture(record), true);
        effects.SwapRecord(record, version);
    }

    private ReplicaEntry[] SelectReserves(IEnumerable<ReplicaEntry> holders, ReplicaEntry[] list) =>
    [
        .. holders.Where(replica => !IsCache && !IsGone(replica.Id) && list.All(listed => listed.Id != replica.Id))
            .Take(ReplicaLimits.ReplicasMax - list.Length),
    ];

    private bool HasCaughtUp(ReplicaEntry newcomer) => _log.GetConfirmed(newcomer.Id) >= _log.Promised;

    // Among equal copies the lowest format wins, so that every program present can join.
    private bool HasNewerCopy(ReplicaMessage.Heartbeat peer) =>
        (peer.Age, -peer.Sender.Format, peer.Sender.Id.Value).CompareTo((Age, -Self.Format, Self.Id.Value)) > 0;

    private bool IsPresent(ReplicaEntry replica) => replica.Id == Self.Id || _roster.IsResponsive(replica.Id);

    private bool IsGone(ReplicaId id) =>
        Gone.Contains(id) || _roster.Responsive.Any(peer => peer.Known == Known.Epoch && peer.Gone.Contains(id));
}
