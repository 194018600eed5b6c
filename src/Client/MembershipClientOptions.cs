using Membership.Grpc.Tls;
using Membership.Grpc.Unix;

namespace Membership.Client;

/// <summary>Connection, timeout and flow control settings for a <see cref="MembershipClient"/>.</summary>
/// <example>
/// <code>
/// var options = new MembershipClientOptions { Endpoint = "unix:///run/membership/api.sock", CallTimeout = TimeSpan.FromSeconds(2) };
/// await using var client = MembershipClient.Create(options);
/// </code>
/// </example>
public sealed record MembershipClientOptions
{
    /// <summary>The endpoint on which a daemon listens by default.</summary>
    public const string DefaultEndpoint = "unix:///run/membership/api.sock";

    /// <summary>The name of the environment variable that overrides the default endpoint, for both the SDK and <c>mbr</c>.</summary>
    public const string EndpointVariable = "MBR_SOCKET";

    /// <summary>
    /// The maximum payload bytes of one group's queued messages that are batched into one request. A larger message is sent alone.
    /// </summary>
    internal const int GroupBatchBytes = 64 * 1024;

    /// <summary>
    /// The daemon's address. Defaults to the <c>MBR_SOCKET</c> environment variable, or else <see cref="DefaultEndpoint"/>.
    /// On a host that is not a cluster node, the current user's <c>membershipd --dev</c> replaces the latter if it is already running.
    /// </summary>
    /// <remarks>
    /// Use <c>unix:///path</c>, <c>/path</c> or <c>./path</c> for a Unix socket, <c>https://host:port</c> with <see cref="Tls"/> for a
    /// remote daemon, or <c>http://host:port</c> (no TLS) for a development daemon. With a comma-separated list, the client uses the
    /// first daemon that has quorum, and leaves it for another when it stops, falls silent or loses quorum.
    /// </remarks>
    public string Endpoint { get; set; } = Environment.GetEnvironmentVariable(EndpointVariable) is { Length: > 0 } named
        ? named
        : DevelopmentSocket.Find(Environment.GetEnvironmentVariable) ?? DefaultEndpoint;

    /// <summary>
    /// The certificate, key and CA files for <c>https://</c> endpoints. They are read for each connection, so they can be rotated without a
    /// restart. As for <c>mbr</c>, the default is the files named by <see cref="TlsFiles.AuthoritiesVariable"/>,
    /// <see cref="TlsFiles.CertificateVariable"/> and <see cref="TlsFiles.KeyVariable"/>, if all three are set.
    /// </summary>
    public TlsFiles? Tls { get; set; } = TlsFiles.FromEnvironment(Environment.GetEnvironmentVariable);

    /// <summary>
    /// Supplies the certificates for <c>https://</c> endpoints as objects, and takes precedence over <see cref="Tls"/>. The function is
    /// called for each connection, possibly concurrently, so it can return renewed certificates. An exception fails that connection.
    /// </summary>
    public Func<TlsCertificates>? CertificateProvider { get; set; }

    /// <summary>The client name shown to operators, at most 64 bytes. Defaults to the process name.</summary>
    public string ProgramName { get; set; } = AppDomain.CurrentDomain.FriendlyName;

    /// <summary>
    /// Any text that tells operators and other programs which client this is, such as a job's name or a release. It is shown beside the
    /// host and the process wherever the client holds a lock or is a group member. At most 128 bytes, without control characters.
    /// </summary>
    public string Label { get; set; } = "";

    /// <summary>
    /// How long the client keeps its locks without contact to the cluster: through a pause of this process, a partition or a crash of its
    /// daemon. After the loss of this host, others wait that long for its locks. The limit is the cluster's <c>api.lock_lease_max</c>.
    /// </summary>
    /// <remarks>
    /// Zero is the ordinary lease of about a second. The default, null, is the same except with <c>membershipd --dev</c>, where it outlasts
    /// a breakpoint, and for the DistributedLock provider, whose locks then have 30 s or the cluster's limit. A client with a longer lease
    /// caches no locks. This is also the default of <see cref="GroupLease"/>.
    /// </remarks>
    public TimeSpan? LockLease { get; set; }

    /// <summary>
    /// A process that is frozen for this long, and at least a second, is removed from its groups, and rejoins when it runs again. Zero
    /// means no lease. The default, null, uses <see cref="LockLease"/>.
    /// </summary>
    public TimeSpan? GroupLease { get; set; }

    /// <summary>
    /// The timeout for a single call. Default 5 s. A shorter timeout can fail on a loaded host; a longer one detects a frozen daemon later.
    /// </summary>
    public TimeSpan CallTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a stream retries its initial connection. The default is zero, which throws the first failure.</summary>
    public TimeSpan ConnectFor { get; set; } = TimeSpan.Zero;

    /// <summary>
    /// How long a stream tries to reconnect after losing its connection. The default is infinite. Repeated internal errors end the attempts
    /// sooner.
    /// </summary>
    public TimeSpan ReconnectFor { get; set; } = Timeout.InfiniteTimeSpan;

