using System.Buffers;
using Membership.Corosync.Cluster;
using Membership.Corosync.Hosting;
using Membership.Corosync.Ipc;

namespace Membership.Corosync.Cpg;

/// <summary>Serves one connection of libcpg, which is a member of at most one group at a time.</summary>
internal sealed class CpgHandler : IIpcHandler
{
    private const int JoinResponse = 0, LeaveResponse = 1, SendResponse = 2, LocalNodeResponse = 7, FinalizeResponse = 12;
    private const int AllocateResponse = 14, FreeResponse = 15, FragmentResponse = 18;

    /// <summary>CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF.</summary>
    private const uint InitialRingFlag = 1;

    /// <summary>A multicast request begins with an unused error field and the guarantee. Like corosync, the bridge sends agreed.</summary>
    private const int UnusedSendBytes = 16;

    private readonly IpcConnection _connection;
    private readonly CpgService _service;
    private readonly ClusterMonitor _cluster;
    private readonly CpgCallbacks _callbacks;
    private readonly CpgQueries _queries;
    private readonly ZeroCopyBuffers _buffers;
    private CpgMembership? _membership;
    private ArrayBufferWriter<byte>? _fragments;
    private bool _hasLoggedDiscard;

    public CpgHandler(IpcConnection connection, CpgService service, ClusterMonitor cluster)
    {
        (_connection, _service, _cluster) = (connection, service, cluster);
        _callbacks = new CpgCallbacks(connection, cluster.View.Ring.Sequence);
        _queries = new CpgQueries(connection, cluster.Daemon);
        _buffers = new ZeroCopyBuffers(connection.UserId);
        connection.Backlog.ReleasedRing = cluster.View.Ring.Sequence;
        cluster.Sbd.OnClient(connection.ClientName);
        cluster.ViewChanged += OnViewChanged;
    }

    private enum CpgCall
    {
        Join, Leave, Send, GetMembers, LocalNode, IterateStart, IterateNext, IterateEnd, Finalize, AllocateBuffer, FreeBuffer, SendBuffer,
        SendFragment,
    }

    private CpgMembership? Joined => _membership is { Phase: CpgPhase.Joined } ? _membership : null;

    public void Handle(IpcReader request)
    {
        switch ((CpgCall)request.Id)
        {
            case CpgCall.Join:
                _connection.RespondLater(
                    JoinResponse, JoinAsync(CpgName.Read(ref request), pid: request.Field<uint>(), flags: request.Field<uint>()));
                break;
            case CpgCall.Leave:
                _connection.Respond(LeaveResponse, Joined is null ? CsError.NotExist : CsError.Ok);
                Joined?.Leave();
                break;
            case CpgCall.Send: SendWithoutResponse(request); break;
            case CpgCall.SendFragment: _connection.Respond(FragmentResponse, AddFragment(request)); break;
            case CpgCall.SendBuffer: _connection.Respond(SendResponse, Send(_buffers.ReadMessage(request.Field<ulong>()))); break;
            case CpgCall.AllocateBuffer:
                _buffers.Allocate(request);
                _connection.Respond(AllocateResponse);
                break;
            case CpgCall.FreeBuffer:
                _buffers.Free(request);
                _connection.Respond(FreeResponse);
                break;
            case CpgCall.GetMembers: _queries.GetMembers(request); break;
            case CpgCall.IterateStart: _queries.StartIteration(request); break;
            case CpgCall.IterateNext: _queries.GetNext(request.Field<ulong>()); break;
            case CpgCall.IterateEnd: _queries.EndIteration(request.Field<ulong>()); break;
            case CpgCall.LocalNode: _connection.Respond(new IpcMessage(LocalNodeResponse).Field(_cluster.Settings.Node)); break;
            case CpgCall.Finalize:
                _membership?.Drain();
                _connection.Respond(FinalizeResponse);
                break;
            default: _connection.Respond(0, CsError.InvalidParam); break;
        }
    }

    public void Dispose()
    {
        _cluster.ViewChanged -= OnViewChanged;
        _membership?.Drain();
        _buffers.Dispose();
    }

    private async Task<IpcMessage> JoinAsync(CpgName name, uint pid, uint flags)
    {
        // libcpg repeats a join that is answered with CS_ERR_BUSY.
        if (_service.Find(name, pid) is { } duplicate)
            return new IpcMessage(JoinResponse, duplicate.Phase < CpgPhase.Leaving ? CsError.Exist : CsError.Busy);
        if (_membership is { Phase: < CpgPhase.Draining and var phase })
            return new IpcMessage(JoinResponse, phase < CpgPhase.Leaving ? CsError.Exist : CsError.Busy);
        if ((flags & InitialRingFlag) != 0) _callbacks.ForgetRing();
        _membership = _service.Add(name, pid, _connection, _callbacks);
        return new IpcMessage(JoinResponse, await _membership.JoinAsync(_cluster.Daemon));
    }

    private void SendWithoutResponse(IpcReader request)
    {
        request.Bytes(UnusedSendBytes);
        var length = request.Field<uint>();
        var result = Send(request.Bytes(length));
        if (result == CsError.TooBig) _connection.Disconnect($"its message of {length} bytes exceeds ring.message_max");
        if (result != CsError.NotExist || _hasLoggedDiscard) return;
        _hasLoggedDiscard = true;
        BridgeLog.Write($"discarding the messages of {_connection.ClientName}, which has not joined a group");
    }

    // The fragments are sent as one message, so a membership change cannot interrupt it.
    private CsError AddFragment(IpcReader request)
    {
        request.Bytes(UnusedSendBytes);
        var (total, length, position) = (request.Field<uint>(), request.Field<uint>(), request.Field<CpgFragment>());
        if (CheckSend(total) is not CsError.Ok and var error) return error;
        if (position == CpgFragment.First) _fragments = new ArrayBufferWriter<byte>();
        if (_fragments is not { } message || message.WrittenCount + length > total) return CsError.InvalidParam;
        message.Write(request.Bytes(length));
        if (position != CpgFragment.Last) return CsError.Ok;
        _fragments = null;
        return Send(message.WrittenSpan);
    }

    private CsError Send(ReadOnlySpan<byte> payload)
    {
        var result = CheckSend((uint)payload.Length);
        if (result == CsError.Ok) Joined?.Send(payload);
        return result;
    }

    private CsError CheckSend(uint length) =>
        Joined is not { } membership ? CsError.NotExist : length > membership.MessageBytesMax ? CsError.TooBig : CsError.Ok;

    // A member receives the rings through its session, in order with the group's events.
    private void OnViewChanged(ReportedView previous)
    {
        _connection.Backlog.ReleasedRing = _cluster.View.Ring.Sequence;
        if (_membership is not { Phase: < CpgPhase.Draining }) _callbacks.SendRing(_cluster.View.Ring);
    }
}
