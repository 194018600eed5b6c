using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Dlm;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Serves WatchLock. A watch reads its lock again after a change of the lock table, and sends the state if it differs.</summary>
/// <remarks>Nothing is queued for a slow reader: its next response has the latest state.</remarks>
internal sealed class LockWatchService(RingHost host, TimeProvider time)
{
    /// <summary>The maximum number of concurrent watch streams.</summary>
    public const int WatchesMax = 1024;

    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan PausePerRead = TimeSpan.FromMicroseconds(200);
    private static readonly TimeSpan PausePerEntry = TimeSpan.FromMicroseconds(2);

    private readonly StreamLimiter _watches = new(WatchesMax, "locks are being watched by");

    public async Task WatchAsync(
        Proto.WatchLockRequest watch, IServerStreamWriter<Proto.ListLocksResponse> responses, CancellationToken cancellationToken)
    {
        var request = LockRequests.ToListRequest(watch)
            ?? throw ApiErrors.InvalidArgument("LOCK_INVALID", $"a lock name must have 1 to {LockOperation.NameBytesMax} bytes of UTF-8");
        using var open = _watches.AdmitStream();
        Proto.ListLocksResponse? sent = null;
        while (true)
        {
            var (state, changed) = await host.InvokeAsync(Read, cancellationToken).WithStoppedAsRpcError();
            if (state.More || !state.Equals(sent)) await responses.WriteAsync(sent = state, cancellationToken);
            await Task.Delay(ComputePause(state), time, cancellationToken);
            await await Task.WhenAny(changed.WaitAsync(cancellationToken), host.Completion);
        }

        (Proto.ListLocksResponse, Task) Read(RingLoop loop) =>
            (LockListing.List(loop.Node, request), loop.LockChanges.WaitForChange(loop.Node));
    }

    /// <summary>
    /// Bounds the load on the ring thread: all watches together make at most 5,000 reads and copy at most 500,000 entries per second.
    /// </summary>
    private TimeSpan ComputePause(Proto.ListLocksResponse state)
    {
        var entries = state.Locks.Sum(static each => each.Holders.Count + each.Waiting.Count);
        return PauseMin + (_watches.OpenCount * (PausePerRead + (entries * PausePerEntry)));
    }
}
