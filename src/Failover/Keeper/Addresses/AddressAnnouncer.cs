using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using Membership.Keeper.Routers;

namespace Membership.Keeper.Addresses;

/// <summary>Announces a virtual IP to its neighbours, and detects and handles other hosts that claim it.</summary>
/// <param name="isRemoved">Whether an operator has removed the address during a hold.</param>
[SuppressMessage("Design", "CA1001", Justification = "Close disposes _neighbours.")]
internal sealed class AddressAnnouncer(
    IPAddress address, AddressGuardHandle guard, RouterSeat router, ContestedAddresses contested, Func<bool> isRemoved, TimeProvider time,
    Action<string> log)
{
    /// <summary>
    /// The delays between repeats of an announcement. Neighbours may miss one, switches may learn late, and another host may serve the
    /// address a little longer.
    /// </summary>
    private static readonly TimeSpan[] AnnouncementDelays =
    [
        TimeSpan.FromSeconds(0.1), TimeSpan.FromSeconds(0.15), TimeSpan.FromSeconds(0.25), TimeSpan.FromSeconds(1.5),
        TimeSpan.FromSeconds(6),
    ];

    /// <summary>The interval of periodic announcements, which correct clients that have learned a wrong MAC address.</summary>
    private static readonly TimeSpan PeriodicAnnounceInterval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// A claim by another host within this time after the start may be a late reply to the probe. If that host replies to further
    /// probes, it had the address first.
    /// </summary>
    private static readonly TimeSpan LateReplyWindow = TimeSpan.FromSeconds(1);

    /// <summary>
    /// A claim is void after this many unicast probes without a reply. A reply to a broadcast proves no live host, because a network with
    /// ARP suppression gives it from a cache. It leaves unicast probes to the host (RFC 9161).
    /// </summary>
    private const int VerifyingProbes = 3;

    /// <summary>
    /// How long to wait for a reply to the duplicate address probe. Slower replies are handled by <see cref="LateReplyWindow"/>.
    /// </summary>
    private static readonly TimeSpan ProbeReplyTimeout = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan ProbeRetryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The longest wait for the previous owner to release the address. No timing profile has a longer lease.</summary>
    private static readonly TimeSpan PreviousOwnerWaitMax = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The interval between announcements during an address conflict, so that two competing hosts do not flood the network.
    /// </summary>
    private static readonly TimeSpan ConflictAnnounceInterval = TimeSpan.FromSeconds(1);

    /// <summary>The interval for probing a conflicting host, so that the address is announced as soon as that host releases it.</summary>
    private static readonly TimeSpan ConflictProbeInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// A conflict that lasts longer than this will probably last for days, so probing slows to <see cref="ConflictAnnounceInterval"/>.
    /// </summary>
    private static readonly TimeSpan FastProbeDuration = TimeSpan.FromMinutes(1);

    /// <summary>How long an address conflict is reported after the other host's last claim.</summary>
    private static readonly TimeSpan ConflictReportDuration = TimeSpan.FromSeconds(5);

    private readonly AsyncSignal _mustAnnounce = new(time);
    private NeighbourChannel? _neighbours;   // Null if the interface has no MAC address.
    private volatile ConflictClaim? _latestConflictClaim;    // The latest claim by another host.
    private volatile ConflictClaim? _doubtedClaim;   // The latest claim just after the start, or of a host that answers no probe.
    private volatile bool _isVerifyingClaim;
    private volatile bool _hasLostConflict;
    private Task? _lateReplyWait;
    private Action _onConflict = static () => { };

    private sealed record ConflictClaim(string Mac, long At);

    /// <summary>The network answers for every address, so the address is only announced, and never probed for or defended.</summary>
    public bool IgnoresClaims { get; init; }

    public string? AddressConflict =>
        _latestConflictClaim is { } claim && time.GetElapsedTime(claim.At) < ConflictReportDuration
            ? $"address conflict: {claim.Mac} also claims {address}"
            : null;

    /// <summary>The address has been given up, because another host has it.</summary>
    public bool HasLostConflict => _hasLostConflict;

    public void OnAddressConflict(Action callback) => _onConflict = callback;

    public void RequestAnnouncement() => _mustAnnounce.Set();

    /// <summary>Announces the address once. The caller must have just checked the lease, because the guard does not filter this.</summary>
    public void AnnounceNow() => SendOrLogFailure(static neighbours => neighbours.AnnounceAddress());

    public void Open(NeighbourListenerPool listenerPool, HostInterface nic, VirtualMac? mac)
    {
        try
        {
            if (nic.Mac.Length > 0) _neighbours = new NeighbourChannel(listenerPool, nic, address) { VirtualMac = mac };
        }
        catch (SocketException e)
        {
            throw new ResourceException($"cannot listen for ARP or neighbour discovery messages on {nic.Name}: {e.Message}");
        }
    }

    public void Close() => _neighbours?.Dispose();

    /// <summary>Sends the duplicate address probe. The task completes when a prompt reply is no longer expected.</summary>
    public Task ProbeAsync(CancellationToken cancellationToken)
    {
        // The previous master answers for the address until this node advertises.
        if (_neighbours is null || IgnoresClaims || router.IsDisplacing) return Task.CompletedTask;
        SendOrLogFailure(static neighbours => neighbours.SendProbe());
        _lateReplyWait = contested.Contains(address) ? Task.Delay(LateReplyWindow, time, cancellationToken) : null;
        return Task.Delay(ProbeReplyTimeout, time, cancellationToken);
    }

    /// <summary>Returns true if the probe has left no doubt. Otherwise <see cref="WaitUntilAddressFreeAsync"/> decides.</summary>
    public bool IsAddressFree() => IgnoresClaims || (!contested.Contains(address) && _neighbours?.HasClaim() != true);

    /// <summary>
    /// Waits until no other host responds for the address. The wait is limited to one lease, the longest that a previous owner can respond
    /// after a suspend and resume.
    /// </summary>
    /// <returns>False if a router outside the cluster turns out to be the master.</returns>
    public async Task<bool> WaitUntilAddressFreeAsync(HostInterface nic, CancellationToken cancellationToken)
    {
        if (_neighbours is not { } neighbours) return true;
        await (_lateReplyWait ?? Task.CompletedTask);
        var startedAt = time.GetTimestamp();
        var lease = TimeSpan.FromMilliseconds(guard.RemainingLeaseMs);
        var waitMax = lease < PreviousOwnerWaitMax ? lease : PreviousOwnerWaitMax;
        var claimants = neighbours.TakeConflictingMacs();
        for (var isFirst = true; claimants.Count > 0 && !router.IsDisplacing; isFirst = false)
        {
            var doubted = claimants[^1];
            claimants = await FindLiveHostsAsync(neighbours, claimants, cancellationToken);
            if (claimants is not [.., var claimant])
            {
                if (isFirst) log($"{doubted} claimed {address}, but answers no unicast probe; taking the address");
            }
            else if (time.GetElapsedTime(startedAt) > waitMax && !router.IsDisplacing)
                return router.TryDeferToEqual() ? false : throw GiveUp(nic, claimant);
            else if (isFirst)
                log($"{address} is still in use by {claimant} on {nic.Name}; waiting up to {waitMax.TotalSeconds:0.#} s for that host to "
                    + $"release it");
        }

        contested.Remove(address);
        return true;
    }

    /// <summary>Probes each claimant by unicast, and returns the hosts that claim the address meanwhile.</summary>
    private async Task<List<string>> FindLiveHostsAsync(
        NeighbourChannel neighbours, List<string> claimants, CancellationToken cancellationToken)
    {
        for (var probe = 1; probe <= VerifyingProbes; probe++)
        {
            foreach (var claimant in claimants.Distinct()) SendOrLogFailure(each => each.SendProbe(claimant));
            await Task.Delay(probe < VerifyingProbes ? ProbeRetryInterval : GetReplyWait(ProbeRetryInterval), time, cancellationToken);
            if (neighbours.TakeConflictingMacs() is [_, ..] live) return live;
        }

        return [];
    }

    /// <summary>Allows for a host that has replied late before. Otherwise every retry of the start would take its clients again.</summary>
    private TimeSpan GetReplyWait(TimeSpan usual) => contested.Contains(address) ? LateReplyWindow : usual;

    private ResourceException GiveUp(HostInterface nic, string claimant)
    {
        _hasLostConflict = true;
        return new($"address conflict: {address} is already in use on the network of {nic.Name} by host {claimant}. "
            + $"Remove it from that host, or choose another address. If the network itself answers for every address, set "
            + "conflict_check: false");
    }

    public async Task AnnounceAsync(CancellationToken stopping)
    {
        for (var announcements = 0; ; announcements++)
        {
            var isRequested = await _mustAnnounce.TryWaitAsync(
                announcements < AnnouncementDelays.Length ? AnnouncementDelays[announcements] : PeriodicAnnounceInterval, stopping);
            if (stopping.IsCancellationRequested) return;
            if (isRequested)
            {
                announcements = -1;
                // A conflicting host replies to the probe, which starts the conflict handling. A cached reply must not confirm a claim.
                var isInDoubt = _doubtedClaim is { } claim && time.GetElapsedTime(claim.At) < 2 * LateReplyWindow;
                if (!IgnoresClaims && !isInDoubt) SendOrLogFailure(static neighbours => neighbours.SendProbe());
            }

            AnnounceIfLeased();
        }
    }

    /// <summary>
    /// Handles address conflicts. Another host's claim diverts traffic until this node announces the address again, and clients keep using
    /// that host even after it releases the address.
    /// </summary>
    public async Task WatchConflictsAsync(HostInterface nic, long? takenAt, CancellationToken stopping)
    {
        if (IgnoresClaims || _neighbours is not { } neighbours) return;
        ConflictClaim? unverified = null;
        while (await neighbours.WaitForConflictingMacAsync(stopping) is { } claimant)
        {
            if (isRemoved() || router.IsYielding || guard.RemainingLeaseMs == 0) continue;
            if (router.IsDisplacing)
            {
                // The election ends this conflict.
                AnnounceIfLeased();
                await Task.Delay(ConflictProbeInterval, time, stopping);
                continue;
            }

            // A host that replied late to the first probe replies equally late to the verifying ones.
            var isVerified = unverified?.Mac == claimant && time.GetElapsedTime(unverified.At) < LateReplyWindow;
            if (isVerified || (takenAt is { } since && time.GetElapsedTime(since) < LateReplyWindow))
            {
                if (isVerified || await VerifyClaimAsync(neighbours, claimant, stopping))
                {
                    contested.Add(address);
                    throw GiveUp(nic, claimant);
                }

                unverified = new ConflictClaim(claimant, time.GetTimestamp());
                log($"{claimant} claimed {address} just after the start; the address stays on this node unless that host answers a probe");
                AnnounceIfLeased();
                continue;
            }

            AnnounceIfLeased();
            var isNewConflict = AddressConflict is null;
            if (await DefendAddressAsync(neighbours, claimant, stopping)) RequestAnnouncement();
            else await HandleSilentClaimAsync(claimant, isNewConflict, stopping);
        }
    }

    /// <summary>
    /// Returns whether the host promptly confirms its claim. One claim proves nothing: a keeper that froze after checking its lease sends
    /// its announcement when it thaws. Nothing is announced meanwhile, because the host may be the rightful holder.
    /// </summary>
    private async Task<bool> VerifyClaimAsync(NeighbourChannel neighbours, string claimant, CancellationToken stopping)
    {
        (_doubtedClaim, _isVerifyingClaim) = (new ConflictClaim(claimant, time.GetTimestamp()), true);
        for (var probe = 1; probe <= VerifyingProbes; probe++)
        {
            SendOrLogFailure(each => each.SendProbe(claimant));
            await Task.Delay(ProbeRetryInterval, time, stopping);
            // What arrives during the first interval may be a duplicate of the claim.
            if (neighbours.TakeConflictingMac() == claimant && probe > 1 && guard.RemainingLeaseMs > 0) return true;
        }

        _isVerifyingClaim = false;
        return false;
    }

    /// <summary>
    /// Probes the conflicting host and re-announces the address until that host stops replying. Returns false if it never replied.
    /// </summary>
    private async Task<bool> DefendAddressAsync(NeighbourChannel neighbours, string claimant, CancellationToken stopping)
    {
        var startedAt = time.GetTimestamp();
        var announcedAt = startedAt;
        for (var hasReplied = false; ; hasReplied = true)
        {
            RecordConflict(claimant);
            SendOrLogFailure(each => each.SendProbe(claimant));
            await Task.Delay(
                time.GetElapsedTime(startedAt) < FastProbeDuration ? ConflictProbeInterval : ConflictAnnounceInterval, time, stopping);
            if (guard.RemainingLeaseMs == 0 || neighbours.TakeConflictingMac() is not { } again) return hasReplied;
            claimant = again;
            if (time.GetElapsedTime(announcedAt) < ConflictAnnounceInterval) continue;
            AnnounceIfLeased();
            announcedAt = time.GetTimestamp();
        }
    }

    /// <summary>
    /// The host may have diverted clients and released the address before the first probe, so the announcements are repeated. It may also
    /// ignore probes and keep claiming the address, so they are repeated only once in a conflict.
    /// </summary>
    private Task HandleSilentClaimAsync(string claimant, bool isNewConflict, CancellationToken stopping)
    {
        if (isNewConflict)
        {
            _doubtedClaim = new ConflictClaim(claimant, time.GetTimestamp());
            RequestAnnouncement();
        }

        return Task.Delay(ConflictAnnounceInterval, time, stopping);
    }

    private void RecordConflict(string claimant)
    {
        var isNew = AddressConflict is null;
        _latestConflictClaim = new ConflictClaim(claimant, time.GetTimestamp());
        if (!isNew) return;
        log($"address conflict: {address} is active on this node, but {claimant} also claims it; "
            + $"announcing it repeatedly until that host stops");
        _onConflict();
    }

    private void AnnounceIfLeased()
    {
        // Outgoing ARP frames bypass the nftables guard. A keeper that was frozen must not announce an address that has moved to another
        // node, so the lease is checked last.
        if (!_isVerifyingClaim && !isRemoved() && !router.IsYielding && guard.RemainingLeaseMs > 0) AnnounceNow();
    }

    /// <summary>
    /// Sends a probe or announcement, and only logs a failure. If the interface is gone, <see cref="IpResource"/> reports that.
    /// </summary>
    private void SendOrLogFailure(Action<NeighbourChannel> send)
    {
        try
        {
            if (_neighbours is { } neighbours) send(neighbours);
        }
        catch (SocketException e)
        {
            log($"cannot send a probe or announcement for {address}: {e.Message}");
        }
    }
}
