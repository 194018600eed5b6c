using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>A lock client that uses unary calls instead of a stream. Each call waits here for its own response.</summary>
/// <param name="onEnd">Called when the client has lost its locks.</param>
internal sealed class CalledProgram(Action<CalledProgram> onEnd) : LockProgram
{
    /// <summary>The number of early releases to remember. It exceeds the number of calls that can be in flight at once.</summary>
    private const int GivenBackMax = 1024;

    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<HoldResponse>> _asked = new();
    private readonly TaskCompletionSource _resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly HashSet<ulong> _givenBack = [];
    private readonly Queue<ulong> _givenBackFirst = new();   // oldest first, for eviction
    private ulong _lastRequest;
    private int _held;

    /// <summary>The number of the client's session at this daemon.</summary>
    public uint Session { get; set; }

    /// <summary>The session name that was given to the client.</summary>
    public string Name { get; set; } = "";

    /// <summary>The session's name at its previous node, if it migrated.</summary>
    public string? FormerName { get; init; }

    /// <summary>The client's slot in this daemon's limit on lock clients. Disposing it frees the slot.</summary>
    public required IDisposable Place { get; init; }

    /// <summary>Completes when the session has received its locks from its previous node, or has lost them.</summary>
    public Task Resumed => _resumed.Task;

    /// <summary>True if the client has released all its locks by closing the session. Accessed only on the ring thread.</summary>
    public bool HasLeft { get; set; }

    /// <summary>The time until which the client may use its locks, based on its own last renewal. A waiting call does not prove that the client is not frozen. Accessed only on the ring thread.</summary>
    public Instant Until { get; private set; }

    /// <summary>The deadline for answering a waiting call if the client holds locks, so that the client still has time to renew them.</summary>
    public Instant AnswersBy { get; private set; }

    /// <summary>Records a renewal of the client's lease.</summary>
    public void Spoke(Instant now, Instant until) => (Until, AnswersBy) = (until, now + ((until - now) / 2));

    /// <summary>True if the client holds at least one lock.</summary>
    public bool HasSomething => Volatile.Read(ref _held) > 0;

    /// <summary>Returns true if the client holds a lock other than the given one.</summary>
    public bool HasBeside(ulong request) => Volatile.Read(ref _held) > (_asked.TryGetValue(request, out var asked) && IsGranted(asked) ? 1 : 0);

    /// <summary>Registers a new lock request. Returns its number and a task for its response.</summary>
    /// <param name="own">The request number chosen by the client, or 0 to assign one.</param>
    /// <exception cref="RpcException">The client already uses this request number.</exception>
    public (ulong Request, Task<HoldResponse> Answer) Ask(ulong own)
    {
        var answer = new TaskCompletionSource<HoldResponse>(TaskCreationOptions.RunContinuationsAsynchronously);
        var request = own;
        if (own > 0 && !_asked.TryAdd(own, answer)) throw RichError.Of(StatusCode.InvalidArgument, "LOCK_INVALID", $"this session already has a lock with request number {own}").ToException();
        while (own == 0 && !_asked.TryAdd(request = Interlocked.Increment(ref _lastRequest), answer))
        {
            // The client has already used this number itself; try the next one.
        }

        if (End is { } why) answer.TrySetException(LockErrors.Lost(why));   // the session ended concurrently
        return (request, answer.Task);
    }

    /// <summary>Records the release of a held, waiting or future lock. A client that cancels a call may send the release before the request has arrived. Called on the ring thread.</summary>
    public void GiveBack(ulong request)
    {
        if (Forget(request) || !_givenBack.Add(request)) return;
        _givenBackFirst.Enqueue(request);
        if (_givenBack.Count > GivenBackMax) _givenBack.Remove(_givenBackFirst.Dequeue());
    }

    /// <summary>Returns true if this request number was released while the client held no such lock, so the request must not be submitted. Called on the ring thread.</summary>
    public bool HasGivenBack(ulong request) => _givenBack.Contains(request);

    /// <summary>Removes a request that was released or refused. Returns true if the client held the lock.</summary>
    public bool Forget(ulong request)
    {
        if (!_asked.TryRemove(request, out var asked) || !IsGranted(asked)) return false;
        Interlocked.Decrement(ref _held);
        return true;
    }

    protected override void Add(HoldResponse answer)
    {
        switch (answer.MessageCase)
        {
            case HoldResponse.MessageOneofCase.Granted:
                // Locks taken over from another node have no pending request here.
                if (answer.Granted.Request > _lastRequest) _lastRequest = answer.Granted.Request;
                var given = _asked.GetOrAdd(answer.Granted.Request, static _ => new TaskCompletionSource<HoldResponse>(TaskCreationOptions.RunContinuationsAsynchronously));
                if (given.TrySetResult(answer)) Interlocked.Increment(ref _held);
                break;
            case HoldResponse.MessageOneofCase.Refused:
                if (_asked.TryGetValue(answer.Refused.Request, out var asked)) asked.TrySetResult(answer);
                break;
            case HoldResponse.MessageOneofCase.Resumed: _resumed.TrySetResult(); break;
            default: break;   // a unary client caches no locks and renews through its own calls
        }
    }

    protected override void OnEnd(string why)
    {
        foreach (var asked in _asked.Values) asked.TrySetException(LockErrors.Lost(why));
        _resumed.TrySetResult();
        onEnd(this);
    }

    private static bool IsGranted(TaskCompletionSource<HoldResponse> asked) => asked.Task is { IsCompletedSuccessfully: true, Result.Granted: not null };
}
