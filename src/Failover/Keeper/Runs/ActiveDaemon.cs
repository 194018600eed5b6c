using System.Threading.Channels;
using Membership.KeeperContract;

namespace Membership.Keeper.Runs;

/// <summary>The connection to the daemon that commands this keeper (the last to send hello).</summary>
/// <remarks>Callers hold <see cref="Gate"/>, except where noted.</remarks>
internal sealed class ActiveDaemon
{
    private ChannelWriter<KeeperEvent>? _events;

    /// <summary>Orders the commands, the events and the writes of the state file. The lease thread never takes it.</summary>
    public Lock Gate { get; } = new();

    public bool IsConnected => _events is not null;

    public bool Uses(ChannelWriter<KeeperEvent> connection) => connection == _events;

    /// <summary>Makes the sender of a hello the active daemon, and closes the connection to the previous one.</summary>
    public void Replace(ChannelWriter<KeeperEvent> connection)
    {
        if (connection != _events) _events?.TryComplete();
        _events = connection;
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

    /// <summary>Takes the lock and queues an event. Thread-safe.</summary>
    public void LockAndSend(KeeperEvent keeperEvent)
    {
        lock (Gate) Send(keeperEvent);
    }
}
