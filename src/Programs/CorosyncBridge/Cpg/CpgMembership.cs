using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Membership.Corosync.Cluster;
using Membership.Corosync.Hosting;
using Membership.Corosync.Ipc;
using Membership.V1;

namespace Membership.Corosync.Cpg;

/// <summary>The life of a membership, in this order.</summary>
internal enum CpgPhase
{
    Joining,
    Joined,
    Leaving,

    /// <summary>The client has left or exited. Its last messages may still be on their way to the daemon.</summary>
    Draining,
    Ended,
}

/// <summary>One process in one group, from <c>cpg_join</c> until the end of its session in the daemon.</summary>
internal sealed class CpgMembership(CpgName name, uint pid, IpcConnection connection, CpgCallbacks callbacks, EventLoop loop) : IDisposable
{
    private const uint GroupHandle = 1;

    /// <summary>Messages from one iteration of the event loop share a request, up to about this size.</summary>
    private const int BatchBytesMax = 32 * 1024;

    private readonly FramedSocket _socket = new();
    private readonly GroupRequest _batch = new() { Send = new SendToGroup { Handle = GroupHandle, WithoutReceipts = true } };
    private readonly TaskCompletionSource<CsError> _joined = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private AsyncDuplexStreamingCall<GroupRequest, GroupResponse>? _call;
    private SessionOpened _session = new();
    private int _batchBytes;

    public CpgName Name => name;

    public uint Pid => pid;

    public CpgPhase Phase { get; private set; }

    public ulong MessageBytesMax => _session.MessageBytesMax;

    /// <summary>The bytes that wait for the daemon or for the release of a view. Flow control bounds them.</summary>
    public long WaitingBytes =>
        _socket.UnsentBytes + (connection.IsClosed || connection.Backlog.WaitsForClient ? 0 : connection.Backlog.Bytes);

    /// <summary>Opens the session, and completes when the join has been ordered or refused.</summary>
    public async Task<CsError> JoinAsync(DaemonServices daemon)
    {
        _socket.Enqueue(new GroupRequest { Join = new JoinGroup { Handle = GroupHandle, Group = name.Group, Views = true } });
        try
        {
            _call = daemon.Groups.Session();
            var open = new OpenSession { Name = "membership-corosync", Pid = pid, Lane = true, Runs = true, WindowBytes = uint.MaxValue };
            await _call.RequestStream.WriteAsync(new GroupRequest { Open = open });
            if (!await _call.ResponseStream.MoveNext(CancellationToken.None)) throw new IOException("the daemon ended the session");
            _session = _call.ResponseStream.Current.Events[0].Opened;
            if (_session.Lane.IsEmpty) throw new IOException("the daemon offers no fast-path socket");
            _socket.Connect($"{daemon.SocketPath}.lane", _session.Lane.Span);
            loop.Watch(_socket.Descriptor, () => (short)(EventLoop.Readable | (_socket.WantsToWrite ? EventLoop.Writable : 0)), OnReady);
        }
        catch (Exception failure) when (failure is RpcException or IOException or SocketException)
        {
            RefuseJoin((failure as RpcException)?.Status.Detail ?? failure.Message);
            Dispose();
        }

        return await _joined.Task;
    }

    public void Send(ReadOnlySpan<byte> payload)
    {
        _batch.Send.Payloads.Add(ByteString.CopyFrom(payload));
        _batchBytes += payload.Length;
        if (_batchBytes >= BatchBytesMax) EndBatch();
    }

    public void Leave()
    {
        Phase = CpgPhase.Leaving;
        EndBatch();
        _socket.Enqueue(new GroupRequest { Leave = new LeaveGroup { Handle = GroupHandle } });
    }

    /// <summary>Ends the session after the queued messages. Without a leave, the other members see the reason PROCDOWN.</summary>
    public void Drain()
    {
        if (Phase >= CpgPhase.Draining) return;
        Phase = CpgPhase.Draining;
        EndBatch();
        _socket.Enqueue(new GroupRequest());
    }

    public void Flush()
    {
        if (Phase == CpgPhase.Ended) return;
        EndBatch();
        if (!_socket.TryFlush()) OnSessionEnded();
    }

    public void Dispose()
    {
        Phase = CpgPhase.Ended;
        _joined.TrySetResult(CsError.Library);
        loop.Unwatch(_socket.Descriptor);
        _socket.Dispose();
        _call?.Dispose();
    }

    private void EndBatch()
    {
        if (_batch.Send.Payloads.Count == 0) return;
        _socket.Enqueue(_batch);
        _batch.Send.Payloads.Clear();
        _batchBytes = 0;
    }

    private void OnReady(short events)
    {
        if (events != EventLoop.Writable && !_socket.TryReceive(OnResponse)) OnSessionEnded();
    }

    private void OnSessionEnded()
    {
        if (Phase < CpgPhase.Draining) connection.Disconnect("membershipd ended the group session");
        Dispose();
    }

    private void OnResponse(ReadOnlySpan<byte> response)
    {
        foreach (var next in GroupResponse.Parser.ParseFrom(response).Events)
        {
            if (Phase >= CpgPhase.Draining) return;
            switch (next)
            {
                case { Message: { } message }: callbacks.SendMessages(name, message); break;
                case { Membership: { } change }: OnMembersChanged(change); break;
                case { View.View: { } view }: callbacks.SendRing(CorosyncRing.From(view)); break;
                case { Refused: { } refusal } when Phase == CpgPhase.Joining: RefuseJoin(refusal.Message); break;
                case { Refused: { } refusal }: connection.Disconnect(refusal.Message); break;
                case { Receipts.Receipts: [var failed, ..] }: connection.Disconnect($"one of its messages failed ({failed.Failure})"); break;
                case { Cut: not null }: connection.Disconnect("the bridge could not keep up with the group's messages"); break;
            }
        }
    }

    private void OnMembersChanged(GroupMembership change)
    {
        callbacks.SendMembers(name, change);
        if (_joined.TrySetResult(CsError.Ok)) Phase = CpgPhase.Joined;
        if (change.Left.Contains(_session.Self)) Drain();
    }

    private void RefuseJoin(string cause)
    {
        BridgeLog.Write($"{connection.ClientName} cannot join {name.Group}: {cause}");
        _joined.TrySetResult(CsError.NoResources);
        Drain();
    }
}
