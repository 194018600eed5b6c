using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using Membership.Keeper.Addresses;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>The <c>ip</c> resource type: a virtual IP that passes traffic on this node only while the lease is valid, even if the keeper freezes or dies.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer, so it holds nothing to free. StopAsync disposes _neighbours.")]
internal sealed class IpResource : IResource
{
    /// <summary>The delays between repeats of an announcement. Neighbours may miss one, switches may learn late, and another host may serve the address a little longer.</summary>
    private static readonly TimeSpan[] Repetitions = [TimeSpan.FromSeconds(0.1), TimeSpan.FromSeconds(0.15), TimeSpan.FromSeconds(0.25), TimeSpan.FromSeconds(1.5), TimeSpan.FromSeconds(6)];

    /// <summary>The interval of periodic announcements, which correct clients that have learned a wrong MAC address.</summary>
    private static readonly TimeSpan Refresh = TimeSpan.FromMinutes(1);

    /// <summary>A claim by another host within this time after the start counts as a late reply to the probe: that host had the address first.</summary>
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(1);

    /// <summary>How long to wait for a reply to the duplicate address probe. Slower replies are handled by <see cref="AnswerLimit"/>.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(50);

    /// <summary>The longest wait for the previous owner to release the address. No timing profile has a longer lease.</summary>
    private static readonly TimeSpan PatienceMax = TimeSpan.FromSeconds(5);

    /// <summary>The interval between announcements during an address conflict, so that two competing hosts do not flood the network.</summary>
    private static readonly TimeSpan InsistPace = TimeSpan.FromSeconds(1);

    /// <summary>The interval for probing a conflicting host, so that the address is announced as soon as that host releases it.</summary>
    private static readonly TimeSpan LookPace = TimeSpan.FromMilliseconds(100);

    /// <summary>A conflict that lasts longer than this will probably last for days, so probing slows to <see cref="InsistPace"/>.</summary>
    private static readonly TimeSpan SoonOver = TimeSpan.FromMinutes(1);

    /// <summary>How long an address conflict is reported after the other host's last claim.</summary>
    private static readonly TimeSpan ClaimedFor = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RemovalPace = TimeSpan.FromMilliseconds(50);

    private readonly IPAddress _address;
    private int _prefixLength;         // If not configured, 0 until the interface is known.
    private readonly string? _interface;
    private readonly Cards _cards;
    private readonly LeasedGuard _guard;
    private readonly Segments _segments;
    private readonly Action<string> _say;
    private readonly CancellationTokenSource _over = new();
    private readonly SemaphoreSlim _mustAnnounce = new(0);
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Neighbours? _neighbours;   // Null if the interface has no MAC address.
    private NetworkCard? _card;        // Set once the address may be configured on it.
    private bool _isGuarded;
    private volatile Claim? _claim;    // The latest claim by another host.
    private Action _rivalCame = static () => { };
    private Task _work = Task.CompletedTask;

    private sealed record Claim(string By, long At);

    /// <param name="cards">The host's network interfaces.</param>
    /// <param name="guard">Creates the handle to the nftables guard for an address.</param>
    /// <param name="segments">The shared sockets for announcing addresses and detecting conflicts.</param>
    /// <param name="say">Writes a message to the keeper's log.</param>
    public IpResource((IPAddress Address, int PrefixLength, string? Interface) settings, Cards cards, Func<IPAddress, LeasedGuard> guard, Segments segments, Action<string> say)
    {
        (_address, _prefixLength, _interface) = settings;
        (_cards, _guard, _segments, _say) = (cards, guard(_address), segments, say);
    }

    public TimeSpan? CheckInterval => null;

    public TimeSpan StartLimit => TimeSpan.MaxValue;

    public Task<string> Ended => _ended.Task;