    /// <summary>
    /// The delay before the first reconnect attempt. It doubles with each attempt, and random jitter shortens it by up to half. Default 50
    /// ms.
    /// </summary>
    public TimeSpan ReconnectDelayMin { get; set; } = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The maximum delay between reconnect attempts. Default 2 s. A longer delay slows recovery after a daemon restart; a shorter one makes
    /// many clients reconnect at once.
    /// </summary>
    public TimeSpan ReconnectDelayMax { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>The user ids that may own the daemon's socket, in addition to root and the current user.</summary>
    public IReadOnlyCollection<uint> TrustedServerUsers { get; set; } = [];

    /// <summary>
    /// The maximum time to wait for a group message's receipt, including time while the daemon is unreachable. Default 30 s.
    /// </summary>
    public TimeSpan SendTimeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Whether the client caches a released lock until another client requests it, so that reacquiring it needs no message. Default true.
    /// </summary>
    public bool KeepsLocks { get; set; } = true;

    /// <summary>
    /// The maximum time to busy-wait for a lock grant from a local daemon. The client spins only while it acquires locks in quick
    /// succession and responses arrive within this time. Default 0.3 ms, at most 10 ms. Zero disables spinning, which saves CPU time but
    /// adds latency.
    /// </summary>
    public TimeSpan LockPollMax { get; set; } = TimeSpan.FromMicroseconds(300);

    /// <summary>The maximum number of outstanding messages across all groups. Sends wait at this limit. Default 4096, at least 1.</summary>
    public int GroupOutstandingMax { get; set; } = 4096;

    /// <summary>
    /// The maximum payload bytes of outstanding group messages. Sends wait at this limit, and a larger message is sent alone. Default 16
    /// MiB.
    /// </summary>
    public long GroupOutstandingBytesMax { get; set; } = 16 << 20;

    /// <summary>
    /// The receive window: the maximum bytes received but not yet read, across all groups. Default 4 MiB, at least 64 KiB. A smaller window
    /// reduces memory use and throughput; a larger one lets a slow reader fall further behind before it is disconnected.
    /// </summary>
    public int GroupWindowBytes { get; set; } = 4 << 20;

    /// <summary>
    /// Called whenever a stream loses or regains its connection. It runs on the stream's own thread and must not block. An exception from
    /// the callback ends that stream: a watch rethrows it, and all of the client's groups fail with it.
    /// </summary>
    public Action<ConnectionState>? ConnectionChanged { get; set; }

    /// <summary>
    /// Called on the thread pool with a warning about the application's use of the cluster, such as two slot counts for one semaphore.
    /// If null, warnings go to the host's log with <c>AddMembership</c>, and otherwise to <see cref="System.Diagnostics.Trace"/>.
    /// </summary>
    public Action<string>? Warning { get; set; }

    /// <summary>The clock for timeouts and delays. Tests can supply their own.</summary>
    /// <remarks>
    /// With the default provider, lease timers run on a dedicated SDK thread, independent of the thread pool. With any other provider,
    /// that provider's timers are used.
    /// </remarks>
    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>False in a test cluster, where waiting changes nothing.</summary>
    internal bool RetriesCheckpoints { get; init; } = true;

    /// <summary>False in a test cluster, where no daemon returns by itself.</summary>
    internal bool AwaitsDaemonToPark { get; init; } = true;

    /// <summary>True to send <see cref="Grpc.WithholdHeader"/> with every call.</summary>
    internal bool AsksToWithhold { get; init; }

    /// <summary>The lease to ask for if <see cref="LockLease"/> is null. The daemon shortens it to its limit.</summary>
    internal TimeSpan DefaultLockLease { get; init; }

    /// <summary>If set, the lease of the group session is renewed only while this returns true.</summary>
    internal Func<bool>? IsResponsive { get; init; }

    /// <summary>Validates the options. Returns one sentence for each error, or an empty list if they are valid.</summary>
    public IReadOnlyList<string> Check()
    {
        var errors = new List<string>();
        if (!Client.Endpoint.TryParse(Endpoint, out var endpoints, out string? error)) errors.Add($"{nameof(Endpoint)}: {error}");
        if (endpoints.Any(static endpoint => endpoint.RequiresTls) && Tls is null && CertificateProvider is null)
            errors.Add($"{nameof(Tls)} is not set; {Endpoint} needs certificates. Set it, or all of {TlsFiles.AuthoritiesVariable}, "
                + $"{TlsFiles.CertificateVariable} and {TlsFiles.KeyVariable}.");
        CheckPositive(errors, nameof(CallTimeout), CallTimeout);
        CheckPositive(errors, nameof(SendTimeout), SendTimeout);
        CheckPositive(errors, nameof(ReconnectDelayMin), ReconnectDelayMin);
        if (ReconnectDelayMax < ReconnectDelayMin)
            errors.Add($"{nameof(ReconnectDelayMax)} is {ReconnectDelayMax}, below {nameof(ReconnectDelayMin)} ({ReconnectDelayMin}).");
        if (ConnectFor < TimeSpan.Zero && ConnectFor != Timeout.InfiniteTimeSpan)
            errors.Add($"{nameof(ConnectFor)} is {ConnectFor}; it must not be negative.");
        if (ReconnectFor < TimeSpan.Zero && ReconnectFor != Timeout.InfiniteTimeSpan)
            errors.Add($"{nameof(ReconnectFor)} is {ReconnectFor}; it must not be negative.");
        if (System.Text.Encoding.UTF8.GetByteCount(ProgramName) > ProgramNameBytesMax)
            errors.Add($"{nameof(ProgramName)} is longer than {ProgramNameBytesMax} bytes.");
        if (!IsValidLabel(Label)) errors.Add($"{nameof(Label)} must have at most {LabelBytesMax} bytes and no control characters.");
        if (LockLease < TimeSpan.Zero) errors.Add($"{nameof(LockLease)} is {LockLease}; it must not be negative or infinite.");
        if (GroupLease < TimeSpan.Zero) errors.Add($"{nameof(GroupLease)} is {GroupLease}; it must not be negative or infinite.");
        if (LockPollMax < TimeSpan.Zero || LockPollMax > LockPollMaxUpperBound)
            errors.Add($"{nameof(LockPollMax)} is {LockPollMax}; it must be from zero to {LockPollMaxUpperBound}.");
        if (GroupOutstandingMax < 1) errors.Add($"{nameof(GroupOutstandingMax)} is {GroupOutstandingMax}; it must be at least 1.");
        if (GroupOutstandingBytesMax < 1)
            errors.Add($"{nameof(GroupOutstandingBytesMax)} is {GroupOutstandingBytesMax}; it must be at least 1.");
        if (GroupWindowBytes < GroupWindowBytesMin)
            errors.Add($"{nameof(GroupWindowBytes)} is {GroupWindowBytes}; it must be at least {GroupWindowBytesMin}.");
        return errors;
    }

    /// <summary>Returns a copy with all durations clamped to values that timers accept.</summary>
    internal MembershipClientOptions WithClampedDurations() => this with
    {
        CallTimeout = Delays.ToTimeout(CallTimeout),
        SendTimeout = Delays.ToTimeout(SendTimeout),
        ReconnectDelayMin = Delays.ClampDelay(ReconnectDelayMin),
        ReconnectDelayMax = Delays.ClampDelay(ReconnectDelayMax),
    };

    internal uint LeaseMilliseconds => ToMilliseconds(LockLease);

    internal uint DefaultLeaseMilliseconds => ToMilliseconds(DefaultLockLease);

    internal uint GroupLeaseMilliseconds => ToMilliseconds(GroupLease ?? LockLease);

    private static uint ToMilliseconds(TimeSpan? lease) => (uint)Math.Min(Math.Ceiling(lease?.TotalMilliseconds ?? 0), uint.MaxValue);

    /// <summary>Describes this process to the daemon.</summary>
    internal V1.ClientIdentity CreateIdentity() =>
        new() { Host = Environment.MachineName, Pid = (uint)Environment.ProcessId, Program = ProgramName, Label = Label };

    /// <summary>Passes a warning to the application on the thread pool, where it cannot delay a lease renewal.</summary>
    internal void RaiseWarning(string text)
    {
        var warn = Warning ?? (static warning => System.Diagnostics.Trace.TraceWarning(warning));
        ThreadPool.QueueUserWorkItem(_ => BackgroundWork.RunAndReportFailure(() => warn(text)));
    }

    internal static bool IsValidLabel(string? label) =>
        label is not null && System.Text.Encoding.UTF8.GetByteCount(label) <= LabelBytesMax && !label.Any(char.IsControl);

    internal const int LabelBytesMax = 128;
    internal const int ProgramNameBytesMax = 64;

    private const int GroupWindowBytesMin = 64 * 1024;
    private static readonly TimeSpan LockPollMaxUpperBound = TimeSpan.FromMilliseconds(10);

    private static void CheckPositive(List<string> errors, string name, TimeSpan value)
    {
        if (value <= TimeSpan.Zero && value != Timeout.InfiniteTimeSpan) errors.Add($"{name} is {value}; it must be positive.");
    }
}

/// <summary>The state of a stream's connection to the daemon.</summary>
/// <param name="IsConnected">Whether the stream is connected. If false, the last value from the stream may be stale.</param>
/// <param name="Failure">The reason why the connection was lost, or null while connected.</param>
/// <param name="RetryIn">The delay before the next reconnect attempt, or zero while connected.</param>
/// <example>
/// <code>
/// ConnectionChanged = state => Console.Error.WriteLine(state.IsConnected ? "connected" : state.Failure!.Message)
/// </code>
/// </example>
public sealed record ConnectionState(bool IsConnected, MembershipException? Failure, TimeSpan RetryIn);
