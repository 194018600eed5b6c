using System.Net;
using Membership.Keeper.Resources;
using Membership.Keeper.Routers;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>Carries a running virtual IP through changes of its interface: a lost carrier, and the work of a network service.</summary>
/// <param name="announce">Announces the address to the network.</param>
internal sealed class AddressWatcher(
    IPAddress address, AddressAssignment assignment, InterfaceMonitor interfaces, AddressGuardHandle guard, RouterSeat router,
    RunContext run, Action announce)
{
    /// <summary>Avoids a busy loop if something keeps removing the address.</summary>
    private static readonly TimeSpan RestorationPause = TimeSpan.FromMilliseconds(50);

    private CarrierLoss? _loss;
    private LeaseExpiryPolicy? _policyAtLoss;
    private long? _lastWithoutCarrier;
    private long? _restoredAt;
    private bool _hadHostAddress;
    private bool _owesAnnouncement;

    private HostInterface Interface => assignment.Interface;

    /// <summary>Repairs what it can. Returns false if it must be called again after <see cref="CarrierLoss.CheckInterval"/>.</summary>
    /// <exception cref="ResourceException">The address has failed.</exception>
    public bool Settle()
    {
        var wasWaiting = assignment.AwaitsHostAddress();
        var hasCarrier = CheckCarrier();
        var isPresent = interfaces.HasAddress(Interface, address);
        _hadHostAddress |= assignment.HasHostAddress;

        // If NetworkManager finds an address on an interface that it has cleared for a lost carrier, it never configures that again.
        var awaitsNetworkService = !hasCarrier
            || (_hadHostAddress && !assignment.HasHostAddress && IsRecent(_lastWithoutCarrier, AddressAssignment.HostAddressTimeout));
        var errno = isPresent ? assignment.Arrange() : awaitsNetworkService ? 0 : Restore();

        // NetworkManager turns IPv6 off on an interface between two activations.
        if (errno != 0 && interfaces.HasCarrier(Interface) && !assignment.AwaitsHostAddress())
            throw new ResourceException($"another program changed {Interface.Name}, and it cannot be restored: {Libc.Describe(errno)}");
        var isUsable = hasCarrier && isPresent && errno == 0 && (!_owesAnnouncement || guard.RemainingLeaseMs > 0);
        if (isUsable && _owesAnnouncement) announce();
        _owesAnnouncement = !isUsable;
        return isUsable && !wasWaiting;
    }

    private bool CheckCarrier()
    {
        if (interfaces.HasCarrier(Interface))
        {
            if (_loss is not null) run.Log($"interface {Interface.Name} has a carrier again");
            _loss = null;
            return true;
        }

        if (_loss is null)
        {
            run.Log($"interface {Interface.Name} has lost its carrier");
            (_loss, _policyAtLoss) = (new CarrierLoss(run.Time), run.GetExpiryPolicy());
        }
        else if (IsRecent(_lastWithoutCarrier, CarrierLoss.CheckInterval / 2))
        {
            return false;   // A lease that has not shrunk yet would look renewed.
        }

        // The daemon does not know whether a router outside the cluster is better off.
        _lastWithoutCarrier = run.Time.GetTimestamp();
        if (_loss.HasFailed(router.HasRouter ? _policyAtLoss : run.GetExpiryPolicy(), guard.RemainingLeaseMs))
            throw new ResourceException($"interface {Interface.Name} lost its carrier (link down)");
        return false;
    }

    /// <summary>Network services remove addresses that are not theirs. That is no failure, because the guard has stayed in place.</summary>
    private int Restore()
    {
        if (guard.RemainingLeaseMs == 0 || IsRecent(_restoredAt, RestorationPause)) return 0;
        _restoredAt = run.Time.GetTimestamp();
        var errno = assignment.Add();
        if (errno == 0) run.Log($"restored {address} after another program removed it from {Interface.Name}");
        return errno == Libc.Eexist ? 0 : errno;
    }

    private bool IsRecent(long? timestamp, TimeSpan limit) => timestamp is { } then && run.Time.GetElapsedTime(then) < limit;
}
