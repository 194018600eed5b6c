using System.Runtime.CompilerServices;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Membership.Grpc;
using Membership.V1;

namespace Membership.Client;

/// <summary>The client for a membership daemon. Provides cluster status, views and totally ordered messaging.</summary>
/// <remarks>
/// The client is thread-safe; keep one for the lifetime of the process. It connects on first use. Streams reconnect automatically
/// after a lost connection. Single calls are not retried and fail with a <see cref="MembershipException"/>. Canceling an operation
/// throws <see cref="OperationCanceledException"/> and only stops the wait: a request that was already sent may still take effect.
/// </remarks>
/// <example>
/// <code>
/// await using var client = MembershipClient.Create("unix:///run/membership/api.sock");
/// await foreach (var view in client.WatchViewsAsync(cancellationToken: cancellationToken))
/// {
///     Console.WriteLine($"{view.Id}: {view.Members.Count} members");
/// }
/// </code>
/// </example>
public sealed class MembershipClient : IMembershipClient, IAsyncDisposable, IDisposable
{
    /// <summary>The default lease of <see cref="ProviderLocks"/>, as in the Redis provider of DistributedLock.</summary>
    internal static readonly TimeSpan ProviderLease = TimeSpan.FromSeconds(30);

    private readonly MembershipClientOptions _options;
    private readonly DaemonSelector _daemons;
    private readonly CallInvoker _calls;
    private readonly MembershipService.MembershipServiceClient _service;
    private readonly QuorumService.QuorumServiceClient _quorum;
    private readonly GroupService.GroupServiceClient _groupService;
    private readonly GroupStream _groups;
    private readonly Func<Random> _random;

    private MembershipClient(MembershipClientOptions options, Func<Random> random, CallInvoker calls)
        : this(options, random, new DaemonSelector(calls))
    {
    }

    private MembershipClient(MembershipClientOptions options, Func<Random> random, DaemonSelector daemons)
    {
        var calls = options.AsksToWithhold ? AddHeader(daemons.Calls, WithholdHeader.Name, "1") : daemons.Calls;
        _daemons = daemons;
        _options = options;
        _random = random;
        _calls = calls;
        _service = new MembershipService.MembershipServiceClient(calls);
        _quorum = new QuorumService.QuorumServiceClient(calls);
        _groupService = new GroupService.GroupServiceClient(calls);
        _groups = new GroupStream(calls, daemons.FastPathAddress, options, random);
        Resources = new ResourceClient(new ResourceService.ResourceServiceClient(calls), this);
        Fencing = new FencingClient(new FencingService.FencingServiceClient(calls), this);
        History = new HistoryClient(new HistoryService.HistoryServiceClient(calls), this);
        WhatIf = new WhatIfClient(new WhatIfService.WhatIfServiceClient(calls), this);
        Problems = new ProblemClient(new ProblemService.ProblemServiceClient(calls), this);
        Alerts = new AlertClient(new AlertService.AlertServiceClient(calls), this);
        var locks = new LockService.LockServiceClient(calls);
        Locks = new LockClient(locks, daemons.Locks, this, options, random);
        ProviderLocks = daemons.ProviderLocks is { } own
            ? new LockClient(locks, own, this, options with { DefaultLockLease = ProviderLease, KeepsLocks = false }, random)
            : Locks;
        Checkpoints = new CheckpointClient(RawCheckpointService, this, options);
        Services = new ServiceClient(locks, this, options.TimeProvider);
        Faults = new FaultInjection(new FaultService.FaultServiceClient(calls), this);
        RawAdminService = new AdminService.AdminServiceClient(calls);
        RawConfigurationService = new ConfigurationService.ConfigurationServiceClient(calls);
    }

    /// <summary>Inspects, controls and serves resources: services that the cluster runs on exactly one node.</summary>
    public ResourceClient Resources { get; }

    /// <summary>Fences nodes (STONITH), tests fence devices and reads the fencing history.</summary>
    public FencingClient Fencing { get; }

    /// <summary>Reads the cluster's event history.</summary>
    public HistoryClient History { get; }

    /// <summary>Simulates the effect of failures and operator commands without changing the cluster.</summary>
    public WhatIfClient WhatIf { get; }

    /// <summary>Lists and hides the cluster's current problems, each with a suggested next step.</summary>
    public ProblemClient Problems { get; }

