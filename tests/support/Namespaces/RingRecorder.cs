using Grpc.Core;
using Membership.V1;

namespace Membership.Namespaces;

/// <summary>An event from a daemon's ordered stream, together with the fields that the stream omits when they have not changed.</summary>
/// <param name="Event">The event as it was received.</param>
/// <param name="RingId">The ring that ordered the message. Empty for a view.</param>
/// <param name="IncarnationId">The incarnation id of the message's sender. Empty for a view.</param>
/// <param name="ViewId">For a view, its own id. For a message, the id of the view in which it was delivered.</param>
public sealed record RecordedEvent(RingEvent Event, string RingId, string IncarnationId, string ViewId);

/// <summary>Records all views and messages that one daemon incarnation delivers, beginning with its current view.</summary>
public sealed class RingRecorder : IAsyncDisposable
{
    private readonly List<RecordedEvent> _events = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _reading;
    private bool _isDisposed;

    internal RingRecorder(ClusterNode node, bool viewsOnly)
    {
        Node = node.Id;
        _reading = Task.Run(() => ReadAsync(node.Api, viewsOnly));
    }

    /// <summary>The id of the recorded node.</summary>
    public int Node { get; }

    /// <summary>The reason why the stream ended, or null while it is open.</summary>
    public string? EndReason { get; private set; }

    /// <summary>All events recorded so far.</summary>
    public IReadOnlyList<RecordedEvent> Events
    {
        get
        {
            lock (_events) return [.. _events];
        }
    }

    /// <summary>All views so far, transitional ones included.</summary>
    public IReadOnlyList<View> Views =>
        [.. Events.Where(item => item.Event.EventCase == RingEvent.EventOneofCase.View).Select(item => item.Event.View)];

    /// <summary>The regular (non-transitional) views recorded so far.</summary>
    public IReadOnlyList<View> RegularViews => [.. Views.Where(view => !view.Transitional)];

    /// <summary>All messages recorded so far.</summary>
    public IReadOnlyList<RecordedEvent> Messages => [.. Events.Where(item => item.Event.EventCase == RingEvent.EventOneofCase.Message)];

    /// <summary>The number of messages recorded so far. Cheaper than counting <see cref="Messages"/>.</summary>
    public int MessageCount { get; private set; }

    /// <summary>Stops recording. The recorded events remain readable, and repeated calls have no effect.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_isDisposed) return;
        _isDisposed = true;
        await _stop.CancelAsync();
        await _reading;
        _stop.Dispose();
    }

    private async Task ReadAsync(NodeApiClient api, bool viewsOnly)
    {
        string ring = "", incarnation = "", view = "";
        var incarnations = new Dictionary<uint, string>();
        try
        {
            using var call = api.MembershipRpc.Subscribe(
                new SubscribeRequest { HeadersOnly = true, ViewsOnly = viewsOnly }, cancellationToken: _stop.Token);
            while (await call.ResponseStream.MoveNext(_stop.Token))
            {
                lock (_events)
                {
                    foreach (var item in call.ResponseStream.Current.Events)
                    {
                        switch (item.EventCase)
                        {
                            case RingEvent.EventOneofCase.View:
                                view = item.View.Id;
                                _events.Add(new RecordedEvent(item, "", "", view));
                                break;
                            case RingEvent.EventOneofCase.Message:
                                if (item.Message.RingId.Length > 0 && item.Message.RingId != ring)
                                {
                                    ring = item.Message.RingId;
                                    incarnations.Clear();
                                }

                                if (item.Message.Boot.Length > 0) incarnations[item.Message.Sender] = item.Message.Boot;
                                incarnation = incarnations.GetValueOrDefault(item.Message.Sender, "");
                                _events.Add(new RecordedEvent(item, ring, incarnation, view));
                                MessageCount++;
                                break;
                            case RingEvent.EventOneofCase.Cut:
                                EndReason = $"disconnected by the daemon: {item.Cut.Reason}";
                                return;
                            default:
                                throw new InvalidDataException("unknown event type");
                        }
                    }
                }
            }

            EndReason = "the daemon ended the stream";
        }
        catch (RpcException e) when (e.StatusCode is StatusCode.Unavailable or StatusCode.Cancelled)
        {
            EndReason = e.Status.Detail;
        }
        catch (OperationCanceledException)
        {
            EndReason = "the recording was stopped";
        }
    }
}
