using System.Collections.Concurrent;
using Membership.Dlm;
using Membership.Requests;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Routes lock events from the ring thread to client sessions, without ever blocking the ring thread.</summary>
internal sealed class LockEventRouter
{
    private readonly ConcurrentDictionary<uint, LockClientSession> _clients = new();

    /// <summary>The connected clients, by session number.</summary>
    public IReadOnlyDictionary<uint, LockClientSession> Clients => _clients;

    /// <summary>Registers a client to receive the events of its session. Called on the ring thread.</summary>
    public void AddClient(uint session, LockClientSession client) => _clients[session] = client;

    /// <summary>Unregisters a client that has disconnected.</summary>
    public void RemoveClient(uint session)
    {
        if (_clients.TryRemove(session, out var client)) client.MarkDetached();
    }

    /// <summary>Delivers a lock event to its client. Called on the ring thread.</summary>
    public void NotifyClient(in LockEvent lockEvent, WakeupBatch wakes)
    {
        if (!_clients.TryGetValue(lockEvent.Session.Number, out var client)) return;
        client.Send(lockEvent);
        wakes.RaiseOrDefer(client.ResponsesReady);
    }

    /// <summary>
    /// Notifies the clients that can migrate that this daemon is shutting down. Completes when all of them have left with their locks.
    /// </summary>
    public Task MigrateSessionsAsync()
    {
        var migrating = _clients.Values.Where(static client => client.CanMigrate).ToList();
        foreach (var client in migrating) client.Send(new HoldResponse { Leaving = new LockLeaving() });
        return Task.WhenAll(migrating.Select(static client => client.Detached));
    }
}