    internal AlertClient Alerts { get; }

    /// <summary>Acquires and inspects cluster-wide distributed locks.</summary>
    public LockClient Locks { get; }

    /// <summary>Reads and writes checkpoints: small named values on the daemons' disks.</summary>
    public ICheckpointClient Checkpoints { get; }

    /// <summary>Registers this program under the name of a service, and finds the live instances of services.</summary>
    public IServiceClient Services { get; }

    /// <summary>
    /// Injects faults for demonstrations and tests. The daemon must have been started with <c>--allow-fault-injection</c>.
    /// </summary>
    public FaultInjection Faults { get; }

    /// <summary>Creates a client for the given endpoint with default options.</summary>
    /// <param name="endpoint">The daemon's address, in the format of <see cref="MembershipClientOptions.Endpoint"/>.</param>
    public static MembershipClient Create(string endpoint) => Create(new MembershipClientOptions { Endpoint = endpoint });

    /// <summary>
    /// Creates a client for the local daemon, or for the endpoint in the <c>MBR_SOCKET</c> environment variable if it is set.
    /// </summary>
    public static MembershipClient Create() => Create(new MembershipClientOptions());

    /// <summary>
    /// Creates a client that connects on first use. Throws <see cref="ArgumentException"/> if the endpoint or another option is invalid.
    /// </summary>
    public static MembershipClient Create(MembershipClientOptions options) => Create(options, static () => new Random());

    /// <inheritdoc/>
    public async Task<ClusterSnapshot> GetClusterAsync(CancellationToken cancellationToken = default) =>
        ClusterSnapshot.FromProto(await GetQuorumAsync(cancellationToken).ConfigureAwait(false));

    /// <inheritdoc/>
    public IAsyncEnumerable<ClusterSnapshot> WatchClusterAsync(CancellationToken cancellationToken = default) =>
        WatchStateAsync(
            "Watching quorum", cancel => _quorum.WatchQuorum(new WatchQuorumRequest(), cancellationToken: cancel),
            static response => response.Quorum is { } quorum ? ClusterSnapshot.FromProto(quorum) : null,
            static last => last with { IsQuorate = false, IsCurrent = false, Reason = "the daemon is unreachable" }, cancellationToken);

    /// <inheritdoc/>
    public async Task<IReadOnlyDictionary<string, IReadOnlyList<Member>>> GetGroupsAsync(CancellationToken cancellationToken = default) =>
        (await ListGroupsAsync(cancellationToken).ConfigureAwait(false))
        .ToDictionary(static group => group.Name, static IReadOnlyList<Member> (group) => Member.From(group.Members));

    /// <inheritdoc/>
    public async Task<IReadOnlyDictionary<Member, ClientProcess?>> GetMemberProcessesAsync(
        string group, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        try
        {
            var request = new GetGroupRequest { Group = group, WithClients = true };
            var response = await CallAsync("Reading the group", call => _groupService.GetGroupAsync(request, call), cancellationToken)
                .ConfigureAwait(false);
            return new SortedDictionary<Member, ClientProcess?>(response.Group.Members
                .Select((member, index) => (Member.From(member), ClientProcess.FromProto(response.Clients.ElementAtOrDefault(index))))
                .ToDictionary());
        }
        catch (MembershipException empty) when (empty.Reason == MembershipReason.NotFound)
        {
            return new Dictionary<Member, ClientProcess?>();
        }
    }

    /// <summary>Gets the cluster status as the daemon currently sees it, with everything that a status screen needs.</summary>
    public Task<GetStatusResponse> GetStatusAsync(CancellationToken cancellationToken = default) =>
        CallAsync("Status", call => _service.GetStatusAsync(new GetStatusRequest(), call), cancellationToken);

    /// <summary>Streams the current membership view and every later one, without gaps or duplicates. Reconnects automatically.</summary>
    /// <remarks>
    /// A restarted daemon counts revisions from 1 again. The watch then continues with that daemon's current view, and the last views
    /// from before the restart may be missing.
    /// </remarks>
    /// <param name="afterRevision">The daemon's revision after which to start, or 0 to start with the current view.</param>
    public async IAsyncEnumerable<View> WatchViewsAsync(
        ulong afterRevision = 0, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var cursor = new RevisionCursor(afterRevision);
        using var reader = CreateResumingReader(
            "Watching views",
            cancel => _service.WatchViews(
                new WatchViewsRequest { AfterRevision = cursor.Revision, Boot = cursor.IncarnationId }, cancellationToken: cancel));
        while (true)
        {
            var response = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
            if (cursor.TryAdvance(response.Boot, response.View?.Revision ?? 0) && response.View is { } view) yield return view;
        }
    }

