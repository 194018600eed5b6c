using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node.Checkpoints;

/// <summary>One node's part in keeping the checkpoints. docs/internals/protocol/checkpoints.md has the rules C1 to C8.</summary>
/// <remarks>It reads the other layers, and none of them waits for it. It sends and stores nothing until a client asks.</remarks>
public sealed class CheckpointNode
{
    /// <summary>How long a request may wait, and how long a disk may take before it counts as late.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(3);

    private readonly ViewMember _self;
    private readonly CheckpointCopy _copy;
    private readonly ResourceReplica _resources;
    private readonly LayerEffectRouter _router;
    private readonly PendingCheckpointRequests _requests = new();
    private View? _regularView;
    private CheckpointView? _view;
    private QuorumState? _settledQuorum;
    private LogPosition _settledResources;
    private bool _hasNews;

    internal CheckpointNode(NodeStartOptions start, ResourceReplica resources, LayerEffectRouter router)
    {
        _self = new ViewMember(start.Totem.Self, start.Incarnation.ShortId);
        (_copy, _resources, _router) = (new CheckpointCopy(start.Checkpoints, start.AreCheckpointsDamaged), resources, router);
    }

    /// <summary>True while a node that leaves could still be needed to move the table to the cluster's voters (C5).</summary>
    public bool AreVotersChanging => IsQuorumCurrent && FindClusterWait() is null && _view?.AreVotersChanging(Quorum) == true;

    internal Instant NextDeadline => _requests.NextDeadline;

    internal long MalformedCount { get; private set; }

    private QuorumState Quorum => _router.ReportedQuorum;

    private bool IsQuorumCurrent => _regularView is not null && !Quorum.IsSynchronizing && Quorum.View?.Id == _regularView.Id;

    private bool IsUsed => _copy.Table is { Header.IsUsed: true } || _copy.IsDamaged;

    private bool IsNeededAfterRemoval => Quorum.Members.All(member => member.Node != _self.Node) && _copy.Table is { } table
        && (AreVotersChanging || table.Header.Voters.Any(voters => voters.Votes.Any(voter => voter.Node == _self.Node)));

    /// <summary>Returns null if no checkpoint is known to have been written, unless this disk holds up the first one.</summary>
    public CheckpointStatus? GetStatus(Instant now) => IsUsed || _view is { Evidence.IsUnused: false } || IsDiskLate(now)
        ? new CheckpointStatus(
            _copy.Table?.Entries.Count ?? 0, _copy.Table?.Bytes ?? 0, FindClusterWait() ?? _view?.FindWait(now, Quorum),
            IsDiskLate(now), _copy.WriteCount)
        { IsNeededAfterRemoval = IsNeededAfterRemoval }
        : null;

    internal void Request(Instant now, CheckpointRequest request, Action<CheckpointResult> done)
    {
        _hasNews = true;
        _requests.Add(now, request, done);
    }

    internal void OnPersisted()
    {
        _hasNews = true;
        _copy.EndWrite();
    }

    internal void OnDeparting() => _copy.IsDeparting = true;

    internal void OnView(View view)
    {
        (_regularView, _view, _hasNews) = (view.IsTransitional ? null : view, null, true);
        _requests.OnViewEnded();
    }

    internal void OnMessage(NodeId sender, ReadOnlySpan<byte> payload)
    {
        var message = CheckpointMessage.Decode(payload, out var ring);
        if (message is null) MalformedCount++;
        if (message is null || ring != _regularView?.Id.Ring || Quorum.ProtocolVersion < ProtocolFeatures.Checkpoints) return;
        _hasNews = true;
        _view ??= new CheckpointView(_self, _regularView, _copy, _router);
        if (message is not CheckpointMessage.Request request) _view.OnMessage(sender, message);
        else if (sender == _self.Node)
        {
            var (result, step) = _view.Apply(request.Body);
            _requests.OnApplied(request.Number, result, step);
        }
        else if (request.Body.Action is CheckpointAction.Put or CheckpointAction.Delete) _view.Apply(request.Body);
    }

    /// <summary>Sends, stores and answers whatever is due. Returns false if nothing has happened since the last call.</summary>
    internal bool Settle(Instant now)
    {
        if (!IsUsed && _view is null && _requests.Count == 0) return false;
        if (!_hasNews && ReferenceEquals(_settledQuorum, Quorum) && _settledResources == _resources.Replication.Position
            && now < NextDeadline)
            return false;
        (_hasNews, _settledQuorum, _settledResources) = (false, Quorum, _resources.Replication.Position);
        if (FindClusterWait() is { } wait) _requests.FailUntil(Instant.Never, wait);
        else if (_regularView is { } view && IsQuorumCurrent) Advance(now, view);
        if (now >= NextDeadline)
            _requests.FailUntil(now, _view?.FindLateDisks(Quorum) ?? new CheckpointWait(CheckpointWaitReason.ViewChange, []));
        if (_copy.BeginWrite(now) is { } stored) _router.PersistCheckpoints(stored);
        return true;
    }

    private void Advance(Instant now, View view)
    {
        // The resource table must first have noted that the members are no longer off.
        var resources = _resources.Replication;
        if (!resources.IsPrimary && resources.Position != default) return;
        _view ??= new CheckpointView(_self, view, _copy, _router);
        if (resources.IsPrimary) _view.Evidence.Off.UnionWith(((IReplicatedTable)_resources.Failover).ConfirmedDown);
        _view.Advance(now, Quorum);
        _requests.Answer(_view, Quorum);
        if (_requests.Count > 0) _requests.Send(_view, Quorum, _view.FindWait(now, Quorum));
    }

    private bool IsDiskLate(Instant now) => _copy.WritingSince is { } since && now - since >= Patience;

    private CheckpointWait? FindClusterWait() => Quorum switch
    {
        { IsQuorate: false } => new CheckpointWait(CheckpointWaitReason.Quorum, []),
        { ProtocolVersion: < ProtocolFeatures.Checkpoints } =>
            new CheckpointWait(CheckpointWaitReason.Upgrade, [.. Quorum.NodesBlockingUpgrade]),
        _ => null,
    };
}
