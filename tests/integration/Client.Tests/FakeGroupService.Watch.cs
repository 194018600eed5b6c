using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.V1;

namespace Membership.Client.Tests;

/// <summary>Serves watches of a single group, whose events the test supplies.</summary>
internal sealed partial class FakeGroupService
{
    private const ulong FirstPosition = 2;

    private readonly List<GroupEvent> _events = [];
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private (RpcException? Failure, Cut? Cut) _lastWatchEnding;   // How the watches that were open at the last EndWatches call end.
    private int _endCount;

    /// <summary>The last log position that the service treats as overwritten.</summary>
    public ulong LastOverwrittenPosition { get; set; }

    /// <summary>If true, a resumed watch repeats an event that the client has already received.</summary>
    public bool SendsDuplicates { get; set; }

    public List<WatchGroupRequest> WatchRequests { get; } = [];

    public void Deliver(string text)
    {
        lock (_gate)
        {
            var message = new GroupMessage
            {
                Sender = new GroupMember { Node = 2, Pid = 5, Session = 6 },
                Payload = ByteString.CopyFromUtf8(text),
                Size = (uint)text.Length,
                Seq = (ulong)_events.Count,
                ViewNumber = 1,
            };
            _events.Add(new GroupEvent { Position = FirstPosition + (ulong)_events.Count, Message = message });
            SignalChange();
        }
    }

    /// <summary>Disconnects all watches as too slow and reports the position from which they can resume.</summary>
    public void DisconnectWatches(ulong resume) => EndWatches((null, new Cut { Resume = resume, Reason = "the client read too slowly" }));

    /// <summary>Fails all open watch calls with the given gRPC status.</summary>
    public void EndWatches(RpcException failure) => EndWatches((failure, null));

    public override async Task WatchGroup(
        WatchGroupRequest request, IServerStreamWriter<WatchGroupResponse> responseStream, ServerCallContext context)
    {
        int endCount;
        lock (_gate)
        {
            WatchRequests.Add(request);
            endCount = _endCount;
        }
        bool resumes = request.AfterPosition > 0;
        if (resumes && request.Boot.Length > 0 && request.Boot != incarnationId) throw CreatePositionGoneError(0);
        if (resumes && request.AfterPosition < LastOverwrittenPosition) throw CreatePositionGoneError(LastOverwrittenPosition);
        int next = resumes ? (int)(request.AfterPosition + 1 - FirstPosition) : _events.Count;
        if (SendsDuplicates && next > 0) next--;
        var first = new WatchGroupResponse { Boot = incarnationId };
        if (!resumes)
            first.Events.Add(new GroupEvent
            {
                Position = FirstPosition - 1 + (ulong)_events.Count,
                Membership = new GroupMembership { Group = request.Group },
            });
        await responseStream.WriteAsync(first);
        for (bool isFirst = true; ;)
        {
            Task changed;
            (RpcException? Failure, Cut? Cut) end;
            var response = new WatchGroupResponse();
            lock (_gate)
            {
                (changed, end) = (_changed.Task, endCount == _endCount ? default : _lastWatchEnding);
                foreach (var stored in _events[next..])
                {
                    var copy = stored.Clone();
                    copy.Message.RingId = isFirst ? $"1.1.{incarnationId[..8]}" : "";
                    isFirst = false;
                    if (!request.Payloads)
                    {
                        copy.Message.Payload = ByteString.Empty;
                        response.Sha256.Add(
                            ByteString.CopyFrom(System.Security.Cryptography.SHA256.HashData(stored.Message.Payload.Span).AsSpan(0, 8)));
                    }
                    response.Events.Add(copy);
                }
                next = _events.Count;
            }
            if (end.Cut is not null) response.Events.Add(new GroupEvent { Cut = end.Cut });
            if (response.Events.Count > 0) await responseStream.WriteAsync(response);
            if (end.Failure is { } failure) throw failure;
            if (end.Cut is not null) return;
            await changed.WaitAsync(context.CancellationToken);
        }
    }

    private static RpcException CreatePositionGoneError(ulong oldest) =>
        RichError.Of(StatusCode.OutOfRange, "POSITION_GONE", "events are no longer available", ("oldest_position", $"{oldest}"))
            .ToException();

    private void EndWatches((RpcException? Failure, Cut? Cut) end)
    {
        lock (_gate)
        {
            _lastWatchEnding = end;
            _endCount++;
            SignalChange();
        }
    }

    private void SignalChange()
    {
        var changed = _changed;
        _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        changed.SetResult();
    }
}
