using System.Runtime.CompilerServices;
using System.Text;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>
/// Acquires cluster-wide distributed locks. A named lock is held by one client at a time on any node, or shared by several readers.
/// </summary>
/// <remarks>
/// <para>
/// A lock is lost, and <see cref="HeldLock.Lost"/> is canceled, if the daemon is dead or without quorum for longer than the
/// <see cref="MembershipClientOptions.LockLease"/>. Other clients can acquire the lock only after that.
/// </para>
/// <para>
/// Locks are not reentrant and have no thread affinity. A second acquire of the same name blocks until the first is released. Two clients
/// that acquire the same locks one by one in different orders deadlock. To avoid that, acquire all locks in one call, or acquire additional
/// ones with <see cref="HeldLock.AcquireAlsoAsync(string, CancellationToken)"/>. <see cref="WhyAsync"/> diagnoses such a deadlock.
/// </para>
/// </remarks>
/// <example>
/// <code>
/// await using var held = await client.Locks.AcquireAsync("orders", cancellationToken);
/// Console.WriteLine($"acquired with fencing token {held.FencingToken}");
/// </code>
/// </example>
public sealed class LockClient : ILockClient, IAsyncDisposable
{
    /// <summary>The maximum length of a lock name in bytes of UTF-8.</summary>
    public const int NameBytesMax = 255;

    private readonly LockService.LockServiceClient _service;
    private readonly LockDaemons _daemons;
    private readonly MembershipClient _client;
    private readonly MembershipClientOptions _options;
    private readonly Func<Random> _random;
    private readonly LockPages _pages;
    private readonly Lock _gate = new();
    private LockSession? _session;
    private bool _isClosed;
    private bool _hasEverConnected;

    internal LockClient(
        LockService.LockServiceClient service,
        LockDaemons daemons,
        MembershipClient client,
        MembershipClientOptions options,
        Func<Random> random) =>
        (_service, _daemons, _client, _options, _random, _pages) =
            (service, daemons, client, options, random, new LockPages(service, client));

    /// <summary>A child process that supervises work under this client's locks. Set it before the first request.</summary>
    internal int GuardProcessId { get; set; }

    /// <summary>The maximum number of locks that can be acquired in one call.</summary>
    public const int TogetherMax = 1000;

    /// <summary>Acquires an exclusive lock, waiting until it is available. Dispose the returned handle to release it.</summary>
    /// <param name="name">The lock name, 1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Cancels the wait. A canceled request never leaves the client holding the lock.</param>
    /// <exception cref="MembershipException">
    /// The daemon is unreachable for longer than the options allow, rejects the request, or fails repeatedly with an internal error.
    /// </exception>
    public async Task<HeldLock> AcquireAsync(string name, CancellationToken cancellationToken = default) =>
        (await AcquireOrWaitAsync([new LockRequestSpec(name, LockMode.Exclusive)], cancellationToken).ConfigureAwait(false))[0];

    /// <summary>
    /// Acquires several exclusive locks, either all or none, waiting until they are available. Two such calls never deadlock, regardless of
    /// the order of the names.
    /// </summary>
    /// <param name="names">Up to <see cref="TogetherMax"/> distinct lock names.</param>
    /// <param name="cancellationToken">Cancels the wait for the locks.</param>
    /// <exception cref="MembershipException">
    /// The daemon is unreachable, rejects the request or fails repeatedly, as for <see cref="AcquireAsync(string, CancellationToken)"/>.
    /// </exception>
    public async Task<HeldLocks> AcquireAsync(IReadOnlyCollection<string> names, CancellationToken cancellationToken = default) =>
        new(await AcquireOrWaitAsync(CreateSpecs(names, noWait: false), cancellationToken).ConfigureAwait(false));

    /// <summary>Acquires a shared (reader) lock, waiting until no writer holds it. Other readers may hold it at the same time.</summary>
    /// <param name="name">The lock name, 1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Cancels the wait for the lock.</param>
    /// <exception cref="MembershipException">
    /// The daemon is unreachable, rejects the request or fails repeatedly, as for <see cref="AcquireAsync(string, CancellationToken)"/>.
    /// </exception>
    public async Task<HeldLock> AcquireReaderAsync(string name, CancellationToken cancellationToken = default) =>
        (await AcquireOrWaitAsync([new LockRequestSpec(name, LockMode.ProtectedRead)], cancellationToken).ConfigureAwait(false))[0];

