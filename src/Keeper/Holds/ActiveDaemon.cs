using System.Threading.Channels;
using Membership.KeeperContract;

namespace Membership.Keeper.Holds;

/// <summary>The connection to the daemon that commands this keeper (the last to send hello), and the events that it understands.</summary>
/// <remarks>Callers hold <see cref="Gate"/>, except where noted.</remarks>
internal sealed class ActiveDaemon
{
    private ChannelWriter<KeeperEvent>? _events;
    private KeeperCommand.Hello? _hello;
    private volatile TaskCompletionSource _withoutStopOrder = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The one lock for the state of all holds, so that the daemon gets the events in the order of the changes.</summary>
    public Lock Gate { get; } = new();

    public bool IsConnected => _events is not null;

    /// <summary>The daemon sent a version, so it understands the events that were added after the first release.</summary>
    public bool SentVersion => _hello?.Version is not null;

    public bool SupportsMaintenance => _hello is { SupportsMaintenance: true };

    public bool SupportsAttributes => _hello is { SupportsAttributes: true };

    public bool SupportsClaims => _hello is { SupportsClaims: true };

    public bool SupportsSuspension => _hello is { SupportsSuspension: true };

    /// <summary>Completes once the daemon is one that sends no stop command for a failed resource. Thread-safe.</summary>
    public Task WithoutStopOrder => _withoutStopOrder.Task;

    public bool Uses(ChannelWriter<KeeperEvent> connection) => connection == _events;

    /// <summary>Makes the sender of a hello the active daemon, and closes the connection to the previous one.</summary>
    public void Replace(KeeperCommand.Hello hello, ChannelWriter<KeeperEvent> connection)
    {
        if (connection != _events) _events?.TryComplete();
        (_events, _hello) = (connection, hello);
        if (!hello.SupportsAttributes) _withoutStopOrder.TrySetResult();
        else if (_withoutStopOrder.Task.IsCompleted) _withoutStopOrder = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    /// <summary>
    /// Queues an event for the daemon. If the queue is full, the connection is closed; after reconnecting, the daemon gets the current
    /// state in <see cref="KeeperEvent.Inventory"/>.
    /// </summary>
    public void Send(KeeperEvent keeperEvent)
    {
        if (_events is null || _events.TryWrite(keeperEvent)) return;
        _events.TryComplete();
        _events = null;
    }

    /// <summary>Sends an event that was added together with the transient attributes, unless the daemon is older. Thread-safe.</summary>
    public void SendIfSupported(KeeperEvent keeperEvent)
    {
        lock (Gate)
        {
            if (SupportsAttributes) Send(keeperEvent);
        }
    }
}