    /// <summary>Gets the quorum state as the daemon currently sees it.</summary>
    public async Task<Quorum> GetQuorumAsync(CancellationToken cancellationToken = default)
    {
        var response = await CallAsync("Quorum", call => _quorum.GetQuorumAsync(new GetQuorumRequest(), call), cancellationToken)
            .ConfigureAwait(false);
        return response.Quorum ?? new Quorum();
    }

    /// <summary>
    /// Gets the quorum lease, during which only this node's partition may act. Check it before a step that must not run in two partitions.
    /// Does not wait for the lease to start.
    /// </summary>
    public async Task<ExclusiveTime> GetExclusiveTimeAsync(CancellationToken cancellationToken = default)
    {
        var requestedAt = _options.TimeProvider.GetTimestamp();
        var quorum = await GetQuorumAsync(cancellationToken).ConfigureAwait(false);
        return ExclusiveTime.FromQuorum(
            quorum, _options.TimeProvider, requestedAt, isLocal: Endpoint.Parse(_options.Endpoint) is [Endpoint.UnixSocket]);
    }

    /// <summary>Streams the current quorum state and every later one, without gaps or duplicates. Reconnects automatically.</summary>
    /// <remarks>
    /// Each record pairs a view with its quorum state. While the connection is down, the last record may be stale, so code that acts only
    /// while quorate must also handle <see cref="MembershipClientOptions.ConnectionChanged"/>. After a daemon restart, the watch continues
    /// with the current state.
    /// </remarks>
    /// <param name="afterRevision">The daemon's revision after which to start, or 0 to start with the current state.</param>
    /// <param name="cancellationToken">Ends the watch.</param>
    public async IAsyncEnumerable<Quorum> WatchQuorumAsync(
        ulong afterRevision = 0, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var cursor = new RevisionCursor(afterRevision);
        using var reader = CreateResumingReader(
            "Watching quorum",
            cancel => _quorum.WatchQuorum(
                new WatchQuorumRequest { AfterRevision = cursor.Revision, Boot = cursor.IncarnationId }, cancellationToken: cancel));
        while (true)
        {
            var response = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
            if (cursor.TryAdvance(response.Boot, response.Quorum?.Revision ?? 0) && response.Quorum is { } quorum) yield return quorum;
        }
    }

    /// <summary>
    /// Joins a process group and returns once this client is a member. The group's first update is this client's own join.
    /// </summary>
    /// <remarks>
    /// All groups of a client share one stream. A client can join each group once; other clients in the same process are separate
    /// members. Dispose the group to leave it. Throws <see cref="MembershipException"/> on failure, including when the daemon does not
    /// respond within <see cref="MembershipClientOptions.CallTimeout"/>.
    /// </remarks>
    /// <param name="group">The group name: 1 to 255 bytes of UTF-8 without control characters.</param>
    /// <param name="options">The group options. By default all updates are delivered, including this client's own messages.</param>
    /// <param name="cancellationToken">Cancels the join and leaves the group again.</param>
    public Task<ProcessGroup> JoinAsync(string group, GroupOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        return ClientTelemetry.TraceOperationAsync(
            "join", () => _groups.JoinAsync(group, options ?? new GroupOptions(), cancellationToken), group);
    }

    /// <summary>Lists all process groups in the cluster with their members, sorted by name.</summary>
    public async Task<IReadOnlyList<Group>> ListGroupsAsync(CancellationToken cancellationToken = default)
    {
        var groups = new List<Group>();
        ListGroupsResponse page;
        do
        {
            var request = new ListGroupsRequest { After = groups.Count > 0 ? groups[^1].Name : "", WithMembers = true };
            page = await CallAsync("Listing groups", call => _groupService.ListGroupsAsync(request, call), cancellationToken)
                .ConfigureAwait(false);
            groups.AddRange(page.Groups);
        }
        while (page.More && page.Groups.Count > 0);
        return groups;
    }

