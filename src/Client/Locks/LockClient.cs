using System.Text;
using Membership.V1;

namespace Membership.Client;

/// <summary>Locks of the cluster: a name is held by one program at a time, on whatever node it is, or by several readers.</summary>
/// <remarks>
/// A lock is lost, and <see cref="HeldLock.Lost"/> says so, when the daemon is gone, or its node is cut off from the cluster or has no quorum. Others get it after that.
/// Locks know no thread and no nesting: who asks for a name twice waits for himself. Two programs that take the same locks one by one, each in its own order, wait for each other for ever:
/// ask for all of them at once, or for the further ones by <see cref="HeldLock.AcquireAlsoAsync"/>. <see cref="WhyAsync"/> names such a circle.
/// </remarks>
/// <example>
/// <code>
/// await using var held = await client.Locks.AcquireAsync("orders", cancellationToken);
/// Console.WriteLine($"mine, with token {held.FencingToken}");
/// </code>
/// </example>
public sealed class LockClient : IAsyncDisposable
{
    /// <summary>Longest name of a lock, bytes of UTF-8.</summary>
    public const int NameBytesMax = 255;

    private readonly LockService.LockServiceClient _service;
    private readonly LockDaemons _daemons;
    private readonly MembershipClient _client;
    private readonly MembershipClientOptions _options;
    private readonly Func<Random> _random;
    private readonly Lock _gate = new();
    private LockSession? _session;
    private bool _isClosed;

    internal LockClient(LockService.LockServiceClient service, LockDaemons daemons, MembershipClient client, MembershipClientOptions options, Func<Random> random) =>
        (_service, _daemons, _client, _options, _random) = (service, daemons, client, options, random);

    /// <summary>Most locks that can be asked for at once.</summary>
    public const int TogetherMax = 1000;

    /// <summary>Waits until this program alone has a lock.</summary>
    /// <param name="name">1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Ends the waiting; the program has the lock then neither now nor later.</param>
    /// <exception cref="MembershipException">
    /// The daemon cannot be reached for longer than the options allow, refuses, or fails repeatedly with an internal error.
    /// </exception>
    public async Task<HeldLock> AcquireAsync(string name, CancellationToken cancellationToken = default) => (await WaitAsync([new LockWish(name, LockMode.Exclusive)], cancellationToken).ConfigureAwait(false))[0];

    /// <summary>Waits until this program alone has several locks: all of them, or none. Two programs that ask so never wait for each other in a circle, whatever the order of the names.</summary>
    /// <param name="names">Up to <see cref="TogetherMax"/>, each once.</param>
    /// <param name="cancellationToken">Ends the waiting.</param>
    /// <exception cref="MembershipException">As <see cref="AcquireAsync(string, CancellationToken)"/>.</exception>
    public async Task<HeldLocks> AcquireAsync(IReadOnlyCollection<string> names, CancellationToken cancellationToken = default) => new(await WaitAsync(Wishes(names, noWait: false), cancellationToken).ConfigureAwait(false));

    /// <summary>Waits until this program has a lock together with other readers, and no writer.</summary>
    /// <param name="name">1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Ends the waiting.</param>
    /// <exception cref="MembershipException">As <see cref="AcquireAsync(string, CancellationToken)"/>.</exception>
    public async Task<HeldLock> AcquireReaderAsync(string name, CancellationToken cancellationToken = default) => (await WaitAsync([new LockWish(name, LockMode.ProtectedRead)], cancellationToken).ConfigureAwait(false))[0];

    /// <summary>Waits until this program is one of so many: a semaphore for the whole cluster.</summary>
    /// <param name="name">1 to 255 bytes of UTF-8.</param>
    /// <param name="slots">How many may have it at a time; the same in all programs.</param>
    /// <param name="cancellationToken">Ends the waiting.</param>
    /// <exception cref="MembershipException">As <see cref="AcquireAsync(string, CancellationToken)"/>.</exception>
    public async Task<HeldLock> AcquireSlotAsync(string name, int slots, CancellationToken cancellationToken = default) => (await WaitAsync([Slot(name, slots)], cancellationToken).ConfigureAwait(false))[0];

