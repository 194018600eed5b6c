using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Witness.Client;

/// <summary>The input for a report to the witness: the current regular view and the quorum state.</summary>
/// <param name="View">The current regular view.</param>
/// <param name="WasQuorate">True if this node was quorate when the view was installed.</param>
/// <param name="Quorum">The latest quorum state; null before the first.</param>
internal sealed record ViewObservation(View View, bool WasQuorate, QuorumState? Quorum)
{
    /// <summary>The highest era of the replicated tables; 0 if they are not in use.</summary>
    public ulong Era { get; init; }

    /// <summary>The highest voting configuration number that this node has persisted, committed or pending.</summary>
    public ulong VotingConfigurationNumber { get; init; }
}

/// <summary>Holds the latest view and quorum state for the witness client. Written on the ring thread, which it never blocks.</summary>
internal sealed class WitnessReportSource
{
    private QuorumState? _quorum;
    private ViewObservation? _latest;
    private ulong _era;
    private ulong _votingNumber;
    private long _promiseStampNanoseconds;
    private volatile NodeRank _rank;
    private volatile bool _keepsGrant;

    /// <summary>The node's rank, which the client reads at each step.</summary>
    public NodeRank Rank { get => _rank; set => _rank = value; }

    /// <inheritdoc cref="WitnessLease.KeepsGrant"/>
    public bool KeepsGrant
    {
        get => _keepsGrant;
        set
        {
            if (value == _keepsGrant) return;
            _keepsGrant = value;
            Changed?.Invoke();
        }
    }

    /// <summary>The latest observation; null before the first regular view.</summary>
    public ViewObservation? LatestObservation => Volatile.Read(ref _latest);

    /// <summary>The stamp of the node's latest request for a promise; the default value if there was none.</summary>
    public Instant PromiseStamp => new(Volatile.Read(ref _promiseStampNanoseconds));

    /// <summary>Called on the ring thread whenever a report becomes due. Must not throw or block.</summary>
    public Action? Changed { get; set; }

    /// <summary>Records the node's request for a promise. Called on the ring thread.</summary>
    public void RequestPromise(Instant stamp)
    {
        Volatile.Write(ref _promiseStampNanoseconds, stamp.Nanoseconds);
        Changed?.Invoke();
    }

    /// <summary>Records a newly installed view. Called on the ring thread.</summary>
    public void InstallView(View view)
    {
        if (view.IsTransitional) return;
        Volatile.Write(
            ref _latest,
            new ViewObservation(view, _quorum?.IsQuorate ?? false, _quorum) { Era = _era, VotingConfigurationNumber = _votingNumber });
        Changed?.Invoke();
    }

    /// <summary>Records that a replicated table has started an era, and keeps the highest. Called on the ring thread.</summary>
    public void OnEraStarted(ulong era)
    {
        if (era <= _era) return;
        _era = era;
        if (_latest is { } latest) Volatile.Write(ref _latest, latest with { Era = era });
    }

    /// <summary>Records that a quorum record has been persisted. Called on the ring thread, or before that thread starts.</summary>
    public void QuorumPersisted(QuorumRecord record)
    {
        var votingNumber = record.NewestVotingNumber;
        if (votingNumber <= _votingNumber) return;
        _votingNumber = votingNumber;
        if (_latest is not { } latest) return;
        Volatile.Write(ref _latest, latest with { VotingConfigurationNumber = votingNumber });
        Changed?.Invoke(); // a configuration change may be waiting for the witness
    }

    /// <summary>Records a new quorum state. Called on the ring thread.</summary>
    public void QuorumChanged(QuorumState state)
    {
        _quorum = state;
        if (_latest is { } latest) Volatile.Write(ref _latest, latest with { Quorum = state });
    }
}
