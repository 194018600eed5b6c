using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Requests;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>A lock client that uses unary calls instead of a stream. Each call waits here for its own response.</summary>
/// <param name="onEnd">Called when the client has lost its locks.</param>
internal sealed class UnaryLockClient(Action<UnaryLockClient> onEnd) : LockClientSession
{
    /// <summary>The number of early releases to remember. It exceeds the number of calls that can be in flight at once.</summary>
    private const int EarlyReleasesMax = 1024;

    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<HoldResponse>> _requests = new();
    private readonly TaskCompletionSource _migrationCompleted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly HashSet<ulong> _earlyReleases = [];
    private readonly Queue<ulong> _earlyReleaseOrder = new();   // oldest first, for eviction
    private ulong _lastRequestNumber;
    private int _heldCount;

    /// <summary>The number of the client's session at this daemon.</summary>
    public uint SessionNumber { get; set; }

    /// <summary>The session name that was given to the client.</summary>
    public string Name { get; set; } = "";

    /// <summary>The session's name at its previous node, if it migrated.</summary>
    public string? FormerName { get; init; }

    /// <summary>The client's slot in this daemon's limit on lock clients. Disposing it frees the slot.</summary>
    public required IDisposable ClientLimitSlot { get; init; }

    /// <summary>Completes when the session has received its locks from its previous node, or has lost them.</summary>
    public Task MigrationCompleted => _migrationCompleted.Task;

    /// <summary>True if the client has released all its locks by closing the session. Accessed only on the ring thread.</summary>
    public bool IsClosed { get; set; }

    /// <summary>
    /// The time until which the client may use its locks, based on its own last renewal. A waiting call does not prove that the client is
    /// not frozen. Accessed only on the ring thread.
    /// </summary>
    public Instant LeaseExpiresAt { get; private set; }

    /// <summary>
    /// The deadline for answering a waiting call if the client holds locks, so that the client still has time to renew them.
    /// </summary>
    public Instant ResponseDeadline { get; private set; }

    /// <summary>Records a renewal of the client's lease.</summary>
    public void RecordRenewal(Instant now, Instant until) => (LeaseExpiresAt, ResponseDeadline) = (until, now + ((until - now) / 2));

    /// <summary>True if the client holds at least one lock.</summary>
    public bool HoldsAnyLock => Volatile.Read(ref _heldCount) > 0;

    /// <summary>Returns true if the client holds a lock other than the given one.</summary>
    public bool HoldsOtherLockThan(ulong request) =>
        Volatile.Read(ref _heldCount) > (_requests.TryGetValue(request, out var pending) && IsGranted(pending) ? 1 : 0);

    /// <summary>Registers a new lock request. Returns its number and a task for its response.</summary>
    /// <param name="requestedNumber">The request number chosen by the client, or 0 to assign one.</param>
    /// <exception cref="RpcException">The client already uses this request number.</exception>
    public (ulong Request, Task<HoldResponse> Response) RegisterRequest(ulong requestedNumber)
    {
        var response = new TaskCompletionSource<HoldResponse>(TaskCreationOptions.RunContinuationsAsynchronously);
        var request = requestedNumber;
        if (requestedNumber > 0 && !_requests.TryAdd(requestedNumber, response))
            throw RichError
                .Of(StatusCode.InvalidArgument, "LOCK_INVALID", $"this session already has a lock with request number {requestedNumber}")
                .ToException();
        while (requestedNumber == 0 && !_requests.TryAdd(request = Interlocked.Increment(ref _lastRequestNumber), response))
        {
            // The client has already used this number itself; try the next one.
        }

        if (EndReason is { } reason) response.TrySetException(LockErrors.LocksLost(reason));   // the session ended concurrently
        return (request, response.Task);
    }

    /// <summary>
    /// Records the release of a held, waiting or future lock. A client that cancels a call may send the release before the request has
    /// arrived. Called on the ring thread.
    /// </summary>
    public void RecordRelease(ulong request)
    {
        if (RemoveRequest(request) || !_earlyReleases.Add(request)) return;
        _earlyReleaseOrder.Enqueue(request);
        if (_earlyReleases.Count > EarlyReleasesMax) _earlyReleases.Remove(_earlyReleaseOrder.Dequeue());
    }

    /// <summary>
    /// Returns true if this request number was released while the client held no such lock, so the request must not be submitted. Called on
    /// the ring thread.
    /// </summary>
    public bool WasReleasedEarly(ulong request) => _earlyReleases.Contains(request);

    /// <summary>Removes a request that was released or refused. Returns true if the client held the lock.</summary>
    public bool RemoveRequest(ulong request)
    {
        if (!_requests.TryRemove(request, out var pending) || !IsGranted(pending)) return false;
        Interlocked.Decrement(ref _heldCount);
        return true;
    }

    protected override void Enqueue(HoldResponse response)
    {
        switch (response.MessageCase)
        {
            case HoldResponse.MessageOneofCase.Granted:
                // Locks taken over from another node have no pending request here.
                if (response.Granted.Request > _lastRequestNumber) _lastRequestNumber = response.Granted.Request;
                var given = _requests.GetOrAdd(response.Granted.Request, static _ =>
                    new TaskCompletionSource<HoldResponse>(TaskCreationOptions.RunContinuationsAsynchronously));
                if (given.TrySetResult(response)) Interlocked.Increment(ref _heldCount);
                break;
            case HoldResponse.MessageOneofCase.Refused:
                if (_requests.TryGetValue(response.Refused.Request, out var pending)) pending.TrySetResult(response);
                break;
            case HoldResponse.MessageOneofCase.Resumed: _migrationCompleted.TrySetResult(); break;
            default: break;   // a unary client caches no locks and renews through its own calls
        }
    }

    protected override void OnEnd(string reason)
    {
        foreach (var pending in _requests.Values) pending.TrySetException(LockErrors.LocksLost(reason));
        _migrationCompleted.TrySetResult();
        onEnd(this);
    }

    private static bool IsGranted(TaskCompletionSource<HoldResponse> pending) =>
        pending.Task is { IsCompletedSuccessfully: true, Result.Granted: not null };
}
