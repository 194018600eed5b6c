using System.Collections.Concurrent;
using Membership.Quorum;

namespace Membership.Daemon.Streams;

/// <summary>Tracks cluster changes that are in progress, by tag, so that callers can await their results. Thread-safe.</summary>
internal sealed class PendingChanges
{
    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<NodeText?>> _waiting = new();
    private ulong _lastTag;

    /// <summary>
    /// Registers a change under a new tag. The returned task yields null if the change took effect, and the error message otherwise.
    /// </summary>
    public (ulong Tag, Task<NodeText?> Done) Register()
    {
        var tag = Interlocked.Increment(ref _lastTag);
        return (tag, Register(tag));
    }

    /// <summary>Registers a change whose tag the caller has assigned.</summary>
    public Task<NodeText?> Register(ulong tag)
    {
        var done = new TaskCompletionSource<NodeText?>(TaskCreationOptions.RunContinuationsAsynchronously);
        _waiting[tag] = done;
        return done.Task;
    }

    /// <summary>Unregisters a change whose result is no longer needed.</summary>
    public void Unregister(ulong tag) => _waiting.TryRemove(tag, out _);

    /// <summary>Completes a change with its error message, or with null for success. Called on the ring thread.</summary>
    public void Complete(ulong tag, NodeText? error)
    {
        if (_waiting.TryRemove(tag, out var waiting)) waiting.TrySetResult(error);
    }
}