    /// <summary>Streams a group's membership changes and messages in total order without joining it. Reconnects automatically.</summary>
    /// <remarks>
    /// The stream starts after <see cref="GroupWatchOptions.AfterPosition"/>, or with the current members as a change in which no one
    /// joined or left. Updates have no gaps. If a gap is unavoidable because the reader was too slow, the daemon restarted or the daemon
    /// did not record the group, a <see cref="SubscriptionCutException"/> reports where to resume.
    /// <see cref="GroupUpdate.MembersChanged.Self"/> identifies no member.
    /// </remarks>
    /// <param name="group">The group name: 1 to 255 bytes of UTF-8 without control characters.</param>
    /// <param name="options">The watch options. By default the watch starts now and includes payloads.</param>
    /// <param name="cancellationToken">Ends the watch.</param>
    public async IAsyncEnumerable<GroupUpdate> WatchGroupAsync(
        string group, GroupWatchOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        var cursor = new GroupWatchCursor(group, options ?? new GroupWatchOptions());
        using var reader = CreateResumingReader(
            $"Watching group {group}", cancel => _groupService.WatchGroup(cursor.CreateResumeRequest(), cancellationToken: cancel));
        while (true)
        {
            var response = await ReadAsync(reader, () => cursor.Position, cancellationToken).ConfigureAwait(false);
            foreach (var update in cursor.ExtractNewUpdates(response)) yield return update;
            cursor.ThrowIfDisconnected();
        }
    }

    /// <summary>Streams the raw ring's messages and views in total order, batched as they arrive. Reconnects automatically.</summary>
    /// <remarks>
    /// Events have no gaps, and all their fields are filled in. If a gap is unavoidable because the reader was too slow or the daemon
    /// restarted, a <see cref="SubscriptionCutException"/> reports where to resume.
    /// </remarks>
    public async IAsyncEnumerable<IReadOnlyList<RingEvent>> SubscribeAsync(
        SubscribeOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var cursor = new RingCursor(options ?? new SubscribeOptions());
        using var reader = CreateResumingReader(
            "Subscribing to the ring", cancel => _service.Subscribe(cursor.CreateResumeRequest(), cancellationToken: cancel));
        while (true)
        {
            var response = await ReadAsync(reader, () => cursor.Position, cancellationToken).ConfigureAwait(false);
            var events = cursor.ExtractNewEvents(response);
            if (events.Count > 0) yield return events;
            cursor.ThrowIfDisconnected();
        }
    }

    /// <summary>Opens a pipelined stream for sending many messages on the raw ring. Receipts are returned in send order.</summary>
    /// <remarks>The stream does not reconnect. If its connection is lost, it fails and you must open a new one.</remarks>
    public async Task<MulticastStream> OpenMulticastAsync(MulticastOptions? options = null, CancellationToken cancellationToken = default)
    {
        // The token cancels only the opening of the stream, not the stream itself.
        var call = _service.Multicast(cancellationToken: CancellationToken.None);
        try
        {
            await call.ResponseHeadersAsync.IgnoreFailureIfAbandoned()
                .WaitAsync(_options.CallTimeout, _options.TimeProvider, cancellationToken).ConfigureAwait(false);
            return new MulticastStream(call, options ?? new MulticastOptions(), _options.TimeProvider);
        }
        catch (RpcException failure)
        {
            call.Dispose();
            throw MembershipException.From(failure, "Opening a multicast");
        }
        catch (TimeoutException slow)
        {
            call.Dispose();
            throw new MembershipException(
                MembershipReason.TimedOut,
                $"Opening a multicast: the daemon did not respond within {_options.CallTimeout.TotalMilliseconds} ms.", slow);
        }
        catch (OperationCanceledException)
        {
            call.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Sends one message on the raw ring and waits for its receipt. For many messages use <see cref="OpenMulticastAsync"/>.
    /// </summary>
    public async Task<MulticastReceipt> MulticastAsync(
        ReadOnlyMemory<byte> payload, DeliveryLevel level = DeliveryLevel.Agreed, CancellationToken cancellationToken = default)
    {
        await using var stream = await OpenMulticastAsync(new MulticastOptions { Level = level }, cancellationToken).ConfigureAwait(false);
        await stream.SendAsync(payload, cancellationToken).ConfigureAwait(false);
        await foreach (var receipt in stream.ReadReceiptsAsync(cancellationToken).ConfigureAwait(false)) return receipt;
        throw new MembershipException(MembershipReason.Internal, "Multicast: the daemon ended the stream without a receipt.");
    }

    /// <summary>Releases all locks, stops all replicas, leaves all groups and closes this client's streams.</summary>
    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Locks.DisposeAsync().AsTask(), ProviderLocks.DisposeAsync().AsTask()).ConfigureAwait(false);
        await ReplicaDrivers.StopAsync().ConfigureAwait(false);
        await _groups.DisposeAsync().ConfigureAwait(false);
        _daemons.Dispose();
    }