    /// <summary>Takes a lock if it is free. Null: another program has it. Right after the loss of a node the answer comes when it is known, which takes as long as the node may have had the lock.</summary>
    /// <param name="name">1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Ends the waiting for the answer.</param>
    /// <exception cref="MembershipException">Also without quorum (<see cref="MembershipReason.NotPossibleNow"/>).</exception>
    public Task<HeldLock?> TryAcquireAsync(string name, CancellationToken cancellationToken = default) => TryAsync(new LockWish(name, LockMode.Exclusive), cancellationToken);

    /// <summary>Takes several locks if all are free. Null: another program has one of them.</summary>
    /// <param name="names">Up to <see cref="TogetherMax"/>, each once.</param>
    /// <param name="cancellationToken">Ends the waiting for the answer.</param>
    /// <exception cref="MembershipException">As <see cref="TryAcquireAsync(string, CancellationToken)"/>.</exception>
    public async Task<HeldLocks?> TryAcquireAsync(IReadOnlyCollection<string> names, CancellationToken cancellationToken = default) =>
        await TakeAsync(Wishes(names, noWait: true), cancellationToken).ConfigureAwait(false) is { } held ? new HeldLocks(held) : null;

    /// <summary>As <see cref="TryAcquireAsync(string, CancellationToken)"/>, together with other readers. Null: a writer has it.</summary>
    /// <param name="name">1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Ends the waiting for the answer.</param>
    /// <exception cref="MembershipException">Also without quorum (<see cref="MembershipReason.NotPossibleNow"/>).</exception>
    public Task<HeldLock?> TryAcquireReaderAsync(string name, CancellationToken cancellationToken = default) => TryAsync(new LockWish(name, LockMode.ProtectedRead), cancellationToken);

    /// <summary>As <see cref="AcquireSlotAsync"/> if a slot is free. Null: others have them all.</summary>
    /// <param name="name">1 to 255 bytes of UTF-8.</param>
    /// <param name="slots">How many may have it at a time; the same in all programs.</param>
    /// <param name="cancellationToken">Ends the waiting for the answer.</param>
    /// <exception cref="MembershipException">Also without quorum (<see cref="MembershipReason.NotPossibleNow"/>).</exception>
    public Task<HeldLock?> TryAcquireSlotAsync(string name, int slots, CancellationToken cancellationToken = default) => TryAsync(Slot(name, slots), cancellationToken);

    /// <summary>
    /// Leads whenever this program is the elected one of all that call this for the same name, until <paramref name="lead"/> has done its work. When the lock is lost its work is cancelled, and this program waits to be elected again,
    /// however that work ends then: it may return, or throw what it likes.
    /// What the leader leaves by <see cref="HeldLock.Write"/>, for example its address, all others see by <see cref="ListAsync"/>.
    /// </summary>
    /// <example>
    /// <code>
    /// await client.Locks.ElectAsync("scheduler", async (held, token) =&gt;
    /// {
    ///     held.Write("10.0.0.7:8080"u8);
    ///     await scheduler.RunAsync(held.FencingToken, token);
    /// }, stoppingToken);
    /// </code>
    /// </example>
    /// <param name="name">Of the lock.</param>
    /// <param name="lead">The leader's work.</param>
    /// <param name="cancellationToken">Ends the work, or the waiting.</param>
    /// <exception cref="MembershipException">As <see cref="AcquireAsync(string, CancellationToken)"/>.</exception>
    public async Task ElectAsync(string name, Func<HeldLock, CancellationToken, Task> lead, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(lead);
        var errors = new InternalErrorSeries(_options);
        while (true)
        {
            var held = await AcquireLeadershipAsync(name, cancellationToken).ConfigureAwait(false);
            await using (held.ConfigureAwait(false))
            {
                using var either = CancellationTokenSource.CreateLinkedTokenSource(held.NewLostToken(), cancellationToken);
                try
                {
                    await lead(held, either.Token).ConfigureAwait(false);
                    if (!held.IsLost || cancellationToken.IsCancellationRequested) return;
                }
                catch (Exception) when (held.IsLost && !cancellationToken.IsCancellationRequested)
                {
                    // It was cancelled, and says so in its own way. Another one leads by now, or will.
                }
            }

            if (held.InternalError is not { } failure) continue;
            errors.Add(_options.TimeProvider.GetElapsedTime(0));
            if (errors.IsExhausted) throw failure;
        }
    }