    public ProcessKey? Trace => null;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        var card = FindCard();
        if (!_cards.HasCarrier(card)) throw new ResourceException($"interface {card.Name} has no carrier (link down)");
        NetworkRights.Expect();
        // Check this before installing the guard, which would otherwise block one of the host's own addresses.
        if (_cards.Owner(_address) is { } owner) throw new ResourceException($"{_address} is already configured on {owner.Name}; remove it from the host's own network configuration");
        OpenNeighbours(card);
        // Install the guard before adding the address, which must never pass traffic unguarded.
        Send(neighbours => neighbours.Ask());
        var answers = Task.Delay(_neighbours is null ? TimeSpan.Zero : AnswerTime, cancellationToken);
        await _guard.MakeAsync();
        _isGuarded = true;
        await answers;
        await OthersAreSilentAsync(card, cancellationToken);
        if (_guard.RestMilliseconds == 0) throw new ResourceException("the lease expired before the address could be added");
        if (_cards.Add(card, _address, _prefixLength) is not 0 and var errno) throw new ResourceException($"cannot add {_address} to {card.Name}: {Posix.Describe(errno)}");
        _card = card;
        if (_guard.RestMilliseconds == 0) throw new ResourceException("the lease expired before the address became active");
        Send(neighbours => neighbours.Announce());   // Announce immediately: until then, clients send to the previous owner.
        Keep(card, TimeProvider.System.GetTimestamp());
    }

    public void Adopt(ProcessKey? trace)
    {
        _isGuarded = true;
        try
        {
            var card = _card = FindCard();
            OpenNeighbours(card);
            // Do not restore a missing address. It may have been stopped and moved to another node before the state file was updated.
            if (_cards.Has(card, _address) && _cards.Amend(card, _address, _prefixLength) == 0) Keep(card, takenAt: null);
            else _ended.TrySetResult($"{_address} is no longer configured on {card.Name}");
        }
        catch (ResourceException e)
        {
            _ended.TrySetResult(e.Message);
        }
    }

    public Task<HealthFinding> CheckAsync(CancellationToken cancellationToken) => Task.FromResult(HealthFinding.Works);

    public string? Rival => _claim is { } claim && TimeProvider.System.GetElapsedTime(claim.At) < ClaimedFor ? $"address conflict: {claim.By} also claims {_address}" : null;

    public void OnRival(Action came) => _rivalCame = came;

    public void Announce()
    {
        if (_mustAnnounce.CurrentCount == 0) _mustAnnounce.Release();   // Concurrent requests are coalesced into one or two announcements.
    }

    public bool IsPossible
    {
        get
        {
            try
            {
                return _cards.HasCarrier(FindCard()) && _cards.Owner(_address) is null;
            }
            catch (ResourceException)
            {
                return false;   // The interface does not exist.
            }
        }
    }

    public async Task StopAsync(TimeSpan limit)
    {
        // Remove the address as late as possible: clients see an outage from then until the next node has it.
        await _over.CancelAsync();
        await _work;
        if (_card is { } card)
        {
            while (_cards.Remove(card, _address, _prefixLength) is not (0 or Posix.Eaddrnotavail or Posix.Enodev)) await Task.Delay(RemovalPace);
        }

        if (_isGuarded) await _guard.RemoveAsync();
        _neighbours?.Dispose();
    }

    /// <remarks>This only marks the guard as expired. <see cref="StopAsync"/> removes the address.</remarks>
    public void LetGo() => _guard.LetGo();

    private NetworkCard FindCard()
    {
        var card = _interface is null ? _cards.Towards(_address) : _cards.Named(_interface);
        if (_prefixLength == 0) _prefixLength = _cards.PrefixLengthOf(card, _address);
        return card;
    }

    private void OpenNeighbours(NetworkCard card)
    {
        try
        {
            if (card.Hardware.Length > 0) _neighbours = new Neighbours(_segments, card, _address);
        }
        catch (SocketException e)
        {
            throw new ResourceException($"cannot listen for ARP or neighbour discovery messages on {card.Name}: {e.Message}");
        }
    }

    /// <summary>Waits until no other host responds for the address. The wait is limited to one lease, the longest that a previous owner can respond after a suspend and resume.</summary>
    private async Task OthersAreSilentAsync(NetworkCard card, CancellationToken cancellationToken)
    {
        if (_neighbours is not { } neighbours) return;
        var began = TimeProvider.System.GetTimestamp();
        var lease = TimeSpan.FromMilliseconds(_guard.RestMilliseconds);
        var patience = lease < PatienceMax ? lease : PatienceMax;
        for (var isFirst = true; neighbours.Claimant() is { } claimant; isFirst = false)
        {
            if (TimeProvider.System.GetElapsedTime(began) > patience) throw IsTaken(card, claimant);
            if (isFirst) _say($"{_address} is still in use by {claimant} on {card.Name}; waiting up to {patience.TotalSeconds:0.#} s for that host to release it");
            Send(each => each.Ask());
            await Task.Delay(AskAgain, cancellationToken);
        }
    }

    private ResourceException IsTaken(NetworkCard card, string claimant) =>
        new($"address conflict: {_address} is already in use on the network of {card.Name} by host {claimant}. Remove it from that host, or choose another address");

    /// <param name="takenAt">The timestamp at which the address was added, or null if a previous keeper added it.</param>
    private void Keep(NetworkCard card, long? takenAt) => _work = Task.WhenAll(
        Task.Run(() => RunAsync(() => _guard.KeepOpenAsync(_over.Token))),
        Task.Run(() => RunAsync(() => WatchCardAsync(card))),
        Task.Run(() => RunAsync(AnnounceAsync)),
        Task.Run(() => RunAsync(() => WatchOthersAsync(card, takenAt))));

    private async Task RunAsync(Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (OperationCanceledException)
        {
            // The resource is being stopped.
        }
        catch (Exception e) when (e is ResourceException or SocketException)
        {
            _ended.TrySetResult($"{_address} was released: {e.Message}");
        }
        catch (Exception e)
        {
            _ended.TrySetResult($"{_address} was released after an unexpected exception in the keeper; please report it: {e}");
        }
    }

    private async Task WatchCardAsync(NetworkCard card)
    {
        while (true)
        {
            await _cards.LostAsync(card, _address, _over.Token);
            if (!_cards.HasCarrier(card)) throw new ResourceException($"interface {card.Name} lost its carrier (link down)");
            PutBack(card);
            await Task.Delay(RemovalPace, _over.Token);   // Avoid a busy loop if something keeps removing the address.
        }
    }

    /// <summary>Restores the address after something removed it, as network services do when they start. This is not a failure, because the guard stayed in place.</summary>
    private void PutBack(NetworkCard card)
    {
        if (_guard.RestMilliseconds == 0) throw new ResourceException($"another program removed it from {card.Name}");
        if (_cards.Add(card, _address, _prefixLength) is not (0 or Posix.Eexist) and var errno) throw new ResourceException($"another program removed it from {card.Name}, and it cannot be restored: {Posix.Describe(errno)}");
        Announce();
        _say($"restored {_address} after another program removed it from {card.Name}");
    }

    private async Task AnnounceAsync()
    {
        for (var said = 0; ; said++)
        {
            if (await _mustAnnounce.WaitAsync(said < Repetitions.Length ? Repetitions[said] : Refresh, _over.Token))
            {
                said = -1;
                Send(static neighbours => neighbours.Ask());   // A conflicting host replies to the probe, which starts the conflict handling.
            }

            Tell();
        }
    }

    /// <summary>Handles address conflicts. Another host's claim diverts traffic until this node announces the address again, and clients keep using that host even after it releases the address.</summary>
    private async Task WatchOthersAsync(NetworkCard card, long? takenAt)
    {
        if (_neighbours is not { } neighbours) return;
        while (true)
        {
            var claimant = await neighbours.NextClaimantAsync(_over.Token);
            if (takenAt is { } since && TimeProvider.System.GetElapsedTime(since) < AnswerLimit) throw IsTaken(card, claimant);
            Tell();
            if (await OutlastAsync(neighbours, claimant)) Announce();
            else await Task.Delay(InsistPace, _over.Token);   // The host claims the address but ignores probes, and may keep doing so.
        }
    }

    /// <summary>Probes the conflicting host and re-announces the address until that host stops replying. Returns false if it never replied.</summary>
    private async Task<bool> OutlastAsync(Neighbours neighbours, string claimant)
    {
        var began = TimeProvider.System.GetTimestamp();
        var told = began;
        for (var hasAnswered = false; ; hasAnswered = true)
        {
            NoteRival(claimant);
            Send(each => each.Ask(claimant));
            await Task.Delay(TimeProvider.System.GetElapsedTime(began) < SoonOver ? LookPace : InsistPace, _over.Token);
            if (neighbours.Claimant() is not { } again) return hasAnswered;
            claimant = again;
            if (TimeProvider.System.GetElapsedTime(told) < InsistPace) continue;
            Tell();
            told = TimeProvider.System.GetTimestamp();
        }
    }

    private void NoteRival(string claimant)
    {
        var isNew = Rival is null;
        _claim = new Claim(claimant, TimeProvider.System.GetTimestamp());
        if (!isNew) return;
        _say($"address conflict: {_address} is active on this node, but {claimant} also claims it; announcing it repeatedly until that host stops");
        _rivalCame();
    }

    private void Tell()
    {
        // Outgoing ARP frames bypass the nftables guard. A keeper that was frozen must not announce an address that has moved to another node.
        if (_guard.RestMilliseconds > 0) Send(neighbours => neighbours.Announce());
    }

    /// <summary>Sends a probe or announcement, and only logs a failure. If the interface is gone, <see cref="WatchCardAsync"/> reports that.</summary>
    private void Send(Action<Neighbours> send)
    {
        try
        {
            if (_neighbours is { } neighbours) send(neighbours);
        }
        catch (SocketException e)
        {
            _say($"cannot send a probe or announcement for {_address}: {e.Message}");
        }
    }
}
