using System.Collections.Concurrent;
using Membership.Dlm;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Routes lock events from the ring thread to client sessions, without ever blocking the ring thread.</summary>
internal sealed class LockFeed
{
    private readonly ConcurrentDictionary<uint, LockProgram> _programs = new();

    /// <summary>Registers a client to receive the events of its session. Called on the ring thread.</summary>
    public void Add(uint session, LockProgram program) => _programs[session] = program;

    /// <summary>Unregisters a client that has disconnected.</summary>
    public void Remove(uint session)
    {
        if (_programs.TryRemove(session, out var program)) program.Leave();
    }

    /// <summary>Delivers a lock event to its client. Called on the ring thread.</summary>
    public void Tell(in LockNews news, TurnWakes wakes)
    {
        if (!_programs.TryGetValue(news.Session.Number, out var program)) return;
        program.Tell(news);
        wakes.Raise(program.News);
    }

    /// <summary>Tells the clients that can migrate that this daemon is shutting down. Completes when all of them have left with their locks.</summary>
    public Task LetMoveAsync()
    {
        var moving = _programs.Values.Where(static program => program.Moves).ToList();
        foreach (var program in moving) program.Tell(new HoldResponse { Leaving = new LockLeaving() });
        return Task.WhenAll(moving.Select(static program => program.Gone));
    }
}
