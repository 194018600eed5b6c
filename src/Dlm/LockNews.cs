namespace Membership.Dlm;

/// <summary>Something that a session has to hear.</summary>
/// <param name="Session">Whose.</param>
/// <param name="Request">Of which lock; 0: of all, and the session is over.</param>
/// <param name="What">What happened.</param>
/// <param name="Mode">Held now, or wanted by somebody else.</param>
/// <param name="Token">Fencing token of a grant that keeps others out; 0: of one that does not.</param>
/// <param name="Value">What the last holder that was alone left, where the lock is granted.</param>
/// <param name="IsInDoubt">A holder was lost that could have changed <paramref name="Value"/>.</param>
/// <param name="Circle">Of a deadlock: who waits for whom.</param>
public readonly record struct LockNews(SessionId Session, ulong Request, LockNewsKind What, LockMode Mode = LockMode.Null, ulong Token = 0, byte[]? Value = null, bool IsInDoubt = false, string? Circle = null)
{
    /// <summary>So often the program may take the lock under this grant, each time with a token higher by one; 0 or 1: once.</summary>
    public uint Takings { get; init; }
}

/// <summary>Kinds of <see cref="LockNews"/>.</summary>
public enum LockNewsKind
{
    /// <summary>The session has the lock in this mode.</summary>
    Granted,

    /// <summary>It was not free, and the session did not want to wait. What it had before it has still.</summary>
    Busy,

    /// <summary>Waiting would be waiting for itself; what the session has goes on.</summary>
    Deadlock,

    /// <summary>The session has it, and somebody else waits for it.</summary>
    Wanted,

    /// <summary>The session has it no longer.</summary>
    Lost,

    /// <summary>An operator ended the session: what it has is over with its time.</summary>
    Revoked,

    /// <summary>The session goes on for one of another node. It has been told all that it has; what it waited for it waits for still.</summary>
    Resumed,
}

/// <summary>What became of a question for a lock at this node.</summary>
public enum LockAnswer
{
    /// <summary>Its session hears of it.</summary>
    Taken,

    /// <summary>Too much of this node is under way.</summary>
    TooManyUnderWay,

    /// <summary>The cluster has as many locks as it can keep.</summary>
    TableFull,

    /// <summary>So many have or want one of the names that no more can be looked through.</summary>
    NameFull,

    /// <summary>So many wait that nobody can find out in time whether this question would close a circle.</summary>
    TooManyWait,

    /// <summary>The session has no such lock.</summary>
    NotHeld,

    /// <summary>The lock waits for another mode already, and goes on waiting.</summary>
    Converting,

    /// <summary>The number names another lock of the session.</summary>
    NumberInUse,

    /// <summary>The request does not fit into one message of the ring.</summary>
    TooLarge,
}

/// <summary>One session's place at one name.</summary>
/// <param name="Name">Of the lock.</param>
/// <param name="Session">Who.</param>
/// <param name="Request">Names it within the session.</param>
/// <param name="Held">Null: it waits, and has nothing.</param>
/// <param name="Wanted">Null: it waits for nothing.</param>
/// <param name="Token">Of the last grant that keeps others out.</param>
/// <param name="IsLost">Its node is gone; the lock is free when the view is clear.</param>
/// <param name="Slots">So many may be exclusive at a time.</param>
/// <param name="MayBeKept">Its program gives it back when asked, unless it uses it.</param>
public readonly record struct LockLine(string Name, SessionId Session, ulong Request, LockMode? Held, LockMode? Wanted, ulong Token, bool IsLost, int Slots, bool MayBeKept);

/// <summary>One name, as a node knows it.</summary>
/// <param name="Name">Of the lock.</param>
/// <param name="Value">What the last holder that was alone left.</param>
/// <param name="IsInDoubt">A holder was lost that could have changed <paramref name="Value"/>.</param>
/// <param name="Lines">Holders, then who waits, in their order.</param>
public sealed record LockState(string Name, byte[] Value, bool IsInDoubt, IReadOnlyList<LockLine> Lines);
