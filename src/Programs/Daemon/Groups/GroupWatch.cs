using System.Globalization;
using Grpc.Core;
using Membership.Cpg;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Requests;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>One client's watch of a group. Determines the start position and writes the group's events to the client.</summary>
/// <remarks>
/// Events are stored once for all clients in the <see cref="GroupEventLog"/>. A client that stops reading is disconnected and receives a
/// position at which it can resume.
/// </remarks>
internal sealed class GroupWatch : IStallMonitoredStream
{
    private readonly BatchSignal _signal = new();
    private readonly SlowClientDisconnectState _disconnect;
    private readonly GroupClientDependencies _services;
    private readonly Proto.WatchGroupRequest _request;
    private readonly GroupEventLogReader _reader;
    private readonly GroupResponseEncoder _encoder;
    private GroupSubscription? _subscription;
    private long _writingSince;

    /// <param name="services">The dependencies that all group clients share.</param>
    /// <param name="request">The group to watch and the position to start after.</param>
    public GroupWatch(GroupClientDependencies services, Proto.WatchGroupRequest request)
    {
        (_services, _request) = (services, request);
        _disconnect = new SlowClientDisconnectState(_signal);
        _reader = new GroupEventLogReader(services.Log, _signal);
        _encoder = new GroupResponseEncoder(services.Log, hashesOnly: !request.Payloads);
    }

    /// <summary>Completes when the daemon disconnects the client for reading too slowly.</summary>
    public Task Disconnected => _disconnect.Task;

    /// <summary>The reason why the daemon disconnected the client, or null if it has not.</summary>
    public string? DisconnectReason => _disconnect.Reason;

    /// <summary>The watch's cursor in the group log, used for backpressure.</summary>
    public IBackpressureReader Cursor => _reader;

    /// <inheritdoc/>
    public long UnreadBytes => _reader.UnreadBytes;

    /// <inheritdoc/>
    public void DisconnectIfStalled()
    {
        var writing = Volatile.Read(ref _writingSince);
        if (writing != 0 && _services.Time.GetElapsedTime(writing) >= GroupSession.StallTimeout)
            _disconnect.Disconnect(SlowClientLog.FormatStallReason("did not read from its stream", GroupSession.StallTimeout));
    }

    /// <summary>Registers the watch on the ring thread, which fixes its start position in the total order.</summary>
    /// <exception cref="RpcException">The requested position is unavailable, or the node has stopped.</exception>
    public async Task RegisterAsync()
    {
        var incarnationId = ViewProtoMapper.FormatIncarnationId(_services.IncarnationId);
        var startsNow = _request.AfterPosition == 0;
        var isOtherIncarnation = !startsNow && _request.Boot.Length > 0 && _request.Boot != incarnationId;
        // Quick and not cancellable, so that a registered watch is always unregistered.
        var start = await _services.Host.InvokeAsync(loop => Register(loop, isOtherIncarnation), CancellationToken.None)
            .WithStoppedAsRpcError();
        if (_subscription is null)
            throw GroupResumeMessages.CreateResumeError(_services.Log, _request, incarnationId, start.LastPosition, start.RecordedAfter);
        _encoder.WriteIncarnationId(_services.IncarnationId);
        if (!startsNow) return;
        var currentMembership =
            new Proto.GroupMembership { Group = _request.Group, Members = { start.Members.Select(GroupProtoConverter.ToProtoMember) } };
        if (start.View is { } view) currentMembership.View = new Proto.View { Id = view.Id.ToString(), Number = view.Number };
        _subscription.IsGroupNameSent = true;
        _encoder.Add(
            new Proto.GroupEvent { Position = (ulong)start.LastPosition, TNs = _services.MonotonicNowNs, Membership = currentMembership });
    }

    /// <summary>Unregisters the watch. Called on the ring thread.</summary>
    public void Unregister(RingLoop loop)
    {
        _services.Router.Unwatch(_subscription!);   // Not null, because the watch was registered.
        loop.Node.UnwatchGroup(_request.Group);
    }

    /// <summary>Writes events until the client is disconnected.</summary>
    /// <exception cref="RpcException">The daemon has left the cluster.</exception>
    public async Task WriteAllAsync(IServerStreamWriter<EncodedResponse> stream, CancellationToken cancellationToken)
    {
        var response = new EncodedResponse();
        for (var isFirst = true; ; isFirst = false)
        {
            var armed = _signal.WaitForNextRaise();
            var isLast = FillResponse();
            if (isFirst || !_encoder.IsEmpty)
            {
                _encoder.AppendPayloadHashes();
                response.Bytes = _encoder.Response;
                Volatile.Write(ref _writingSince, _services.Time.GetTimestamp());
                await stream.WriteAsync(response, cancellationToken);
                Volatile.Write(ref _writingSince, 0);
                _encoder.Clear();
            }
            else if (_services.Log.HasEnded) throw ApiErrors.DaemonStopped("the daemon has left the cluster and is shutting down");
            else await armed.WaitAsync(cancellationToken);
            if (isLast) return;
        }
    }

    // Registers the watch if its start position is available. Runs on the ring thread.
    private StartState Register(RingLoop loop, bool isOtherIncarnation)
    {
        var (hub, node, after) = (_services.Router, loop.Node, _request.AfterPosition);
        if (after == 0) _subscription = hub.Watch(_reader, _request.Group);
        else if (!isOtherIncarnation && after < (ulong)_services.Log.NextPosition)
            _subscription = hub.WatchAfterPosition(_reader, _request.Group, (long)after);
        if (_subscription is not null) node.WatchGroup(_request.Group);
        return new StartState(
            _services.Log.NextPosition - 1, hub.GetRecordingStartPosition(_request.Group), node.Groups.MembersOf(_request.Group),
            node.View);
    }

    // Fills the next response. Returns true if it is the watch's last response.
    private bool FillResponse()
    {
        if (DisconnectReason is null) AddEvents();
        if (DisconnectReason is not { } reason) return false;
        var (resume, missed) = GroupResumeMessages.GetResumePoint(_services.Log, _reader);
        var message = string.Create(CultureInfo.InvariantCulture, $"{reason} {missed} Restart the watch with after_position {resume}.");
        _encoder.Add(
            new Proto.GroupEvent { TNs = _services.MonotonicNowNs, Cut = new Proto.Cut { Resume = (ulong)resume, Reason = message } });
        return true;
    }

    private void AddEvents()
    {
        _reader.Refresh();
        while (!_encoder.IsFull)
        {
            var found = _reader.ReadNext(out var record, out var offset, out var subscription);
            if (found == LogReadResult.NoData) return;
            if (found == LogReadResult.Event && _encoder.TryAdd(_reader, record, offset, subscription)) continue;
            _disconnect.Disconnect(SlowClientLog.OverrunReason);
            return;
        }
    }

    private sealed record StartState(long LastPosition, long? RecordedAfter, IReadOnlyList<GroupMember> Members, View? View);
}
