namespace Membership.Client;

/// <summary>Calls for a piece of work that one thread at a time does: whoever calls while nobody is at it does it himself, and no call is missed.</summary>
/// <param name="isTaken">True: somebody is taken to be at it already.</param>
internal sealed class WorkCalls(bool isTaken)
{
    private long _calls = isTaken ? 1 : 0;   // 32 bits would wrap around to "idle" under a load that never pauses

    /// <summary>There is something to do. True: it is for the caller to do, in rounds until <see cref="TryEnd"/>.</summary>
    public bool Call() => Interlocked.Increment(ref _calls) == 1;

    /// <summary>Begins a round, before the look at what there is to do; to be given to <see cref="TryEnd"/>.</summary>
    public long BeginRound() => Volatile.Read(ref _calls);

    /// <summary>The round has left nothing to do. False: there was a call since it began, so another one is needed.</summary>
    public bool TryEnd(long round) => Interlocked.CompareExchange(ref _calls, 0, round) == round;
}
