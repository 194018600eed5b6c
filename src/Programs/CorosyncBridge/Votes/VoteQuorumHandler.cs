using Membership.Corosync.Cluster;
using Membership.Corosync.Hosting;
using Membership.Corosync.Ipc;
using Membership.V1;

namespace Membership.Corosync.Votes;

/// <summary>Serves one connection of libvotequorum. The witness appears as a quorum device.</summary>
internal sealed class VoteQuorumHandler : IIpcHandler
{
    private const int StatusResponse = 0, InfoResponse = 1, QuorumEvent = 3, ExpectedVotesEvent = 4, NodeListEvent = 5;
    private const uint MemberState = 1, DeadState = 2, DeviceNodeId = 0;
    private const int DeviceNameBytes = 255;

    private readonly IpcConnection _connection;
    private readonly ClusterMonitor _cluster;
    private readonly ViewTracking _tracking;
    private ulong _context;

    public VoteQuorumHandler(IpcConnection connection, ClusterMonitor cluster) =>
        (_connection, _cluster, _tracking) = (connection, cluster, new ViewTracking(cluster, OnViewChanged));

    private enum VoteQuorumCall
    {
        GetInfo, SetExpected, SetVotes, TrackStart, TrackStop, DeviceRegister, DeviceUnregister, DeviceUpdate, DevicePoll, DeviceMasterWins,
    }

    public void Handle(IpcReader request)
    {
        switch ((VoteQuorumCall)request.Id)
        {
            case VoteQuorumCall.GetInfo: _connection.RespondLater(InfoResponse, GetInfoAsync(request.Field<uint>())); break;
            case VoteQuorumCall.SetExpected:
                var expected = new SetExpectedVotesRequest { Votes = request.Field<uint>() };
                _connection.RespondLater(StatusResponse, ConfirmAsync(_cluster.Daemon.Admin.SetExpectedVotesAsync(expected).ResponseAsync));
                break;
            case VoteQuorumCall.SetVotes:
                var votes = new SetVotesRequest { Votes = request.Field<uint>(), Node = request.Packed<uint>() };
                _connection.RespondLater(StatusResponse, ConfirmAsync(_cluster.Daemon.Admin.SetVotesAsync(votes).ResponseAsync));
                break;
            case VoteQuorumCall.TrackStart:
                _connection.Respond(StatusResponse, StartTracking(context: request.Field<ulong>(), flags: request.Field<uint>()));
                break;
            case VoteQuorumCall.TrackStop: _connection.Respond(StatusResponse, _tracking.Stop()); break;
            case VoteQuorumCall.DeviceRegister:
                BridgeLog.Write($"{_connection.ClientName} cannot register a quorum device. Configure quorum.witness instead.");
                _connection.Respond(StatusResponse, CsError.Access);
                break;
            case >= VoteQuorumCall.DeviceUnregister and <= VoteQuorumCall.DeviceMasterWins:
                _connection.Respond(StatusResponse, _cluster.Settings.Quorum.Witness ? CsError.Access : CsError.NotExist);
                break;
            default: _connection.Respond(0, CsError.InvalidParam); break;
        }
    }

    public void Dispose() => _tracking.Stop();

    private async Task<IpcMessage> GetInfoAsync(uint node)
    {
        await _cluster.RefreshAsync();   // sbd uses this call to detect a frozen cluster layer.
        if (node == 0) node = _cluster.Settings.Node;
        if (!_cluster.View.Known.Contains(node)) return new IpcMessage(InfoResponse, CsError.NotExist);
        var quorum = _cluster.View.Quorum;
        var votes = quorum.Members.FirstOrDefault(member => member.Node == node)?.Votes ?? 0;
        return new IpcMessage(InfoResponse).Packed(node).Packed(GetState(node)).Packed((uint)votes)
            .Packed((uint)quorum.VotesExpected).Packed((uint)quorum.VotesExpected)   // this node's value, and the highest of all
            .Packed((uint)quorum.Votes).Packed((uint)quorum.VotesNeeded).Packed(GetFlags(quorum, _cluster.Settings.Quorum))
            .Packed((uint)(quorum.Witness?.Votes ?? 0)).Text(quorum.Witness is null ? "" : "Qdevice", DeviceNameBytes);
    }

    // The VOTEQUORUM_INFO flags, from the lowest bit upward.
    private static int GetFlags(Quorum quorum, ConfiguredQuorum options)
    {
        bool[] flags =
        [
            options.TwoNode, quorum.Quorate, options.WaitForAll, options.LastManStanding, options.TieBreaker, options.AllowDownscale,
            options.Witness, quorum.Witness is { Connected: true }, quorum.Witness is { Granted: true },
        ];
        return flags.Select(static (isSet, bit) => isSet ? 1 << bit : 0).Sum();
    }

    private async Task<IpcMessage> ConfirmAsync(Task change)
    {
        await change;
        await _cluster.AcceptQuorumAsync();
        return new IpcMessage(StatusResponse);
    }

    private CsError StartTracking(ulong context, uint flags)
    {
        if (ViewTracking.WantsCurrentState(flags))
        {
            SendNodeList(context);
            SendQuorum(context);
        }

        var result = _tracking.Start(flags);
        if (result == CsError.Ok) _context = context;
        return result;
    }

    private void OnViewChanged(ReportedView previous)
    {
        var view = _cluster.View;
        if (view.HasOtherRingThan(previous)) SendNodeList(_context);
        if (view.Quorum.VotesExpected != previous.Quorum.VotesExpected)
            _connection.SendEvent(new IpcMessage(ExpectedVotesEvent).Field(_context).Field((uint)view.Quorum.VotesExpected));
        if (view.DiffersFrom(previous)) SendQuorum(_context);
    }

    private void SendNodeList(ulong context)
    {
        var ring = _cluster.View.Ring;
        _connection.SendEvent(ring.AppendTo(new IpcMessage(NodeListEvent).Field(context)).Align().Nodes(ring.Members));
    }

    private void SendQuorum(ulong context)
    {
        var view = _cluster.View;
        var nodes = view.Known.Select(node => (Node: node, State: GetState(node))).ToList();
        if (view.Quorum.Witness is { } witness) nodes.Add((DeviceNodeId, witness.Connected ? MemberState : DeadState));
        var message = new IpcMessage(QuorumEvent).Field(view.Quorum.Quorate ? 1 : 0).Field(context).Field(nodes.Count);
        foreach (var (node, state) in nodes) message.Field(node).Packed(state);
        _connection.SendEvent(message);
    }

    private uint GetState(uint node) => _cluster.View.Ring.Members.Contains(node) ? MemberState : DeadState;
}
