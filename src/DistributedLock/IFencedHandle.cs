using Medallion.Threading;
using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>A DistributedLock handle with a fencing token.</summary>
public interface IFencedHandle : IDistributedSynchronizationHandle
{
    /// <summary>The <see cref="HeldLock.FencingToken"/> of the lock. An upgrade to a write lock increases the token.</summary>
    /// <remarks>Tokens exceed 2^53. Send and store them as 64-bit integers or as strings.</remarks>
    ulong FencingToken { get; }

    /// <inheritdoc cref="HeldLock.IsHeld"/>
    bool IsHeld { get; }
}