    /// <summary>Acquires one slot of a cluster-wide semaphore, waiting until one is available.</summary>
    /// <param name="name">The semaphore name, 1 to 255 bytes of UTF-8.</param>
    /// <param name="slots">The maximum number of concurrent holders. All clients must use the same value.</param>
    /// <param name="cancellationToken">Cancels the wait for a slot.</param>
    /// <exception cref="MembershipException">
    /// The daemon is unreachable, rejects the request or fails repeatedly, as for <see cref="AcquireAsync(string, CancellationToken)"/>.
    /// </exception>
    public async Task<HeldLock> AcquireSlotAsync(string name, int slots, CancellationToken cancellationToken = default) =>
        (await AcquireOrWaitAsync([CreateSlotSpec(name, slots)], cancellationToken).ConfigureAwait(false))[0];

    /// <summary>
    /// Acquires an exclusive lock if it is free, or returns null if another client holds it. Right after a node is lost, the call waits
    /// until that node's lease has expired.
    /// </summary>
    /// <param name="name">The lock name, 1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    /// <exception cref="MembershipException">
    /// The request failed, for example because there is no quorum (<see cref="MembershipReason.NotPossibleNow"/>).
    /// </exception>
    public Task<HeldLock?> TryAcquireAsync(string name, CancellationToken cancellationToken = default) =>
        TryAcquireOneAsync(new LockRequestSpec(name, LockMode.Exclusive), cancellationToken);

    /// <summary>Acquires several exclusive locks if all are free, or returns null if another client holds any of them.</summary>
    /// <param name="names">Up to <see cref="TogetherMax"/> distinct lock names.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    /// <exception cref="MembershipException">
    /// The request failed, for example because there is no quorum, as for <see cref="TryAcquireAsync(string, CancellationToken)"/>.
    /// </exception>
    public async Task<HeldLocks?> TryAcquireAsync(IReadOnlyCollection<string> names, CancellationToken cancellationToken = default) =>
        await AcquireCoreAsync(CreateSpecs(names, noWait: true), cancellationToken).ConfigureAwait(false) is { } held
            ? new HeldLocks(held)
            : null;

    /// <summary>
    /// Acquires a shared (reader) lock, or returns null if a writer holds it. Otherwise behaves like
    /// <see cref="TryAcquireAsync(string, CancellationToken)"/>.
    /// </summary>
    /// <param name="name">The lock name, 1 to 255 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    /// <exception cref="MembershipException">
    /// The request failed, for example because there is no quorum (<see cref="MembershipReason.NotPossibleNow"/>).
    /// </exception>
    public Task<HeldLock?> TryAcquireReaderAsync(string name, CancellationToken cancellationToken = default) =>
        TryAcquireOneAsync(new LockRequestSpec(name, LockMode.ProtectedRead), cancellationToken);

    /// <summary>
    /// Acquires one slot of a cluster-wide semaphore, or returns null if all slots are taken.
    /// </summary>
    /// <param name="name">The semaphore name, 1 to 255 bytes of UTF-8.</param>
    /// <param name="slots">The maximum number of concurrent holders. All clients must use the same value.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    /// <exception cref="MembershipException">
    /// The request failed, for example because there is no quorum (<see cref="MembershipReason.NotPossibleNow"/>).
    /// </exception>
    public Task<HeldLock?> TryAcquireSlotAsync(string name, int slots, CancellationToken cancellationToken = default) =>
        TryAcquireOneAsync(CreateSlotSpec(name, slots), cancellationToken);