    // A service provider that is disposed synchronously refuses services that have only DisposeAsync.
    void IDisposable.Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    ILockClient IMembershipClient.Locks => Locks;

    IResourceClient IMembershipClient.Resources => Resources;

    IProblemClient IMembershipClient.Problems => Problems;

    async Task<IProcessGroup> IMembershipClient.JoinAsync(string group, GroupOptions? options, CancellationToken cancellationToken) =>
        await JoinAsync(group, options, cancellationToken).ConfigureAwait(false);

    /// <summary>The raw administration service, which <c>mbr</c> uses with <see cref="CallAsync"/>.</summary>
    internal AdminService.AdminServiceClient RawAdminService { get; }

    /// <summary>The raw configuration service, which <c>mbr</c> uses with <see cref="CallAsync"/>.</summary>
    internal ConfigurationService.ConfigurationServiceClient RawConfigurationService { get; }

    /// <summary>The raw login service, which <c>mbr</c> uses with <see cref="CallAsync"/>.</summary>
    internal LoginService.LoginServiceClient RawLoginService => new(_calls);

    internal LockService.LockServiceClient RawLockService => new(_calls);

    /// <summary>The raw checkpoint service, which <c>mbr</c> uses with <see cref="CallAsync"/>.</summary>
    internal CheckpointService.CheckpointServiceClient RawCheckpointService => new(_calls);

    internal ParkingService.ParkingServiceClient RawParkingService => new(_calls);

    /// <summary>The raw resource service, which <c>mbr</c> uses with <see cref="CallAsync"/>.</summary>
    internal ResourceService.ResourceServiceClient RawResourceService => new(_calls);

    /// <summary>The raw group service, which <c>mbr</c> uses with <see cref="CallAsync"/> and <see cref="StreamAsync"/>.</summary>
    internal GroupService.GroupServiceClient RawGroupService => _groupService;

    /// <summary>The raw membership service, which <c>mbr</c> uses with <see cref="StreamAsync"/>.</summary>
    internal MembershipService.MembershipServiceClient RawMembershipService => _service;

    /// <summary>The number of outstanding group messages, whether already written or still queued.</summary>
    internal int OutstandingGroupMessages => _groups.OutstandingMessageCount;

    /// <summary>The size in bytes of the group events that were received but not yet read.</summary>
    internal long GroupBytesUnread => _groups.BytesUnread;

    internal MembershipClientOptions Options => _options;

    /// <summary>
    /// The locks of the DistributedLock provider. A lease covers a whole session, so they have their own, unless
    /// <see cref="MembershipClientOptions.LockLease"/> is set.
    /// </summary>
    internal LockClient ProviderLocks { get; }

    internal Replicas.ReplicaDriverSet ReplicaDrivers { get; } = new();

    /// <summary>Creates a further group session, which the caller disposes.</summary>
    internal GroupStream CreateGroupStream(string label, TimeSpan defaultLease, Func<bool>? isResponsive = null) => new(
        _calls, _daemons.FastPathAddress,
        _options with
        {
            Label = label,
            GroupLease = _options.GroupLease ?? _options.LockLease ?? defaultLease,
            IsResponsive = isResponsive,
        },
        _random);

