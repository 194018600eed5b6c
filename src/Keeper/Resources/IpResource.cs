using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using Membership.Keeper.Addresses;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>The type <c>ip</c>: an address that answers here while the lease lasts, and not a moment longer, whatever becomes of this process.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Without a timer there is nothing to free in the source of _over, and StopAsync disposes of _neighbours.")]
internal sealed class IpResource : IResource
{
    /// <summary>Pauses after an announcement until it is repeated: neighbours may lose it, switches may learn late, and another machine may serve the address for a moment longer.</summary>
    private static readonly TimeSpan[] Repetitions = [TimeSpan.FromSeconds(0.1), TimeSpan.FromSeconds(0.15), TimeSpan.FromSeconds(0.25), TimeSpan.FromSeconds(1.5), TimeSpan.FromSeconds(6)];

    /// <summary>For clients that have learnt something else, whoever told them.</summary>
    private static readonly TimeSpan Refresh = TimeSpan.FromMinutes(1);

    /// <summary>Another machine that claims the address this soon after it was taken was only slow to answer: it had it before.</summary>
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(1);

    /// <summary>Another machine that has the address answers within this time. Who is slower is heard later, see <see cref="AnswerLimit"/>.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(50);

    /// <summary>The longest wait for an earlier owner; no profile of timing has a longer lease.</summary>
    private static readonly TimeSpan PatienceMax = TimeSpan.FromSeconds(5);

    /// <summary>Two machines that both insist shall not fill the network.</summary>
    private static readonly TimeSpan InsistPace = TimeSpan.FromSeconds(1);

    /// <summary>A machine that has the address too is asked so often whether it still has it, so that clients are told at once when it has not.</summary>
    private static readonly TimeSpan LookPace = TimeSpan.FromMilliseconds(100);

    /// <summary>One that has it for longer will have it for days: it is asked at <see cref="InsistPace"/>.</summary>
    private static readonly TimeSpan SoonOver = TimeSpan.FromMinutes(1);

    /// <summary>So long after its last claim another machine counts as one that has the address too.</summary>
    private static readonly TimeSpan ClaimedFor = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RemovalPace = TimeSpan.FromMilliseconds(50);

    private readonly IPAddress _address;
    private int _prefixLength;         // 0 until the interface is known, where the settings leave it open
    private readonly string? _interface;
    private readonly Cards _cards;
    private readonly LeasedGuard _guard;
    private readonly Segments _segments;
    private readonly Action<string> _say;
    private readonly CancellationTokenSource _over = new();
    private readonly SemaphoreSlim _mustAnnounce = new(0);
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Neighbours? _neighbours;   // none where the interface has no hardware address
    private NetworkCard? _card;        // known while the address may be there
    private bool _isGuarded;
    private volatile Claim? _claim;    // the last one
    private Action _rivalCame = static () => { };
    private Task _work = Task.CompletedTask;

    private sealed record Claim(string By, long At);

