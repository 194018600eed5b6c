namespace Membership.Client;

/// <summary>
/// A lock-free gate for work that one thread at a time performs. A thread that signals while the gate is idle does the work itself, and no
/// signal is lost.
/// </summary>
/// <param name="startsBusy">True to start in the busy state, as if a thread were already doing the work.</param>
internal sealed class SingleWorkerGate(bool startsBusy)
{
    private long _signalCount = startsBusy ? 1 : 0;   // 64 bits, because 32 would wrap around to "idle" under continuous load.

    /// <summary>
    /// Signals that there is work. Returns true if the caller must do it, in rounds until <see cref="TryReturnToIdle"/> succeeds.
    /// </summary>
    public bool SignalAndTryEnter() => Interlocked.Increment(ref _signalCount) == 1;

    /// <summary>Starts a round. Call it before checking for work, and pass the result to <see cref="TryReturnToIdle"/>.</summary>
    public long BeginRound() => Volatile.Read(ref _signalCount);

    /// <summary>
    /// Tries to return to idle after a round. Returns false if a signal arrived during the round, so that another round is needed.
    /// </summary>
    public bool TryReturnToIdle(long round) => Interlocked.CompareExchange(ref _signalCount, 0, round) == round;
}
