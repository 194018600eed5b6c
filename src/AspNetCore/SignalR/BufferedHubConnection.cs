using Membership.AspNetCore.Messaging;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;

namespace Membership.AspNetCore.SignalR;

/// <summary>A local connection with a bounded backlog, so that a broadcast never waits for a slow client.</summary>
internal sealed class BufferedHubConnection(HubConnectionContext context, long backlogBytesMax, HubTelemetry telemetry, TimeProvider time)
{
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private Queue<Waiting>? _backlog;
    private long _backlogBytes;
    private bool _isWriting;
    private bool _isClosed;

    public string Id { get; } = context.ConnectionId;

    /// <summary>The user as of the connection's start. An application can change the context's property later.</summary>
    public string? User { get; } = context.UserIdentifier;

    public IHubProtocol Protocol => context.Protocol;

    /// <summary>The connection's groups. <see cref="HubConnectionTable"/> changes them under its lock.</summary>
    public HashSet<string> Groups { get; } = new(StringComparer.Ordinal);

    /// <summary>Writes or queues a message without waiting.</summary>
    public void Post(SerializedHubMessage message, int bytes)
    {
        if (TryBeginWriting(message, bytes, null)) _ = DrainAsync(message, null);
    }

    /// <summary>Writes a message after the backlog. The task completes when it was written or the connection is closed.</summary>
    public Task WriteAsync(HubMessage message)
    {
        var serialized = new SerializedHubMessage(message);
        int bytes = serialized.GetSerializedMessage(Protocol).Length;
        var written = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        if (TryBeginWriting(serialized, bytes, written)) _ = DrainAsync(serialized, written);
        return written.Task;
    }

    /// <summary>Closes the connection so that its client reconnects.</summary>
    public void Close(string reason)
    {
        if (!Discard()) return;
        telemetry.RecordClosed(reason);
        // Abort would forbid the client to reconnect.
        if (context.Features.Get<IConnectionLifetimeNotificationFeature>() is { } lifetime) lifetime.RequestClose();
        else context.Abort();
    }

    /// <summary>Discards the backlog and all later messages. Returns false if that has already happened.</summary>
    public bool Discard()
    {
        lock (_gate)
        {
            if (_isClosed) return false;
            foreach (var waiting in _backlog ?? []) waiting.Written?.SetResult();
            (_isClosed, _backlog) = (true, null);
            return true;
        }
    }

    private bool TryBeginWriting(SerializedHubMessage message, int bytes, TaskCompletionSource? written)
    {
        bool isTooSlow;
        lock (_gate)
        {
            if (!_isClosed && !_isWriting) return _isWriting = true;
            if (!_isClosed && (_backlogBytes == 0 || _backlogBytes + bytes <= backlogBytesMax))
            {
                (_backlog ??= new()).Enqueue(new Waiting(message, bytes + InstanceInbox.ItemOverheadBytes, written));
                _backlogBytes += bytes + InstanceInbox.ItemOverheadBytes;
                return false;
            }
            isTooSlow = !_isClosed;
        }
        if (isTooSlow)
        {
            telemetry.ReportSlowConnection(Id, backlogBytesMax);
            Close("slow_connection");
            _ = AbandonCloseMessageAsync();
        }
        written?.SetResult();
        return false;
    }

    /// <summary>SignalR ends a connection only after it has written its close message, which a stalled client never reads.</summary>
    private async Task AbandonCloseMessageAsync()
    {
        var output = context.Features.Get<IConnectionTransportFeature>()?.Transport.Output;
        await Task.Delay(CloseTimeout, time).ConfigureAwait(false);
        output?.CancelPendingFlush();
    }

    private async Task DrainAsync(SerializedHubMessage message, TaskCompletionSource? written)
    {
        while (true)
        {
            try
            {
                await context.WriteAsync(message).ConfigureAwait(false);
            }
            catch (Exception failure)
            {
                telemetry.ReportWriteFailure(Id, failure);
                Close("write_failed");
            }
            written?.SetResult();
            lock (_gate)
            {
                if (_backlog is null || !_backlog.TryDequeue(out var next))
                {
                    (_isWriting, _backlog) = (false, null);
                    return;
                }
                (message, written, _backlogBytes) = (next.Message, next.Written, _backlogBytes - next.Bytes);
            }
        }
    }

    private readonly record struct Waiting(SerializedHubMessage Message, int Bytes, TaskCompletionSource? Written);
}