    /// <param name="cards">The interfaces of this machine.</param>
    /// <param name="guard">Makes the guard of an address.</param>
    /// <param name="segments">On which the keeper's addresses are heard and announced.</param>
    /// <param name="say">Takes a sentence for the operator.</param>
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
        if (!_cards.HasCarrier(card)) throw new ResourceException($"{card.Name} has no carrier");
        NetworkRights.Expect();
        // Before the guard is made: it would silence what the machine has of its own.
        if (_cards.Owner(_address) is { } owner) throw new ResourceException($"{_address} is on {owner.Name} already; remove it from the machine's own configuration");
        OpenNeighbours(card);
        // The guard first: the address must not answer without it for a moment.
        Send(neighbours => neighbours.Ask());
        var answers = Task.Delay(_neighbours is null ? TimeSpan.Zero : AnswerTime, cancellationToken);
        await _guard.MakeAsync();
        _isGuarded = true;
        await answers;
        await OthersAreSilentAsync(card, cancellationToken);
        if (_guard.RestMilliseconds == 0) throw new ResourceException("the lease ended before the address could be added");
        if (_cards.Add(card, _address, _prefixLength) is not 0 and var errno) throw new ResourceException($"{_address} cannot be added to {card.Name}: {Posix.Describe(errno)}");
        _card = card;
        if (_guard.RestMilliseconds == 0) throw new ResourceException("the lease ended before the address could answer");
        Send(neighbours => neighbours.Announce());   // at once: until then clients send to the machine that had it
        Keep(card, TimeProvider.System.GetTimestamp());
    }

    public void Adopt(ProcessKey? trace)
    {
        _isGuarded = true;
        try
        {
            var card = _card = FindCard();
            OpenNeighbours(card);
            // One that is gone is not put back: it may have been stopped, and be elsewhere, without the disk having taken the news.
            if (_cards.Has(card, _address) && _cards.Amend(card, _address, _prefixLength) == 0) Keep(card, takenAt: null);
            else _ended.TrySetResult($"{_address} is not on {card.Name} any more");
        }
        catch (ResourceException e)
        {
            _ended.TrySetResult(e.Message);
        }
    }

    public Task<HealthFinding> CheckAsync(CancellationToken cancellationToken) => Task.FromResult(HealthFinding.Works);

    public string? Rival => _claim is { } claim && TimeProvider.System.GetElapsedTime(claim.At) < ClaimedFor ? $"{claim.By} claims {_address} too" : null;

    public void OnRival(Action came) => _rivalCame = came;

    public void Announce()
    {
        if (_mustAnnounce.CurrentCount == 0) _mustAnnounce.Release();   // many at once are one, or two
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
                return false;   // no such interface
            }
        }
    }

    public async Task StopAsync(TimeSpan limit)
    {
        // The address last: users wait from then on until the next machine has it.
        await _over.CancelAsync();
        await _work;
        if (_card is { } card)
        {
            while (_cards.Remove(card, _address, _prefixLength) is not (0 or Posix.Eaddrnotavail or Posix.Enodev)) await Task.Delay(RemovalPace);
        }

        if (_isGuarded) await _guard.RemoveAsync();
        _neighbours?.Dispose();
    }

    /// <remarks><see cref="StopAsync"/> removes the address.</remarks>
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
            throw new ResourceException($"the neighbours on {card.Name} cannot be heard: {e.Message}");
        }
    }

    /// <summary>Waits for another machine that has the address no longer than an earlier owner could answer: one that was suspended and resumed has the rest of its lease.</summary>
    private async Task OthersAreSilentAsync(NetworkCard card, CancellationToken cancellationToken)
    {
        if (_neighbours is not { } neighbours) return;
        var began = TimeProvider.System.GetTimestamp();
        var lease = TimeSpan.FromMilliseconds(_guard.RestMilliseconds);
        var patience = lease < PatienceMax ? lease : PatienceMax;
        for (var isFirst = true; neighbours.Claimant() is { } claimant; isFirst = false)
        {
            if (TimeProvider.System.GetElapsedTime(began) > patience) throw IsTaken(card, claimant);
            if (isFirst) _say($"{_address} is still at {claimant} on {card.Name}; waits {patience.TotalSeconds:0.#} s for it to fall silent");
            Send(each => each.Ask());
            await Task.Delay(AskAgain, cancellationToken);
        }
    }

    private ResourceException IsTaken(NetworkCard card, string claimant) =>
        new($"{_address} is in use on the network of {card.Name}; another machine has it: {claimant}. Take it from that machine, or choose another address");

    /// <param name="takenAt">Null: an earlier keeper took it.</param>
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
            // It is being stopped.
        }
        catch (Exception e) when (e is ResourceException or SocketException)
        {
            _ended.TrySetResult($"{_address} was given back: {e.Message}");
        }
        catch (Exception e)
        {
            _ended.TrySetResult($"{_address} was given back after an unexpected exception in the keeper; please report it: {e}");
        }
    }

    private async Task WatchCardAsync(NetworkCard card)
    {
        while (true)
        {
            await _cards.LostAsync(card, _address, _over.Token);
            if (!_cards.HasCarrier(card)) throw new ResourceException($"{card.Name} has lost its carrier");
            PutBack(card);
            await Task.Delay(RemovalPace, _over.Token);   // who removes it again and again shall not keep this machine busy
        }
    }

    /// <summary>Somebody has removed it, as network services do that tidy up when they start. That is no failure: the guard has been there all the while.</summary>
    private void PutBack(NetworkCard card)
    {
        if (_guard.RestMilliseconds == 0) throw new ResourceException($"somebody removed it from {card.Name}");
        if (_cards.Add(card, _address, _prefixLength) is not (0 or Posix.Eexist) and var errno) throw new ResourceException($"somebody removed it from {card.Name}, and it cannot be put back: {Posix.Describe(errno)}");
        Announce();
        _say($"{_address} was put back: somebody had removed it from {card.Name}");
    }

    private async Task AnnounceAsync()
    {
        for (var said = 0; ; said++)
        {
            if (await _mustAnnounce.WaitAsync(said < Repetitions.Length ? Repetitions[said] : Refresh, _over.Token))
            {
                said = -1;
                Send(static neighbours => neighbours.Ask());   // whoever has it too answers, and is outlasted
            }

            Tell();
        }
    }

    /// <summary>Another machine that claims the address takes packets away until it is announced again. When it gives the address back, clients go on sending to it until they are told.</summary>
    private async Task WatchOthersAsync(NetworkCard card, long? takenAt)
    {
        if (_neighbours is not { } neighbours) return;
        while (true)
        {
            var claimant = await neighbours.NextClaimantAsync(_over.Token);
            if (takenAt is { } since && TimeProvider.System.GetElapsedTime(since) < AnswerLimit) throw IsTaken(card, claimant);
            Tell();
            if (await OutlastAsync(neighbours, claimant)) Announce();
            else await Task.Delay(InsistPace, _over.Token);   // it says that it has the address and does not answer for it: it may go on like that
        }
    }

    /// <summary>Returns when the other machine does not answer for the address any more; false: it never has.</summary>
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
        _say($"{_address} is here, and {claimant} claims it too; it is announced again until that one is silent");
        _rivalCame();
    }

    private void Tell()
    {
        // ARP passes no packet filter on its way out of here: a keeper that slept must not call for what has gone elsewhere.
        if (_guard.RestMilliseconds > 0) Send(neighbours => neighbours.Announce());
    }

    /// <summary>What cannot be sent is no reason to give the address back: if the interface is gone, <see cref="WatchCardAsync"/> says so.</summary>
    private void Send(Action<Neighbours> send)
    {
        try
        {
            if (_neighbours is { } neighbours) send(neighbours);
        }
        catch (SocketException e)
        {
            _say($"the neighbours of {_address} could not be told or asked: {e.Message}");
        }
    }
}