    /// <summary>Acquires an exclusive lock, or throws when the timeout has passed.</summary>
    /// <param name="name">The lock name, 1 to 255 bytes of UTF-8.</param>
    /// <param name="timeout">
    /// The longest wait, including the time to connect and any time without quorum, or <see cref="Timeout.InfiniteTimeSpan"/>. Zero makes
    /// one attempt, as <see cref="TryAcquireAsync(string, CancellationToken)"/> does. A request that times out leaves the queue.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="TimeoutException">The request was not granted in time.</exception>
    /// <exception cref="MembershipException">The daemon is unreachable, rejects the request or fails repeatedly.</exception>
    public async Task<HeldLock> AcquireAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        (await AcquireWithinAsync([new LockRequestSpec(name, LockMode.Exclusive)], timeout, cancellationToken).ConfigureAwait(false))[0];

    /// <summary>Acquires several exclusive locks, either all or none, or throws when the timeout has passed.</summary>
    /// <inheritdoc cref="AcquireAsync(string, TimeSpan, CancellationToken)"/>
    public async Task<HeldLocks> AcquireAsync(
        IReadOnlyCollection<string> names, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        new(await AcquireWithinAsync(CreateSpecs(names, noWait: false), timeout, cancellationToken).ConfigureAwait(false));

    /// <summary>Acquires a shared (reader) lock, or throws when the timeout has passed.</summary>
    /// <inheritdoc cref="AcquireAsync(string, TimeSpan, CancellationToken)"/>
    public async Task<HeldLock> AcquireReaderAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        (await AcquireWithinAsync([new LockRequestSpec(name, LockMode.ProtectedRead)], timeout, cancellationToken)
            .ConfigureAwait(false))[0];

    /// <summary>Acquires one slot of a semaphore, or throws when the timeout has passed.</summary>
    /// <inheritdoc cref="AcquireAsync(string, TimeSpan, CancellationToken)"/>
    public async Task<HeldLock> AcquireSlotAsync(string name, int slots, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        (await AcquireWithinAsync([CreateSlotSpec(name, slots)], timeout, cancellationToken).ConfigureAwait(false))[0];

    /// <summary>Acquires an exclusive lock, or returns null when the timeout has passed.</summary>
    /// <inheritdoc cref="AcquireAsync(string, TimeSpan, CancellationToken)" path="/param"/>
    public async Task<HeldLock?> TryAcquireAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        (await TryAcquireWithinAsync([new LockRequestSpec(name, LockMode.Exclusive)], timeout, cancellationToken)
            .ConfigureAwait(false))?[0];

    /// <summary>Acquires several exclusive locks, either all or none, or returns null when the timeout has passed.</summary>
    /// <inheritdoc cref="AcquireAsync(string, TimeSpan, CancellationToken)" path="/param"/>
    public async Task<HeldLocks?> TryAcquireAsync(
        IReadOnlyCollection<string> names, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        await TryAcquireWithinAsync(CreateSpecs(names, noWait: false), timeout, cancellationToken).ConfigureAwait(false) is { } held
            ? new HeldLocks(held)
            : null;

    /// <summary>Acquires a shared (reader) lock, or returns null when the timeout has passed.</summary>
    /// <inheritdoc cref="AcquireAsync(string, TimeSpan, CancellationToken)" path="/param"/>
    public async Task<HeldLock?> TryAcquireReaderAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        (await TryAcquireWithinAsync([new LockRequestSpec(name, LockMode.ProtectedRead)], timeout, cancellationToken)
            .ConfigureAwait(false))?[0];

    /// <summary>Acquires one slot of a semaphore, or returns null when the timeout has passed.</summary>
    /// <inheritdoc cref="AcquireAsync(string, TimeSpan, CancellationToken)" path="/param"/>
    public async Task<HeldLock?> TryAcquireSlotAsync(
        string name, int slots, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        (await TryAcquireWithinAsync([CreateSlotSpec(name, slots)], timeout, cancellationToken).ConfigureAwait(false))?[0];

    /// <summary>
    /// Joins the leader election for a name and runs <paramref name="lead"/> whenever this client is the leader, until that work completes.
    /// </summary>
    /// <remarks>
    /// If the lock is lost, the work is canceled and the client waits to be elected again, whether the work then returns or throws. The
    /// leader can publish a value such as its address with <see cref="HeldLock.Write"/>, and other clients can read it with
    /// <see cref="GetAsync"/> or <see cref="WatchAsync"/>.
    /// </remarks>
    /// <example>
    /// <code>
    /// await client.Locks.ElectAsync("scheduler", async (held, token) =&gt;
    /// {
    ///     held.Write("10.0.0.7:8080"u8);
    ///     await scheduler.RunAsync(held.FencingToken, token);
    /// }, stoppingToken);
    /// </code>
    /// </example>
    /// <param name="name">The name of the lock that decides the election.</param>
    /// <param name="lead">The leader's work.</param>
    /// <param name="cancellationToken">Cancels the leader's work or the wait to be elected.</param>
    /// <exception cref="MembershipException">
    /// The daemon is unreachable, rejects the request or fails repeatedly, as for <see cref="AcquireAsync(string, CancellationToken)"/>.
    /// </exception>
    public async Task ElectAsync(string name, Func<HeldLock, CancellationToken, Task> lead, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(lead);
        var errors = new InternalErrorRetryBudget(_options);
        while (true)
        {
            var held = await AcquireLeadershipAsync(name, cancellationToken).ConfigureAwait(false);
            await using (held.ConfigureAwait(false))
            {
                using var linked = CancellationTokenSource.CreateLinkedTokenSource(held.CreateIndependentLostToken(), cancellationToken);
                try
                {
                    await lead(held, linked.Token).ConfigureAwait(false);
                    if (!held.IsLost || cancellationToken.IsCancellationRequested) return;
                }
                catch (Exception) when (held.IsLost && !cancellationToken.IsCancellationRequested)
                {
                    // The work was canceled, and may report that with any exception type. Another client is or will be the leader.
                }
            }

            if (held.InternalError is not { } failure) continue;
            errors.RecordError(_options.TimeProvider.GetElapsedTime(0));
            if (errors.IsExhausted) throw failure;
        }
    }

    /// <inheritdoc/>
    public async Task<LockSnapshot> GetAsync(string name, CancellationToken cancellationToken = default)
    {
        ValidateName(name);
        return LockSnapshot.FromProto(name, await ListAsync(name, cancellationToken).ConfigureAwait(false));
    }

    /// <inheritdoc/>
    public async Task<IReadOnlyList<LockSnapshot>> GetAllAsync(CancellationToken cancellationToken = default)
    {
        var all = await ListAsync(null, cancellationToken).ConfigureAwait(false);
        return [.. all.Locks.Select(status => LockSnapshot.FromProto(status, all.Quorate))];
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<LockSnapshot> WatchAsync(
        string name, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ValidateName(name);
        var snapshots = _client.WatchStateAsync(
            "Watching a lock", cancel => OpenWatch(name, cancel), response => LockSnapshot.FromProto(name, response),
            static last => last with { IsCurrent = false }, cancellationToken);
        await foreach (var snapshot in snapshots.ConfigureAwait(false)) yield return snapshot;
    }

    /// <summary>Lists the holders and waiters of each lock as currently known to the daemon, sorted by name.</summary>
    /// <param name="name">The name of the only lock to list, or null to list all.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    public Task<ListLocksResponse> ListAsync(string? name = null, CancellationToken cancellationToken = default) =>
        _pages.ListAsync(new ListLocksRequest { Name = name ?? "" }, cancellationToken);

    /// <summary>
    /// Returns a short explanation of why a lock is not available: who holds it, and whether that client is waiting for one of this
    /// client's locks (a deadlock). Log it after an acquire times out. A deadlock arises when two clients acquire the same locks one by one
    /// in different orders.
    /// </summary>
    /// <example>
    /// <code>
    /// try
    /// {
    ///     await using var held = await client.Locks.AcquireAsync("stock", TimeSpan.FromSeconds(30));
    /// }
    /// catch (TimeoutException)
    /// {
    ///     logger.LogWarning("{Why}", await client.Locks.WhyAsync("stock"));
    /// }
    /// </code>
    /// </example>
    /// <param name="name">The name of the lock.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    /// <exception cref="MembershipException">
    /// The locks could not be listed. This method needs the same role as <see cref="ListAsync"/>.
    /// </exception>
    public async Task<string> WhyAsync(string name, CancellationToken cancellationToken = default)
    {
        ValidateName(name);
        var all = await ListAsync(null, cancellationToken).ConfigureAwait(false);
        LockSession? session;
        lock (_gate) session = _session;
        var reason = WaitForGraph.ExplainUnavailableLock(name, all, session?.FindOwnEntry(all.Locks), session?.GetElectionNames() ?? []);
        return SlotConflicts.Describe(LockSnapshot.FromProto(name, all)) is { } conflict ? $"{reason} {conflict}" : reason;
    }

    /// <summary>Releases all locks and prevents further acquires. Disposing the <see cref="MembershipClient"/> calls this method.</summary>
    public async ValueTask DisposeAsync()
    {
        LockSession? last;
        lock (_gate) (last, _session, _isClosed) = (_session, null, true);
        if (last is not null) await last.DisposeAsync().ConfigureAwait(false);
    }

    async Task<IHeldLock> ILockClient.AcquireAsync(string name, CancellationToken cancellationToken) =>
        await AcquireAsync(name, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock> ILockClient.AcquireAsync(string name, TimeSpan timeout, CancellationToken cancellationToken) =>
        await AcquireAsync(name, timeout, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLocks> ILockClient.AcquireAsync(IReadOnlyCollection<string> names, CancellationToken cancellationToken) =>
        await AcquireAsync(names, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLocks> ILockClient.AcquireAsync(
        IReadOnlyCollection<string> names, TimeSpan timeout, CancellationToken cancellationToken) =>
        await AcquireAsync(names, timeout, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock> ILockClient.AcquireReaderAsync(string name, CancellationToken cancellationToken) =>
        await AcquireReaderAsync(name, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock> ILockClient.AcquireReaderAsync(string name, TimeSpan timeout, CancellationToken cancellationToken) =>
        await AcquireReaderAsync(name, timeout, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock> ILockClient.AcquireSlotAsync(string name, int slots, CancellationToken cancellationToken) =>
        await AcquireSlotAsync(name, slots, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock> ILockClient.AcquireSlotAsync(string name, int slots, TimeSpan timeout, CancellationToken cancellationToken) =>
        await AcquireSlotAsync(name, slots, timeout, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock?> ILockClient.TryAcquireAsync(string name, CancellationToken cancellationToken) =>
        await TryAcquireAsync(name, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock?> ILockClient.TryAcquireAsync(string name, TimeSpan timeout, CancellationToken cancellationToken) =>
        await TryAcquireAsync(name, timeout, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLocks?> ILockClient.TryAcquireAsync(IReadOnlyCollection<string> names, CancellationToken cancellationToken) =>
        await TryAcquireAsync(names, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLocks?> ILockClient.TryAcquireAsync(
        IReadOnlyCollection<string> names, TimeSpan timeout, CancellationToken cancellationToken) =>
        await TryAcquireAsync(names, timeout, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock?> ILockClient.TryAcquireReaderAsync(string name, CancellationToken cancellationToken) =>
        await TryAcquireReaderAsync(name, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock?> ILockClient.TryAcquireReaderAsync(string name, TimeSpan timeout, CancellationToken cancellationToken) =>
        await TryAcquireReaderAsync(name, timeout, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock?> ILockClient.TryAcquireSlotAsync(string name, int slots, CancellationToken cancellationToken) =>
        await TryAcquireSlotAsync(name, slots, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock?> ILockClient.TryAcquireSlotAsync(string name, int slots, TimeSpan timeout, CancellationToken cancellationToken) =>
        await TryAcquireSlotAsync(name, slots, timeout, cancellationToken).ConfigureAwait(false);

    Task ILockClient.ElectAsync(string name, Func<IHeldLock, CancellationToken, Task> lead, CancellationToken cancellationToken) =>
        ElectAsync(name, lead, cancellationToken);

    internal AsyncServerStreamingCall<ListLocksResponse> OpenWatch(string name, CancellationToken cancellationToken) =>
        _service.WatchLock(new WatchLockRequest { Name = name }, cancellationToken: cancellationToken);

    internal IAsyncEnumerable<ListLocksResponse> WatchPrefixAsync(string operation, string prefix, CancellationToken cancellationToken) =>
        _pages.WatchAsync(operation, prefix, cancellationToken);

    internal Task<ListLocksResponse> ListPrefixAsync(string prefix, CancellationToken cancellationToken) =>
        _pages.ListAsync(new ListLocksRequest { Prefix = prefix }, cancellationToken);

    /// <summary>Waits until this client is elected leader.</summary>
    internal Task<HeldLock> AcquireLeadershipAsync(string name, CancellationToken cancellationToken) =>
        AcquireAsCandidateAsync(name, LockMode.Exclusive, cancellationToken);

    /// <summary>Waits for a lock. Deadlock detection ignores this wait.</summary>
    internal async Task<HeldLock> AcquireAsCandidateAsync(string name, LockMode mode, CancellationToken cancellationToken) =>
        (await AcquireOrWaitAsync([new LockRequestSpec(name, mode) { IsElection = true }], cancellationToken).ConfigureAwait(false))[0];

    /// <summary>Revokes all locks of a client. Used by <c>mbr</c>.</summary>
    internal Task RevokeAsync(uint node, uint session, CancellationToken cancellationToken) =>
        _client.CallAsync(
            "Taking locks away", call => _service.RevokeLocksAsync(new RevokeLocksRequest { Node = node, Session = session }, call),
            cancellationToken);

    internal static void ValidateName(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (Encoding.UTF8.GetByteCount(name) > NameBytesMax)
            throw new ArgumentException($"a lock name must be at most {NameBytesMax} bytes of UTF-8", nameof(name));
    }

    internal static MembershipException CreateRejectionException(string names, LockRefused refused) =>
        new(
            refused.Reason == LockRefusal.Limit ? MembershipReason.LimitReached : MembershipReason.NotPossibleNow,
            $"Acquiring {names}: {refused.Message}.")
        {
            ErrorCode = refused.Reason == LockRefusal.Deadlock ? DaemonErrorCodes.LockDeadlock : null,
        };

    private static LockRequestSpec CreateSlotSpec(string name, int slots)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(slots, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(slots, ushort.MaxValue);
        return new LockRequestSpec(name, LockMode.Exclusive) { SemaphoreSlots = slots, IsSemaphore = true };
    }

    private static LockRequestSpec[] CreateSpecs(IReadOnlyCollection<string> names, bool noWait)
    {
        ArgumentNullException.ThrowIfNull(names);
        if (names.Count is 0 or > TogetherMax || names.Distinct(StringComparer.Ordinal).Count() < names.Count)
            throw new ArgumentException($"1 to {TogetherMax} distinct names can be locked together", nameof(names));
        return [.. names.Select(name => new LockRequestSpec(name, LockMode.Exclusive) { NoWait = noWait })];
    }

    private async Task<HeldLock?> TryAcquireOneAsync(LockRequestSpec spec, CancellationToken cancellationToken) =>
        (await AcquireCoreAsync([spec with { NoWait = true }], cancellationToken).ConfigureAwait(false))?[0];

    private async Task<IReadOnlyList<HeldLock>> AcquireWithinAsync(
        LockRequestSpec[] specs, TimeSpan timeout, CancellationToken cancellationToken) =>
        await TryAcquireWithinAsync(specs, timeout, cancellationToken).ConfigureAwait(false)
        ?? throw LockTimeout.CreateException(FormatNames(specs), timeout);

    private Task<IReadOnlyList<HeldLock>?> TryAcquireWithinAsync(
        LockRequestSpec[] specs, TimeSpan timeout, CancellationToken cancellationToken) =>
        LockTimeout.TryAcquireAsync(
            (noWait, token) => AcquireCoreAsync(Array.ConvertAll(specs, spec => spec with { NoWait = noWait }), token), timeout,
            _options.TimeProvider, cancellationToken);

    // Only a no-wait request returns null.
    private Task<IReadOnlyList<HeldLock>> AcquireOrWaitAsync(IReadOnlyList<LockRequestSpec> specs, CancellationToken cancellationToken) =>
        AcquireCoreAsync(specs, cancellationToken)!;

    private Task<IReadOnlyList<HeldLock>?> AcquireCoreAsync(IReadOnlyList<LockRequestSpec> specs, CancellationToken cancellationToken) =>
        LockTelemetry.IsEnabled
            ? LockTelemetry.MeasureAsync(specs, RequestAsync, cancellationToken)
            : RequestAsync(specs, cancellationToken);

    private async Task<IReadOnlyList<HeldLock>?> RequestAsync(IReadOnlyList<LockRequestSpec> specs, CancellationToken cancellationToken)
    {
        foreach (var spec in specs) ValidateName(spec.Name);
        cancellationToken.ThrowIfCancellationRequested();
        var started = _options.TimeProvider.GetTimestamp();
        ReconnectPolicy? reconnect = null;
        var quorumRefusals = 0;
        var unreached = 0;   // Consecutive daemons that could not be reached.
        while (true)
        {
            var session = GetOrOpenSession();
            var daemon = _daemons.CurrentIndex;
            var outcome = await (specs[0].NoWait
                ? AcquireWithTimeoutAsync(session, specs, cancellationToken)
                : session.AcquireAsync(specs, cancellationToken)).ConfigureAwait(false);
            if (outcome.Held is { } held) return held;
            if (outcome.Refused is { } refused)
            {
                if (refused.Reason == LockRefusal.Busy && specs[0].NoWait) return null;
                // The loss of a node split the batch. Request all locks again.
                if (refused.Reason == LockRefusal.Deadlock && specs.Count > 1) continue;
                if (refused.Reason == LockRefusal.NotQuorate && ++quorumRefusals < _daemons.Count
                    && await _daemons.TryLeaveAsync(daemon, cancellationToken).ConfigureAwait(false))
                    continue;
                throw CreateRejectionException(FormatNames(specs), refused);
            }

            // Repeat the request on a new session.
            if (session.Failure is not { } failure || failure.ErrorCode is DaemonErrorCodes.LocksLost or DaemonErrorCodes.LocksReserved)
                continue;
            _daemons.SkipFailed(session.InitialDaemonIndex);
            if (session.HasGivenUp) throw failure;
            if (!session.WasConnected && ++unreached < _daemons.Count) continue;   // Try the next daemon without a delay.
            unreached = 0;
            // A request that waits for its lock also waits for a daemon that this client has reached before.
            var isReconnection = reconnect is null && !specs[0].NoWait && (session.HasEverConnected || _hasEverConnected);
            reconnect ??= new ReconnectPolicy(_options, _random());
            if (session.WasConnected || isReconnection) reconnect.OnConnected();
            if (reconnect.OnFailed(_options.TimeProvider.GetElapsedTime(started), failure.Reason) is not { } pause) throw failure;
            await Task.Delay(pause, _options.TimeProvider, cancellationToken).ConfigureAwait(false);
        }
    }

    private static string FormatNames(IReadOnlyList<LockRequestSpec> specs) => string.Join(", ", specs.Select(static spec => spec.Name));

    private async Task<LockOutcome> AcquireWithTimeoutAsync(
        LockSession session, IReadOnlyList<LockRequestSpec> specs, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(_options.CallTimeout, _options.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        try
        {
            return await session.AcquireAsync(specs, linked.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException slow) when (!cancellationToken.IsCancellationRequested)
        {
            throw new MembershipException(
                MembershipReason.TimedOut,
                $"Acquiring {FormatNames(specs)}: no response within {_options.CallTimeout.TotalMilliseconds} ms. "
                + $"Call ListAsync to see what is blocking the locks.",
                slow);
        }
    }

    private LockSession GetOrOpenSession()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            if (_session is { HasEnded: false }) return _session;
            _hasEverConnected |= _session is { HasEverConnected: true };
            _session = new LockSession(_daemons, _options, GuardProcessId) { Checkpoints = _client.Checkpoints };
            _daemons.Monitor(_session);
            return _session;
        }
    }
}