    /// <summary>Who has or wants which lock, as the daemon knows it now; ascending by name.</summary>
    /// <param name="name">Only this one; null: all.</param>
    /// <param name="cancellationToken">Ends the waiting.</param>
    public async Task<ListLocksResponse> ListAsync(string? name = null, CancellationToken cancellationToken = default)
    {
        var all = new ListLocksResponse();
        do
        {
            var request = new ListLocksRequest { Name = name ?? "", After = all.Locks.Count > 0 ? all.Locks[^1].Name : "" };
            var page = await _client.CallAsync("Listing locks", call => _service.ListLocksAsync(request, call), cancellationToken).ConfigureAwait(false);
            all.Locks.AddRange(page.Locks);
            (all.More, all.Quorate, all.Clear, all.Behind) = (page.More, page.Quorate, page.Clear, page.Behind);
            all.Awaits.Clear();
            all.Awaits.AddRange(page.Awaits);
        }
        while (all.More);
        return all;
    }

    /// <summary>
    /// Why a lock does not come, in one sentence: who has it, and whether that program waits for a lock of this one. For a log, when a wait has taken too long:
    /// two programs that take the same locks one by one, each in its own order, wait for each other for ever.
    /// </summary>
    /// <example>
    /// <code>
    /// using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(30));
    /// try
    /// {
    ///     await using var held = await client.Locks.AcquireAsync("stock", limit.Token);
    /// }
    /// catch (OperationCanceledException)
    /// {
    ///     logger.LogWarning("{Why}", await client.Locks.WhyAsync("stock"));
    /// }
    /// </code>
    /// </example>
    /// <param name="name">Of the lock.</param>
    /// <param name="cancellationToken">Ends the waiting.</param>
    /// <exception cref="MembershipException">As <see cref="ListAsync"/>, whose role it needs.</exception>
    public async Task<string> WhyAsync(string name, CancellationToken cancellationToken = default)
    {
        CheckName(name);
        var all = await ListAsync(null, cancellationToken).ConfigureAwait(false);
        LockSession? session;
        lock (_gate) session = _session;
        return LockWaits.Explain(name, all, session?.FindIn(all.Locks), session?.Elections() ?? []);
    }

    /// <summary>Gives all locks back; there are no more. Disposing the <see cref="MembershipClient"/> does it.</summary>
    public async ValueTask DisposeAsync()
    {
        LockSession? last;
        lock (_gate) (last, _session, _isClosed) = (_session, null, true);
        if (last is not null) await last.DisposeAsync().ConfigureAwait(false);
        _daemons.Dispose();
    }

    /// <summary>Waits until this program is elected. Deadlock reports ignore this wait.</summary>
    internal async Task<HeldLock> AcquireLeadershipAsync(string name, CancellationToken cancellationToken) =>
        (await WaitAsync([new LockWish(name, LockMode.Exclusive) { IsElection = true }], cancellationToken).ConfigureAwait(false))[0];

    /// <summary>Takes all locks from a program; for <c>mbr</c>.</summary>
    internal Task RevokeAsync(uint node, uint session, CancellationToken cancellationToken) =>
        _client.CallAsync("Taking locks away", call => _service.RevokeLocksAsync(new RevokeLocksRequest { Node = node, Session = session }, call), cancellationToken);

    internal static void CheckName(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (Encoding.UTF8.GetByteCount(name) > NameBytesMax) throw new ArgumentException($"the name of a lock has at most {NameBytesMax} bytes of UTF-8", nameof(name));
    }