    /// <summary>Creates a client with the given random number source. Used by tests.</summary>
    internal static MembershipClient Create(MembershipClientOptions options, Func<Random> random)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (options.Check() is [_, ..] errors) throw new ArgumentException(string.Join(' ', errors), nameof(options));
        // Copy the options so that later changes by the caller have no effect.
        var own = options.WithClampedDurations();
        return new MembershipClient(own, random, new DaemonSelector(own));
    }

    /// <summary>Creates a client on a custom transport. Used by in-memory clusters.</summary>
    internal static MembershipClient Create(
        MembershipClientOptions options, Func<Random> random, CallInvoker calls, CallInvoker? providerCalls = null) =>
        new(options.WithClampedDurations(), random, new DaemonSelector(calls, providerCalls));

    /// <summary>Creates a client on the same connection whose calls are those of a session of the web page.</summary>
    internal MembershipClient ForSession(string token) => new(_options, _random, AddHeader(_calls, LoginHeader.Name, token));

    private static CallInvoker AddHeader(CallInvoker calls, string name, string value) => calls.Intercept(headers =>
    {
        headers.Add(name, value);
        return headers;
    });

    /// <summary>Creates a client on the same connection whose calls may take longer.</summary>
    internal MembershipClient WithExtraTime(TimeSpan time) =>
        new(_options with { CallTimeout = _options.CallTimeout + time }, _random, _calls);

    internal Task<TResponse> CallAsync<TResponse>(
        string operation, Func<CallOptions, AsyncUnaryCall<TResponse>> start, CancellationToken cancellationToken)
    {
        return ClientTelemetry.TraceOperationAsync(operation, CallOnceAsync);

        async Task<TResponse> CallOnceAsync()
        {
            try
            {
                // gRPC compares the deadline with the system clock, regardless of the TimeProvider.
                DateTime? deadline = _options.CallTimeout == Timeout.InfiniteTimeSpan ? null : DateTime.UtcNow + _options.CallTimeout;
                using var call = start(new CallOptions(deadline: deadline, cancellationToken: cancellationToken));
                return await call.ConfigureAwait(false);
            }
            catch (RpcException failure)
            {
                cancellationToken.ThrowIfCancellationRequested();
                throw MembershipException.From(failure, operation);
            }
        }
    }

    /// <summary>Streams responses without tracking a position. After a lost connection the stream starts over.</summary>
    internal async IAsyncEnumerable<TResponse> StreamAsync<TResponse>(
        string operation,
        Func<CancellationToken, AsyncServerStreamingCall<TResponse>> open,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var reader = CreateResumingReader(operation, open);
        while (true) yield return await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Streams states. When the daemon is lost or silent, yields the last state once more, marked as stale.</summary>
    internal async IAsyncEnumerable<TState> WatchStateAsync<TResponse, TState>(
        string operation,
        Func<CancellationToken, AsyncServerStreamingCall<TResponse>> open,
        Func<TResponse, TState?> convert,
        Func<TState, TState> markStale,
        [EnumeratorCancellation] CancellationToken cancellationToken)
        where TState : class
    {
        using var reader = CreateResumingReader(operation, open);
        TState? current = null;
        while (true)
        {
            var silence = current is null ? null : _daemons.WaitForSilenceAsync();
            if (await reader.TryReadAsync(silence, cancellationToken).ConfigureAwait(false) is { } response)
            {
                if (convert(response) is { } state) yield return current = state;
            }
            else if (current is not null)
            {
                yield return markStale(current);
                current = null;
            }
        }
    }

    internal async Task ServeAsync(
        ResourceService.ResourceServiceClient service,
        string name,
        Func<FailoverHold, CancellationToken, Task> run,
        CancellationToken cancellationToken)
    {
        using var serving = new ConsumerResourceSession(service, _options, new ReconnectPolicy(_options, _random()), name, run);
        await serving.RunAsync(cancellationToken).ConfigureAwait(false);
    }

    // Reports a position that is no longer available as a SubscriptionCutException.
    private static async Task<TResponse> ReadAsync<TResponse>(
        ReconnectingStreamReader<TResponse> reader, Func<ulong> position, CancellationToken cancellationToken)
    {
        try
        {
            return await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (MembershipException refused)
            when (refused.ErrorCode is DaemonErrorCodes.PositionNoLongerRetained or DaemonErrorCodes.PositionAhead
                or DaemonErrorCodes.WatchDisconnected)
        {
            throw SubscriptionCutException.From(refused, position());
        }
    }

    private ReconnectingStreamReader<TResponse> CreateResumingReader<TResponse>(
        string operation, Func<CancellationToken, AsyncServerStreamingCall<TResponse>> open) =>
        new(operation, _options, new ReconnectPolicy(_options, _random()), open);
}
