using Medallion.Threading;

namespace Membership.DistributedLock;

/// <summary>Gives access to the fencing token through DistributedLock's handle interface.</summary>
public static class FencedHandleExtensions
{
    /// <summary>Returns the handle's <see cref="IFencedHandle.FencingToken"/>.</summary>
    /// <exception cref="NotSupportedException">The handle belongs to another provider, or combines several locks.</exception>
    public static ulong GetFencingToken(this IDistributedSynchronizationHandle handle)
    {
        ArgumentNullException.ThrowIfNull(handle);
        return handle is IFencedHandle fenced
            ? fenced.FencingToken
            : throw new NotSupportedException(
                $"{handle.GetType().Name} has no fencing token. Acquire each lock separately from a Membership provider.");
    }
}
