using Membership.Totem;

namespace Membership.Dlm;

/// <summary>What locks ask of their surroundings.</summary>
public interface ILockEffects
{
    /// <summary>Order this for the table of locks. Returns its number; 0: too many are under way.</summary>
    ulong SubmitLockOperation(ReadOnlySpan<byte> operation, WhoWaits whoWaits = WhoWaits.Anybody);

    /// <summary>A session of this node has to hear this.</summary>
    void LockNews(in LockNews news);

    /// <summary>For the history: what a lost daemon's programs had others may have.</summary>
    void LocksFreed(FreedLocks freed)
    {
    }
}
