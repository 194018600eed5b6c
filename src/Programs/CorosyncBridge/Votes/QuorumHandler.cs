using Membership.Corosync.Cluster;
using Membership.Corosync.Ipc;

namespace Membership.Corosync.Votes;

/// <summary>Serves one connection of libquorum.</summary>
internal sealed class QuorumHandler : IIpcHandler
{
    private const int QuorateResponse = 0, TrackStartResponse = 1, TrackStopResponse = 2, TypeResponse = 4, ModelResponse = 5;
    private const int Model0Event = 3, QuorumEvent = 6, NodeListEvent = 7;

    /// <summary>QUORUM_SET: the cluster has a quorum provider.</summary>
    private const int QuorumType = 1;

    private readonly IpcConnection _connection;
    private readonly ClusterMonitor _cluster;
    private readonly ViewTracking _tracking;
    private uint _model;

    public QuorumHandler(IpcConnection connection, ClusterMonitor cluster) =>
        (_connection, _cluster, _tracking) = (connection, cluster, new ViewTracking(cluster, OnViewChanged));

    private enum QuorumCall { GetQuorate, TrackStart, TrackStop, GetType, SetModel }

    public void Handle(IpcReader request)
    {
        switch ((QuorumCall)request.Id)
        {
            case QuorumCall.GetQuorate: _connection.RespondLater(QuorateResponse, GetQuorateAsync()); break;
            case QuorumCall.TrackStart: _connection.Respond(TrackStartResponse, StartTracking(request.Field<uint>())); break;
            case QuorumCall.TrackStop:
                _tracking.Stop();
                _connection.Respond(TrackStopResponse);   // Succeeds even without tracking. corosync-quorumtool relies on that.
                break;
            case QuorumCall.GetType: _connection.Respond(new IpcMessage(TypeResponse).Field(QuorumType)); break;
            case QuorumCall.SetModel:
                _model = request.Field<uint>();
                _connection.Respond(new IpcMessage(ModelResponse, _model <= 1 ? CsError.Ok : CsError.InvalidParam).Field(QuorumType));
                break;
            default: _connection.Respond(0, CsError.InvalidParam); break;
        }
    }

    public void Dispose() => _tracking.Stop();

    private async Task<IpcMessage> GetQuorateAsync()
    {
        await _cluster.RefreshAsync();   // Never confirm quorum on behalf of a frozen daemon.
        return new IpcMessage(QuorateResponse).Field(_cluster.View.Quorum.Quorate ? 1 : 0);
    }

    private CsError StartTracking(uint flags)
    {
        if (ViewTracking.WantsCurrentState(flags))
        {
            SendNodeList(_cluster.View with { Joined = [], Left = [] });
            SendQuorum();
        }

        return _tracking.Start(flags);
    }

    private void OnViewChanged(ReportedView previous)
    {
        if (_cluster.View.HasOtherRingThan(previous)) SendNodeList(_cluster.View);
        if (_cluster.View.DiffersFrom(previous)) SendQuorum();
    }

    private void SendNodeList(ReportedView view)
    {
        if (_model == 0) return;
        _connection.SendEvent(view.Ring.AppendTo(new IpcMessage(NodeListEvent)).Field(view.Joined.Count).Field(view.Left.Count)
            .Nodes(view.Ring.Members).Nodes(view.Joined).Nodes(view.Left));
    }

    private void SendQuorum()
    {
        var (ring, quorate) = (_cluster.View.Ring, _cluster.View.Quorum.Quorate ? 1 : 0);
        var message = _model == 0
            ? new IpcMessage(Model0Event).Field(quorate).Field(ring.Sequence).Field(ring.Members.Count)
            : ring.AppendTo(new IpcMessage(QuorumEvent).Field(quorate));
        _connection.SendEvent(message.Nodes(ring.Members));
    }
}
