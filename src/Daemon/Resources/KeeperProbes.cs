using System.Collections.Concurrent;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>Runs probe commands through the local keeper and waits for their results. A probe that the keeper does not answer has an unknown result.</summary>
/// <param name="time">The clock for timeouts.</param>
internal sealed class KeeperProbes(TimeProvider time) : IDisposable
{
    /// <summary>The maximum number of probes that run concurrently. Further probes wait.</summary>
    private const int AtOnceMax = 128;

    /// <summary>Extra time allowed for the keeper's response. The keeper enforces each probe's timeout, so a longer silence means that it is frozen or gone.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    private readonly SemaphoreSlim _places = new(AtOnceMax);
    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<bool?>> _asked = [];
    private readonly TaskCompletionSource _first = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Func<KeeperCommand, CancellationToken, ValueTask<bool>>? _send;
    private ulong _number;

    /// <summary>Completes when a keeper first connects and identifies itself.</summary>
    public Task First => _first.Task;

    /// <summary>True if the most recently connected keeper is too old to support probes.</summary>
    public bool IsOlder { get; private set; }

    /// <summary>Called when a keeper has connected and identified itself.</summary>
    /// <param name="send">Sends a command to the keeper and returns false if the connection is lost. Null if the keeper is too old to support probes.</param>
    public void Begin(Func<KeeperCommand, CancellationToken, ValueTask<bool>>? send)
    {
        IsOlder = send is null;
        Volatile.Write(ref _send, send);
        _first.TrySetResult();
    }

    /// <summary>Called when the connection to the keeper is lost. Pending probes complete with an unknown result.</summary>
    public void End()
    {
        Volatile.Write(ref _send, null);
        foreach (var asked in _asked.Values) asked.TrySetResult(null);
    }

    /// <summary>Completes the pending probe that a keeper response belongs to.</summary>
    public void Take(KeeperEvent.Probed probed)
    {
        if (_asked.TryGetValue(probed.Number, out var asked)) asked.TrySetResult(probed.Succeeded);
    }

    /// <summary>Runs a command and returns whether it exits with code 0 within the timeout, or null if the result is unknown.</summary>
    public async Task<bool?> SucceedsAsync(IReadOnlyList<string> command, TimeSpan timeout, CancellationToken cancellationToken)
    {
        await _places.WaitAsync(cancellationToken);
        var number = Interlocked.Increment(ref _number);
        var answer = _asked[number] = new TaskCompletionSource<bool?>(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            // The request is registered before the connection is checked, so that losing the connection always ends the wait.
            // Sending needs a timeout too, because a frozen keeper accepts nothing once its socket buffer is full.
            if (Volatile.Read(ref _send) is not { } send) return null;
            var sent = send(new KeeperCommand.Probe(number, command, (long)timeout.TotalMilliseconds), cancellationToken).AsTask();
            return await sent.WaitAsync(Patience, time, cancellationToken) ? await answer.Task.WaitAsync(timeout + Patience, time, cancellationToken) : null;
        }
        catch (TimeoutException)
        {
            return null;
        }
        finally
        {
            _asked.TryRemove(number, out _);
            _places.Release();
        }
    }

    public void Dispose() => _places.Dispose();
}
