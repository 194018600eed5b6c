namespace Membership.Client;

/// <summary>A lock that this program has until it disposes this object, or until <see cref="Lost"/>.</summary>
/// <example>
/// <code>
/// await using var held = await client.Locks.AcquireAsync("orders", cancellationToken);
/// await store.WriteAsync(order, held.FencingToken, held.Lost);
/// </code>
/// </example>
public sealed class HeldLock : IAsyncDisposable
{
    /// <summary>Longest <see cref="Value"/>, bytes.</summary>
    public const int ValueBytesMax = 256;

    private readonly LockSession _session;
    private readonly ulong _request;

    internal HeldLock(LockSession session, ulong request, AskedLock entry, ulong token) => (_session, _request, Asked, FencingToken) = (session, request, entry, token);

    /// <summary>Of the lock.</summary>
    public string Name => Asked.Wish.Name;

    /// <summary>
    /// Higher than that of every earlier holder whom this one keeps out, also after a restart of all nodes. Send it along with all that is written elsewhere: a store that has seen a higher
    /// number and refuses this one is safe even from a program that was frozen, and does not know yet that another one has the lock.
    /// </summary>
    /// <remarks>
    /// Tokens exceed 2^53. Send and store them as 64-bit integers or as strings: JavaScript, Lua and many JSON parsers round such
    /// numbers, so that successive tokens compare as equal and a stale writer is accepted.
    /// </remarks>
    public ulong FencingToken { get; }

    /// <summary>
    /// Cancelled when the lock is lost: by this program's own clock, and before another one can get it; also when its client is disposed of. Stop then. It says nothing of a lock that was given back.
    /// Each lock has its own: what one part of a program does when it hears of a loss does not keep the news from others.
    /// </summary>
    /// <remarks>
    /// Cancellation does not depend on the thread pool, and callbacks run on threads of the SDK. An exception from a callback is
    /// reported through <see cref="ClientTelemetry"/>.
    /// </remarks>
    public CancellationToken Lost => _session.LostOf(_request, this);

    /// <summary>
    /// True: nobody else can have it at this moment. Looks at the clock, and so is right also in a program that was just frozen. Of what the program does next it says nothing: between the answer and that any time may pass.
    /// Whoever wants to know whether a moment was covered takes its time first, and then looks here.
    /// </summary>
    public bool IsHeld => _session.Has(_request, this);

    /// <summary>What was left by <see cref="Write"/> last; empty where nobody did since somebody last had or wanted the lock without a break.</summary>
    public ReadOnlyMemory<byte> Value => Asked.Value;

    /// <summary>A program was lost that had the lock alone after <see cref="Value"/> was written: what it was about to write is not there.</summary>
    public bool IsValueInDoubt => Asked.IsInDoubt;

    /// <summary>For so long it is held in any case; zero: it is not.</summary>
    internal TimeSpan Left => _session.LeftOf(_request, this);

    /// <summary>The internal error that ended the lock's session; null if it has not ended, or for another reason.</summary>
    internal MembershipException? InternalError => _session.Failure is { Reason: MembershipReason.Internal } failure ? failure : null;

    internal AskedLock Asked { get; }

    /// <summary>Created when somebody first asks to be notified of a loss. Guarded by the session's lock.</summary>
    internal LossSignals? Loss { get; set; }

    /// <summary>It was lost, and not given back.</summary>
    internal bool IsLost => _session.HasLost(_request, this);

    /// <summary>Leaves a value for whoever has the lock next; <see cref="LockClient.ListAsync"/> shows it to all. It lasts as long as somebody has or wants the lock. Readers cannot.</summary>
    /// <param name="value">At most <see cref="ValueBytesMax"/> bytes.</param>
    /// <exception cref="MembershipException">The lock is lost, or was given back.</exception>
    public void Write(ReadOnlySpan<byte> value)
    {
        if (value.Length > ValueBytesMax) throw new ArgumentException($"the value of a lock has at most {ValueBytesMax} bytes", nameof(value));
        if (Asked.Wish.Mode != V1.LockMode.Exclusive) throw new InvalidOperationException($"{Name} is held by a reader, who cannot write its value");
        if (!_session.Write(_request, this, value.ToArray())) throw Gone();
    }

    /// <summary>
    /// Waits for another lock that the same work needs. Pieces of work that take further locks in this way, and would wait for each other in a circle, do not wait for ever: the last one to ask gets an exception. It gives back
    /// what it has, and begins again. <see cref="LockClient.AcquireAsync(IReadOnlyCollection{string}, CancellationToken)"/> has no such trouble where all names are known beforehand.
    /// </summary>
    /// <param name="name">1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Ends the waiting.</param>
    /// <exception cref="MembershipException">It would wait for itself (<see cref="MembershipException.Word"/> is <c>LOCK_DEADLOCK</c>), or this lock is lost.</exception>
    public async Task<HeldLock> AcquireAlsoAsync(string name, CancellationToken cancellationToken = default)
    {
        LockClient.CheckName(name);
        if (!IsHeld) throw Gone();
        var wish = new LockWish(name, V1.LockMode.Exclusive) { FirstOfWork = Asked.Wish.FirstOfWork > 0 ? Asked.Wish.FirstOfWork : _request };
        var outcome = await _session.AcquireAsync([wish], cancellationToken).ConfigureAwait(false);
        return outcome.Refused is { } refused ? throw LockClient.Failure(name, refused) : outcome.Held is [var held] ? held : throw Gone();
    }

    /// <summary>Gives the lock back. Returns at once. The program keeps it until somebody else asks for it, so that taking it again costs no message.</summary>
    public ValueTask DisposeAsync()
    {
        _session.Release(_request, this);
        return ValueTask.CompletedTask;
    }

    /// <summary>A token like <see cref="Lost"/> that callbacks on <see cref="Lost"/> cannot delay.</summary>
    internal CancellationToken NewLostToken()
    {
        var source = new CancellationTokenSource();
        return TryCancelOnLoss(source) ? source.Token : new CancellationToken(canceled: true);
    }

    /// <summary>Cancels the source when this lock is lost. False: it is lost already.</summary>
    internal bool TryCancelOnLoss(CancellationTokenSource source) => _session.TryCancelOnLoss(_request, this, source);

    private MembershipException Gone() => new(MembershipReason.NotPossibleNow, $"Lock {Name}: this program does not have it any more.");
}
