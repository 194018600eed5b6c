using System.Net;

namespace Membership.Keeper.Addresses;

/// <summary>A virtual IP in a guard, with its virtual MAC address if it has one.</summary>
internal sealed record GuardedAddress(IPAddress Address, GuardedMac? Mac = null);

/// <summary>One virtual IP's handle to the shared nftables guard that blocks it when the lease expires.</summary>
internal sealed class AddressGuardHandle(IPAddress address, AddressGuard guard, AddressGuardWorker worker)
{
    /// <summary>The virtual MAC address that is guarded with the address. Set it before the guard is installed.</summary>
    public GuardedMac? Mac { get; set; }

    /// <summary>
    /// The milliseconds for which the address may still pass traffic on this node, or 0 if the lease has expired. Makes no system call.
    /// </summary>
    public long RemainingLeaseMs => guard.RemainingLeaseMs;

    /// <summary>Marks the lease as expired. The kernel blocks the address at the same moment on its own, through the timeout.</summary>
    public void MarkExpired() => guard.MarkExpired();

    /// <summary>Adds the address to the guard. Only after this completes may the address be configured on an interface.</summary>
    /// <exception cref="ResourceException">The kernel rejected the guard, or the lease has expired.</exception>
    public Task InstallAsync() =>
        guard.RemainingLeaseMs > 0
            ? worker.ChangeAddressesAsync(guard, [new GuardedAddress(address, Mac)], isWanted: true)
            : throw new ResourceException("the lease expired before the address's nftables guard was installed");

    /// <summary>Waits until the kernel rejects an update of the guard, then throws.</summary>
    /// <exception cref="ResourceException">The guard has failed. The message gives the reason.</exception>
    public async Task ThrowOnFailureAsync(CancellationToken cancellationToken) =>
        throw new ResourceException(await guard.Failed.WaitAsync(cancellationToken));

    /// <summary>Removes the address from the guard.</summary>
    /// <exception cref="ResourceException">The address could not be removed.</exception>
    public Task RemoveAsync() => worker.ChangeAddressesAsync(guard, [new GuardedAddress(address, Mac)], isWanted: false);
}
