using Google.Protobuf;
using Membership.Dlm;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>The daemon's side of one lock client. No member may block, because the ring thread calls them.</summary>
internal abstract class LockProgram
{
    private readonly TaskCompletionSource _gone = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The reason that the session ended: it lost its locks, or the client stopped reading. Null while the session is active.</summary>
    public string? End { get; private set; }

    /// <summary>True if the client can migrate its session to another node.</summary>
    public bool Moves { get; set; }

    /// <summary>The highest number of locks that the session has held or requested at one time.</summary>
    protected int PeakLockCount { get; private set; }

    /// <summary>Completes when the client has been unregistered from this daemon.</summary>
    public Task Gone => _gone.Task;

    /// <summary>Signals that responses are queued. After <see cref="Tell(in LockNews)"/>, the caller raises it once per turn of the ring thread.</summary>
    public BatchSignal News { get; } = new();

    /// <summary>Converts a lock event into a response for the client, or ends the session if its locks are lost.</summary>
    public void Tell(in LockNews news)
    {
        switch (news.What)
        {
            case LockNewsKind.Granted: Add(new HoldResponse { Granted = new LockGranted { Request = news.Request, Mode = ProtoLocks.Of(news.Mode), Token = news.Token, Value = ByteString.CopyFrom(news.Value), InDoubt = news.IsInDoubt, Takings = news.Takings } }); break;
            case LockNewsKind.Wanted: Add(new HoldResponse { Wanted = new LockWanted { Request = news.Request, Mode = ProtoLocks.Of(news.Mode) } }); break;
            case LockNewsKind.Busy: Add(Refusal(news.Request, LockRefusal.Busy, "another client holds the lock, or may still hold it")); break;
            case LockNewsKind.Deadlock: Add(Refusal(news.Request, LockRefusal.Deadlock, $"waiting would deadlock: {news.Circle ?? "another holder is already waiting for this one"}")); break;
            case LockNewsKind.Lost: Close("the locks of this client are lost: it did not renew its lease, it migrated to another node, or this node was partitioned from the cluster"); break;
            case LockNewsKind.Resumed: Add(new HoldResponse { Resumed = new LockResumed() }); break;
            default: throw new System.Diagnostics.UnreachableException($"unknown lock event {news.What}");
        }
    }

    public void Tell(HoldResponse answer)
    {
        Add(answer);
        News.Raise();
    }

    /// <summary>Records how many locks the session holds or requests. Called on the ring thread, before their responses arrive.</summary>
    public void ExpectAnswersFor(int lockCount) => PeakLockCount = Math.Max(PeakLockCount, lockCount);

    public void Refuse(ulong request, LockRefusal reason, string sentence) => Tell(Refusal(request, reason, sentence));

    /// <summary>Marks the client as unregistered from this daemon.</summary>
    public void Leave() => _gone.TrySetResult();

    protected void Close(string why)
    {
        End ??= why;
        OnEnd(End);
        News.Raise();
    }

    protected abstract void OnEnd(string why);

    /// <summary>Queues a response for the client, preserving order.</summary>
    protected abstract void Add(HoldResponse answer);

    private static HoldResponse Refusal(ulong request, LockRefusal reason, string sentence) => new() { Refused = new LockRefused { Request = request, Reason = reason, Message = sentence } };
}
