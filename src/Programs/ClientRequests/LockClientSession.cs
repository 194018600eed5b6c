using Google.Protobuf;
using Membership.Dlm;
using Membership.V1;

namespace Membership.Requests;

/// <summary>The daemon's side of one lock client. No member may block, because the ring thread calls them.</summary>
public abstract class LockClientSession
{
    private readonly TaskCompletionSource _detached = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// The reason that the session ended: it lost its locks, or the client stopped reading. Null while the session is active.
    /// </summary>
    public string? EndReason { get; private set; }

    /// <summary>True if the session has ended, but its client may reclaim the locks under its chosen lease.</summary>
    public bool MayReclaim { get; private set; }

    /// <summary>True if the client can migrate its session to another node.</summary>
    public bool CanMigrate { get; set; }

    /// <summary>The client's timestamp in its latest renewal. Null unless the client accepts a restart lease.</summary>
    public ulong? RestartLeaseStart { get; set; }

    /// <summary>True if the client has chosen a lease, or reclaims one.</summary>
    public bool HasChosenLease { get; set; }

    /// <summary>True if other processes work under the locks, so that the exit of the client's process does not release them.</summary>
    public bool HasDependents { get; set; }

    /// <summary>Whether the client is the process at the other end of the Unix socket; null until it has described itself.</summary>
    public bool? IsSocketPeer { get; set; }

    /// <summary>True if the exit of that process proves that nobody uses the locks any more.</summary>
    public bool EndsWithSocketPeer => !HasDependents && (IsSocketPeer ?? !HasChosenLease);

    /// <summary>The highest number of locks that the session has held or requested at one time.</summary>
    protected int PeakLockCount { get; private set; }

    /// <summary>Completes when the client has been unregistered from this daemon.</summary>
    public Task Detached => _detached.Task;

    /// <summary>
    /// Signals that responses are queued. After <see cref="Send(in LockEvent)"/>, the caller raises it once per turn of the ring thread.
    /// </summary>
    public BatchSignal ResponsesReady { get; } = new();

    /// <summary>Converts a lock event into a response for the client, or ends the session if its locks are lost.</summary>
    public void Send(in LockEvent lockEvent)
    {
        switch (lockEvent.Kind)
        {
            case LockEventKind.Granted:
                Enqueue(new HoldResponse
                {
                    Granted = new LockGranted
                    {
                        Request = lockEvent.Request,
                        Mode = LockProtoConverter.ToProto(lockEvent.Mode),
                        Token = lockEvent.Token,
                        Value = ByteString.CopyFrom(lockEvent.Value),
                        InDoubt = lockEvent.IsInDoubt,
                        Takings = lockEvent.LocalAcquisitionsAllowed,
                        ChosenLease = LockProtoConverter.ToCoverage(lockEvent.ChosenLease),
                    },
                });
                break;
            case LockEventKind.Wanted:
                Enqueue(new HoldResponse
                {
                    Wanted = new LockWanted { Request = lockEvent.Request, Mode = LockProtoConverter.ToProto(lockEvent.Mode) },
                });
                break;
            case LockEventKind.Busy:
                Enqueue(CreateRefusal(lockEvent.Request, LockRefusal.Busy, "another client holds the lock, or may still hold it"));
                break;
            case LockEventKind.Deadlock:
                Enqueue(CreateRefusal(
                    lockEvent.Request, LockRefusal.Deadlock,
                    $"waiting would deadlock: {lockEvent.DeadlockDescription ?? "another holder is already waiting for this one"}"));
                break;
            case LockEventKind.Lost when lockEvent.ChosenLease == ChosenLeaseState.Valid && EndReason is null:
                MayReclaim = true;
                Close("this node cannot serve the session at present; its client keeps its locks until its chosen lease expires");
                break;
            case LockEventKind.Unlisted: Enqueue(new HoldResponse { Unlisted = new LockUnlisted() }); break;
            case LockEventKind.Lost:
                Close("the locks of this client are lost: it did not renew its lease, it migrated to another node, "
                    + "or this node was partitioned from the cluster");
                break;
            case LockEventKind.Resumed: Enqueue(new HoldResponse { Resumed = new LockResumed() }); break;
            default: throw new System.Diagnostics.UnreachableException($"unknown lock event {lockEvent.Kind}");
        }
    }

    public void Send(HoldResponse response)
    {
        Enqueue(response);
        ResponsesReady.Raise();
    }

    /// <summary>Records how many locks the session holds or requests. Called on the ring thread, before their responses arrive.</summary>
    public void UpdatePeakLockCount(int lockCount) => PeakLockCount = Math.Max(PeakLockCount, lockCount);

    public void RejectRequest(ulong request, LockRefusal reason, string message) => Send(CreateRefusal(request, reason, message));

    /// <summary>Adds to a renewal the names of the session and of its chosen lease, if the client does not have the current ones.</summary>
    public virtual void AddNames(LockTime time, SessionId? chosenLease)
    {
    }

    /// <summary>Marks the client as unregistered from this daemon.</summary>
    public void MarkDetached() => _detached.TrySetResult();

    protected void Close(string reason)
    {
        EndReason ??= reason;
        OnEnd(EndReason);
        ResponsesReady.Raise();
    }

    protected abstract void OnEnd(string reason);

    /// <summary>Queues a response for the client, preserving order.</summary>
    protected abstract void Enqueue(HoldResponse response);

    private static HoldResponse CreateRefusal(ulong request, LockRefusal reason, string message) =>
        new() { Refused = new LockRefused { Request = request, Reason = reason, Message = message } };
}
