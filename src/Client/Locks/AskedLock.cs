using Membership.V1;

namespace Membership.Client;

/// <summary>What a program asks for.</summary>
internal sealed record LockWish(string Name, LockMode Mode)
{
    /// <summary>Refused where somebody else uses it, or wants it too.</summary>
    public bool NoWait { get; init; }

    /// <summary>So many may be exclusive at a time.</summary>
    public int Slots { get; init; } = 1;

    /// <summary>Request of a lock whose work needs this one too; 0: none.</summary>
    public ulong FirstOfWork { get; init; }

    /// <summary>A candidacy in a leader election: waiting for it blocks no other work of the program.</summary>
    public bool IsElection { get; init; }

    /// <summary>The request as the daemon gets it.</summary>
    public LockAcquire ToRequest(ulong number, bool keeps) =>
        new() { Request = number, Name = Name, Mode = Mode, NoWait = NoWait, Keeps = keeps, Slots = (uint)Slots, Besides = FirstOfWork };
}

/// <summary>What became of a question for locks. Neither: the session is over, and another one has to ask again.</summary>
internal readonly record struct LockOutcome(IReadOnlyList<HeldLock>? Held, LockRefused? Refused);

/// <summary>One lock that was asked for.</summary>
internal sealed class AskedLock(LockWish wish) : IWaitingProgram
{
    private readonly TaskCompletionSource<(bool IsGranted, LockRefused? Refused)> _answer = new();
    private uint _takings;      // that the grant has room for
    private uint _taken;

    public LockWish Wish { get; } = wish;

    /// <summary>Of the grant; null: there was none yet.</summary>
    public ulong? Token { get; private set; }

    /// <summary>When this program heard of the grant, as a time stamp.</summary>
    public long GrantedAt { get; private set; }

    public ReadOnlyMemory<byte> Value { get; set; }

    public bool IsInDoubt { get; set; }

    /// <summary>This program wrote <see cref="Value"/>.</summary>
    public bool IsWritten { get; set; }

    /// <summary>The daemon had no room for <see cref="Value"/>, and has to be told again.</summary>
    public bool IsUnheard { get; set; }

    /// <summary>The program has it, and there was time to act on it.</summary>
    public bool IsGranted { get; set; }

    /// <summary>Who works under it; null: it is kept.</summary>
    public HeldLock? Holder { get; private set; }

    public long KeptSince { get; set; }

    /// <summary>Somebody else asked for it, and gets it next.</summary>
    public bool IsWanted { get; set; }

    /// <summary>Under the same grant somebody else of this program may work next: with a higher token, or as one of those who keep each other from nothing.</summary>
    public bool HasAnotherTaking => Wish.Mode != LockMode.Exclusive || _taken < _takings;

    /// <summary>Null: it was granted. Without a reason: the session is over.</summary>
    public Task<(bool IsGranted, LockRefused? Refused)> Answer => _answer.Task;

    public void Take(LockGranted granted, long now) => (Token, GrantedAt, _takings, Value, IsInDoubt) = (granted.Token, now, granted.Takings, granted.Value.Memory, granted.InDoubt);

    /// <summary>Nobody has acted on the grant, and it may be void.</summary>
    public void ForgetGrant() => Token = null;

    /// <summary>Somebody begins to work under the lock.</summary>
    public HeldLock Begin(LockSession session, ulong request)
    {
        var token = Token!.Value + (Wish.Mode == LockMode.Exclusive ? _taken++ : 0);   // only what was granted is held
        return Holder = new HeldLock(session, request, this, token);
    }

    /// <summary>Nobody works under it any more.</summary>
    public void End(long now) => (Holder, KeptSince) = (null, now);

    /// <summary>It is granted: whoever asked for it goes on.</summary>
    public void GoOn(bool isHere)
    {
        if (isHere) _answer.TrySetResult((true, null));
        else AnswerOnPool((true, null));
    }

    /// <summary>Null: its session is over.</summary>
    public void Refuse(LockRefused? refused) => AnswerOnPool((false, refused));

    private void AnswerOnPool((bool IsGranted, LockRefused? Refused) answer) =>
        ThreadPool.UnsafeQueueUserWorkItem(static told => told.Asked._answer.TrySetResult(told.Answer), (Asked: this, Answer: answer), preferLocal: false);
}
