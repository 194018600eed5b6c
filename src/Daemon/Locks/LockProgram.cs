using Google.Protobuf;
using Membership.Dlm;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>A program with locks, as its daemon speaks with it. Nothing here waits: the ring thread calls it.</summary>
internal abstract class LockProgram
{
    private readonly TaskCompletionSource _gone = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The session has lost all, or its program does not read: why.</summary>
    public string? End { get; private set; }

    /// <summary>It can go on at another node.</summary>
    public bool Moves { get; set; }

    /// <summary>The most locks that the session has held or requested at one time.</summary>
    protected int PeakLockCount { get; private set; }

    /// <summary>Completes when this daemon has nothing to do with it any more.</summary>
    public Task Gone => _gone.Task;

    /// <summary>To be raised after <see cref="Tell(in LockNews)"/>, once for all that was told in a turn.</summary>
    public BatchSignal News { get; } = new();

    /// <summary>What the ring says of its locks.</summary>
    public void Tell(in LockNews news)
    {
        switch (news.What)
        {
            case LockNewsKind.Granted: Add(new HoldResponse { Granted = new LockGranted { Request = news.Request, Mode = ProtoLocks.Of(news.Mode), Token = news.Token, Value = ByteString.CopyFrom(news.Value), InDoubt = news.IsInDoubt, Takings = news.Takings } }); break;
            case LockNewsKind.Wanted: Add(new HoldResponse { Wanted = new LockWanted { Request = news.Request, Mode = ProtoLocks.Of(news.Mode) } }); break;
            case LockNewsKind.Busy: Add(Refusal(news.Request, LockRefusal.Busy, "another one has it, or may have it still")); break;
            case LockNewsKind.Deadlock: Add(Refusal(news.Request, LockRefusal.Deadlock, $"it would never end: {news.Circle ?? "another holder waits for this one already"}")); break;
            case LockNewsKind.Lost: Close("the locks of this program are lost: it did not ask for time, went on at another node, or this node was cut off from the cluster"); break;
            case LockNewsKind.Resumed: Add(new HoldResponse { Resumed = new LockResumed() }); break;
            default: throw new System.Diagnostics.UnreachableException($"unknown news {news.What}");
        }
    }

    public void Tell(HoldResponse answer)
    {
        Add(answer);
        News.Raise();
    }

    /// <summary>Records how many locks the session holds or requests. Called on the ring thread, before their answers arrive.</summary>
    public void ExpectAnswersFor(int lockCount) => PeakLockCount = Math.Max(PeakLockCount, lockCount);

    public void Refuse(ulong request, LockRefusal reason, string sentence) => Tell(Refusal(request, reason, sentence));

    /// <summary>This daemon has nothing to do with it any more.</summary>
    public void Leave() => _gone.TrySetResult();

    protected void Close(string why)
    {
        End ??= why;
        OnEnd(End);
        News.Raise();
    }

    protected abstract void OnEnd(string why);

    /// <summary>In order.</summary>
    protected abstract void Add(HoldResponse answer);

    private static HoldResponse Refusal(ulong request, LockRefusal reason, string sentence) => new() { Refused = new LockRefused { Request = request, Reason = reason, Message = sentence } };
}
