using System.Collections.Concurrent;
using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Runs probe commands through the local keeper and waits for their results. A probe that the keeper does not answer has an unknown result.
/// </summary>
/// <param name="time">The clock for timeouts.</param>
internal sealed class KeeperProbeClient(TimeProvider time) : IDisposable
{
    /// <summary>The maximum number of probes that run concurrently. Further probes wait.</summary>
    private const int ConcurrencyMax = 128;

    /// <summary>
    /// Extra time allowed for the keeper's response. The keeper enforces each probe's timeout, so a longer silence means that it is frozen
    /// or gone.
    /// </summary>
    private static readonly TimeSpan ResponseMargin = TimeSpan.FromSeconds(2);

    private readonly SemaphoreSlim _concurrencySlots = new(ConcurrencyMax);
    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<bool?>> _pendingProbes = [];
    private readonly TaskCompletionSource _firstConnection = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Func<KeeperCommand, CancellationToken, ValueTask<bool>>? _sendToKeeper;
    private ulong _lastRequestNumber;

    /// <summary>Completes when a keeper first connects and identifies itself.</summary>
    public Task FirstConnection => _firstConnection.Task;

    /// <summary>Called when a keeper has connected and identified itself.</summary>
    /// <param name="send">Sends a command to the keeper and returns false if the connection is lost.</param>
    public void OnConnected(Func<KeeperCommand, CancellationToken, ValueTask<bool>> send)
    {
        Volatile.Write(ref _sendToKeeper, send);
        _firstConnection.TrySetResult();
    }

    /// <summary>Called when the connection to the keeper is lost. Pending probes complete with an unknown result.</summary>
    public void OnDisconnected()
    {
        Volatile.Write(ref _sendToKeeper, null);
        foreach (var pending in _pendingProbes.Values) pending.TrySetResult(null);
    }

    /// <summary>Completes the pending probe that a keeper response belongs to.</summary>
    public void HandleResponse(KeeperEvent.ProbeResult probed)
    {
        if (_pendingProbes.TryGetValue(probed.Number, out var pending)) pending.TrySetResult(probed.Succeeded);
    }

    /// <summary>Runs a probe and returns whether it exits with code 0 within its timeout, or null if the result is unknown.</summary>
    public async Task<bool?> RunProbeAsync(ResourceProbe probe, CancellationToken cancellationToken)
    {
        await _concurrencySlots.WaitAsync(cancellationToken);
        var number = Interlocked.Increment(ref _lastRequestNumber);
        var completion = _pendingProbes[number] = new TaskCompletionSource<bool?>(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            // The request is registered before the connection is checked, so that losing the connection always ends the wait.
            // Sending needs a timeout too, because a frozen keeper accepts nothing once its socket buffer is full.
            if (Volatile.Read(ref _sendToKeeper) is not { } send) return null;
            KeeperCommand request = probe.HasAccount
                ? new KeeperCommand.ProbeAs(number, probe.Command, probe.TimeoutMs, probe.User, probe.Group)
                : new KeeperCommand.Probe(number, probe.Command, probe.TimeoutMs);
            var sent = send(request, cancellationToken).AsTask();
            return await sent.WaitAsync(ResponseMargin, time, cancellationToken)
                ? await completion.Task.WaitAsync(TimeSpan.FromMilliseconds(probe.TimeoutMs) + ResponseMargin, time, cancellationToken)
                : null;
        }
        catch (TimeoutException)
        {
            return null;
        }
        finally
        {
            _pendingProbes.TryRemove(number, out _);
            _concurrencySlots.Release();
        }
    }

    public void Dispose() => _concurrencySlots.Dispose();
}
