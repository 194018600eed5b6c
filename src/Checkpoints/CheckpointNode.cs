using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Checkpoints;

/// <summary>One node's part in keeping the checkpoints. docs/internals/protocol/checkpoints.md has the rules C1 to C10.</summary>
/// <remarks>It reads the other layers, and none of them waits for it. It sends and stores nothing until a client asks.</remarks>
public sealed class CheckpointNode
{
    /// <summary>How long a request may wait, and how long a disk may take before it counts as late.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(3);

    /// <summary>How long the status reports a wait for the first table after an application has asked.</summary>
    private static readonly TimeSpan InterestPeriod = TimeSpan.FromMinutes(1);

    private readonly ViewMember _self;
    private readonly CheckpointCopy _copy;
    private readonly ICheckpointFacts _facts;
    private readonly ICheckpointEffects _effects;
    private readonly PendingCheckpointRequests _requests;
    private View? _regularView;
    private CheckpointView? _view;
    private QuorumState? _settledQuorum;
    private LogPosition _settledResources;
    private Instant _wantedUntil;
    private bool _hasNews;

    /// <param name="stored">The table that an earlier incarnation last persisted, or null.</param>
    /// <param name="isDamaged">An earlier incarnation persisted a table that cannot be read.</param>
    public CheckpointNode(ViewMember self, StoredCheckpoints? stored, bool isDamaged, ICheckpointFacts facts, ICheckpointEffects effects)
    {
        (_self, _copy, _facts, _effects) = (self, new CheckpointCopy(stored, isDamaged), facts, effects);
        _requests = new PendingCheckpointRequests(facts);
    }

    /// <summary>True while a node that leaves could still be needed to move the table to the cluster's voters (C5).</summary>
    public bool AreVotersChanging => IsQuorumCurrent && FindClusterWait() is null && _view?.AreVotersChanging(Quorum) == true;

    /// <summary>The entries of this node's copy, which may be stale or not durable. For diagnosis only.</summary>
    public IReadOnlyList<CheckpointEntry> LocalEntries => _copy.Table?.Entries ?? [];

    public Instant NextDeadline => _view?.NextDeadline is { } own && own < _requests.NextDeadline ? own : _requests.NextDeadline;

    public long MalformedCount { get; private set; }

    private QuorumState Quorum => _facts.Quorum;

    private bool IsQuorumCurrent => _regularView is not null && !Quorum.IsSynchronizing && Quorum.View?.Id == _regularView.Id;

    private bool IsUsed => _copy.Table is { Header.IsUsed: true } || _copy.IsDamaged;

    private bool IsNeededAfterRemoval => Quorum.Members.All(member => member.Node != _self.Node) && _copy.Table is { } table
        && (AreVotersChanging || table.Header.Voters.Any(voters => voters.Votes.Any(voter => voter.Node == _self.Node)));

    /// <summary>Returns null if no checkpoint is known to have been written, unless the first one is held up.</summary>
    public CheckpointStatus? GetStatus(Instant now) => IsUsed || _view is { Evidence.IsUnused: false } || IsFirstUseHeldUp(now)
        ? new CheckpointStatus(
            _copy.Table?.Entries.Count ?? 0, _copy.Table?.Bytes ?? 0, FindClusterWait() ?? _view?.FindWait(now, Quorum),
            IsDiskLate(now), _copy.WriteCount)
        { IsNeededAfterRemoval = IsNeededAfterRemoval }
        : null;

    /// <summary>Submits a client's request. <paramref name="done"/> is called once, within <see cref="Patience"/>.</summary>
    public void Request(Instant now, CheckpointRequest request, Action<CheckpointResult> done)
    {
        _hasNews = true;
        if (request.Action is CheckpointAction.Get or CheckpointAction.Put) _wantedUntil = now + InterestPeriod;
        _requests.Add(now, request, done);
    }

    /// <summary>Reports that the table from <see cref="ICheckpointEffects.Persist"/> is durable.</summary>
    public void OnPersisted()
    {
        _hasNews = true;
        _copy.EndWrite();
    }

    public void OnDeparting() => _copy.IsDeparting = true;

    public void OnView(View view)
    {
        (_regularView, _view, _hasNews) = (view.IsTransitional ? null : view, null, true);
        _requests.OnViewEnded();
    }

    public void OnMessage(NodeId sender, ReadOnlySpan<byte> payload)
    {
        var message = CheckpointMessage.Decode(payload, out var ring);
        if (message is null) MalformedCount++;
        if (message is null || ring != _regularView?.Id.Ring) return;
        _hasNews = true;
        _view ??= new CheckpointView(_self, _regularView, _copy, _effects);
        if (message is CheckpointMessage.Request request && sender == _self.Node)
        {
            var before = _copy.Table;
            var (result, step) = _view.Apply(request.Body);
            _requests.OnApplied(request, result, step, hasChangedTable: _copy.Table != before);
        }
        else _view.OnMessage(sender, message);
    }

    /// <summary>Handles what a member has passed to <see cref="ICheckpointEffects.SendTo"/>.</summary>
    public void OnDatagram(NodeId sender, ReadOnlySpan<byte> payload)
    {
        if (CheckpointMessage.Decode(payload, out var ring) is not CheckpointMessage.Stored stored) MalformedCount++;
        else if (ring == _regularView?.Id.Ring && _view is not null && Array.IndexOf(_view.Evidence.Members, sender) >= 0)
        {
            _hasNews = true;
            _view.OnMessage(sender, stored);
        }
    }

    /// <summary>Sends, stores and answers whatever is due. Returns false if nothing has happened since the last call.</summary>
    public bool Settle(Instant now)
    {
        if (!IsUsed && _view is null && _requests.Count == 0) return false;
        if (!_hasNews && ReferenceEquals(_settledQuorum, Quorum) && _settledResources == _facts.ResourcePosition
            && now < NextDeadline)
            return false;
        (_hasNews, _settledQuorum, _settledResources) = (false, Quorum, _facts.ResourcePosition);
        if (FindClusterWait() is { } wait) _requests.FailUntil(Instant.Never, wait);
        else if (_regularView is { } view && IsQuorumCurrent) Advance(now, view);
        if (now >= _view?.NextDeadline) _view.Suspend();
        if (now >= NextDeadline)
            _requests.FailUntil(now, _view?.FindLateDisks(Quorum) ?? new CheckpointWait(CheckpointWaitReason.ViewChange, []));
        if (_copy.BeginWrite(now) is { } stored) _effects.Persist(stored);
        return true;
    }

    private void Advance(Instant now, View view)
    {
        // The resource table must first have noted that the members are no longer off.
        var confirmedDown = _facts.ConfirmedDown;
        if (confirmedDown is null && _facts.ResourcePosition != default) return;
        _view ??= new CheckpointView(_self, view, _copy, _effects);
        if (confirmedDown is not null) _view.Evidence.Off.UnionWith(confirmedDown);
        _view.Advance(now, Quorum);
        _requests.Answer(_view, Quorum);
        if (_requests.Count > 0) _requests.Send(_view, Quorum, _view.FindWait(now, Quorum));
    }

    private bool IsFirstUseHeldUp(Instant now) => IsDiskLate(now)
        || (now < _wantedUntil && _view?.FindWait(now, Quorum) is { Reason: CheckpointWaitReason.FirstTable });

    private bool IsDiskLate(Instant now) => _copy.WritingSince is { } since && now - since >= Patience;

    private CheckpointWait? FindClusterWait() => Quorum.IsQuorate ? null : new CheckpointWait(CheckpointWaitReason.Quorum, []);
}