    internal static MembershipException Failure(string names, LockRefused refused) =>
        new(refused.Reason == LockRefusal.Limit ? MembershipReason.LimitReached : MembershipReason.NotPossibleNow, $"Acquiring {names}: {refused.Message}.") { Word = refused.Reason == LockRefusal.Deadlock ? ServerWords.LockDeadlock : null };

    private static LockWish Slot(string name, int slots)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(slots, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(slots, ushort.MaxValue);
        return new LockWish(name, LockMode.Exclusive) { Slots = slots };
    }

    private static LockWish[] Wishes(IReadOnlyCollection<string> names, bool noWait)
    {
        ArgumentNullException.ThrowIfNull(names);
        if (names.Count is 0 or > TogetherMax || names.Distinct(StringComparer.Ordinal).Count() < names.Count) throw new ArgumentException($"1 to {TogetherMax} names, each once, can be locked together", nameof(names));
        return [.. names.Select(name => new LockWish(name, LockMode.Exclusive) { NoWait = noWait })];
    }

    private async Task<HeldLock?> TryAsync(LockWish wish, CancellationToken cancellationToken) => (await TakeAsync([wish with { NoWait = true }], cancellationToken).ConfigureAwait(false))?[0];

    private Task<IReadOnlyList<HeldLock>> WaitAsync(IReadOnlyList<LockWish> wishes, CancellationToken cancellationToken) => TakeAsync(wishes, cancellationToken)!;   // only who does not wait gets nothing

    private async Task<IReadOnlyList<HeldLock>?> TakeAsync(IReadOnlyList<LockWish> wishes, CancellationToken cancellationToken)
    {
        foreach (var wish in wishes) CheckName(wish.Name);
        cancellationToken.ThrowIfCancellationRequested();
        var started = _options.TimeProvider.GetTimestamp();
        Reconnect? reconnect = null;
        var unreached = 0;   // daemons in a row
        while (true)
        {
            var session = Session();
            var outcome = await (wishes[0].NoWait ? AskInTimeAsync(session, wishes, cancellationToken) : session.AcquireAsync(wishes, cancellationToken)).ConfigureAwait(false);
            if (outcome.Held is { } held) return held;
            if (outcome.Refused is { } refused)
            {
                if (refused.Reason == LockRefusal.Busy && wishes[0].NoWait) return null;
                if (refused.Reason == LockRefusal.Deadlock && wishes.Count > 1) continue;   // the loss of a node has parted the question: all of it anew
                throw Failure(Names(wishes), refused);
            }

            if (session.Failure is not { } failure || failure.Word == ServerWords.LocksLost) continue;   // the next session asks anew
            _daemons.Leave(session.Daemon);
            if (session.HasGivenUp) throw failure;
            if (!session.WasConnected && ++unreached < _daemons.Count) continue;   // the first that answers will do
            unreached = 0;
            reconnect ??= new Reconnect(_options, _random());
            if (session.WasConnected) reconnect.OnConnected();
            if (reconnect.OnFailed(_options.TimeProvider.GetElapsedTime(started), failure.Reason) is not { } pause) throw failure;
            await Task.Delay(pause, _options.TimeProvider, cancellationToken).ConfigureAwait(false);
        }
    }

    private static string Names(IReadOnlyList<LockWish> wishes) => string.Join(", ", wishes.Select(static wish => wish.Name));

    private async Task<LockOutcome> AskInTimeAsync(LockSession session, IReadOnlyList<LockWish> wishes, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(_options.CallTimeout, _options.TimeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        try
        {
            return await session.AcquireAsync(wishes, either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException slow) when (!cancellationToken.IsCancellationRequested)
        {
            throw new MembershipException(MembershipReason.TimedOut, $"Acquiring {Names(wishes)}: no answer came within {_options.CallTimeout.TotalMilliseconds} ms. ListAsync says what holds locks up.", slow);
        }
    }

    private LockSession Session()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            if (_session is null or { IsOver: true }) _session = new LockSession(_daemons, _options);
            return _session;
        }
    }
}
