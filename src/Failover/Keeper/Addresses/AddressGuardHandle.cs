using System.Net;
using System.Threading.Channels;

namespace Membership.Keeper.Addresses;

/// <summary>A virtual IP in a guard, with its virtual MAC address if it has one.</summary>
internal sealed record GuardedAddress(IPAddress Address, GuardedMac? Mac = null);

/// <summary>One virtual IP's handle to the shared nftables guard that blocks it when the lease expires.</summary>
internal sealed class AddressGuardHandle(IPAddress address, AddressGuard guard, AddressGuardWorker worker)
{
    private readonly Channel<AddressGuard> _nextGuard =
        Channel.CreateBounded<AddressGuard>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });

    private volatile AddressGuard _guard = guard;

    /// <summary>The virtual MAC address that is guarded with the address. Set it before the guard is installed.</summary>
    public GuardedMac? Mac { get; set; }

    /// <summary>
    /// The milliseconds for which the address may still pass traffic on this node, or 0 if the lease has expired. Makes no system call.
    /// </summary>
    public long RemainingLeaseMs => _guard.RemainingLeaseMs;

    /// <summary>Marks the lease as expired. The kernel blocks the address at the same moment on its own, through the timeout.</summary>
    public void MarkExpired() => _guard.MarkExpired();

    /// <summary>Adds the address to the guard. Only after this completes may the address be configured on an interface.</summary>
    /// <exception cref="ResourceException">The kernel rejected the guard, or the lease has expired.</exception>
    public Task InstallAsync() => _guard.RemainingLeaseMs > 0
        ? ChangeAsync(_guard, isWanted: true)
        : throw new ResourceException("the lease expired before the address's nftables guard was installed");

    /// <summary>Has <see cref="MaintainAsync"/> move the address to the guard of the current lease, which has this expiry count.</summary>
    public void Reopen(long expiryCount) => _nextGuard.Writer.TryWrite(worker.GetGuard(expiryCount));

    /// <summary>Carries out <see cref="Reopen"/> until it is cancelled, or the kernel rejects an update of the guard.</summary>
    /// <param name="onReopened">Called when the address passes traffic again.</param>
    /// <exception cref="ResourceException">The guard has failed. The message gives the reason.</exception>
    public async Task MaintainAsync(Action onReopened, CancellationToken cancellationToken)
    {
        while (true)
        {
            var previous = _guard;
            var reopening = _nextGuard.Reader.ReadAsync(CancellationToken.None).AsTask().WaitAsync(cancellationToken);
            if (await Task.WhenAny(previous.Failed, reopening) != reopening) throw new ResourceException(await previous.Failed);
            if (reopening.IsCanceled) return;

            // The closed guard blocks the address until the next one covers it.
            var next = await reopening;
            await ChangeAsync(next, isWanted: true);
            _guard = next;
            await ChangeAsync(previous, isWanted: false);
            onReopened();
        }
    }

    /// <summary>Removes the address from the guard.</summary>
    /// <exception cref="ResourceException">The address could not be removed.</exception>
    public Task RemoveAsync() => ChangeAsync(_guard, isWanted: false);

    private Task ChangeAsync(AddressGuard target, bool isWanted) =>
        worker.ChangeAddressesAsync(target, [new GuardedAddress(address, Mac)], isWanted);
}
