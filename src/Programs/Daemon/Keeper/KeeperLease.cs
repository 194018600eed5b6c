using Membership.KeeperContract;

namespace Membership.Daemon.Keeper;

/// <summary>Writes the lease into the page that the keeper reads. Only <see cref="HasPage"/> may be used off the ring thread.</summary>
internal sealed class KeeperLease : IDisposable
{
    private volatile LeasePage? _page;
    private long _expiry;
    private bool _isExtending;
    private bool _isFinal;

    /// <summary>Whether the daemon has opened a keeper's directory.</summary>
    public bool HasPage => _page is not null;

    /// <summary>Whether the lease in the page, which may be that of the previous daemon, has not expired.</summary>
    public bool IsValid => _page?.ReadDeadline() > LeasePage.MonotonicNowNs;

    public void Attach(LeasePage page) => _page = page;

    /// <summary>Returns the command, tied to the present lease if it needs one.</summary>
    public KeeperCommand Bind(KeeperCommand command) => _page is { } page ? command.BindToLease(page.ExpiryCount, !IsValid) : command;

    /// <summary>Records the time until which this node may hold its resources, in CLOCK_MONOTONIC nanoseconds.</summary>
    public void Renew(long until)
    {
        _expiry = until;
        if (_isExtending && !_isFinal) _page?.WriteDeadline(until);
    }

    /// <summary>Starts passing renewals to the keeper. Returns false if that has happened before, or the lease is final.</summary>
    /// <remarks>
    /// Until then, the previous daemon's lease is left to run out. A resource that the other members do not know of may be assigned to
    /// another node, so it must stop here.
    /// </remarks>
    public bool TryBeginExtending()
    {
        if (_isExtending || _isFinal) return false;
        if (_expiry > 0) _page?.WriteDeadline(_expiry);
        _isExtending = true;
        return true;
    }

    /// <summary>Writes a last lease, so that the resources keep running after this daemon exits. Later renewals are ignored.</summary>
    /// <param name="until">The expiry, in CLOCK_MONOTONIC nanoseconds.</param>
    public void WriteFinal(long until)
    {
        _isFinal = true;
        _page?.WriteDeadline(until);
    }

    public void Dispose() => _page?.Dispose();
}
