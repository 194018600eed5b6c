using Membership.V1;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;

namespace Membership.Client;

/// <summary>
/// Queries the daemon for quorum and cluster problems on behalf of the health checks, and tracks how long a failure has lasted.
/// </summary>
/// <remarks>
/// A check is at most degraded until <see cref="GracePeriod"/> has passed, which is longer than a daemon restart or a view change takes.
/// Cluster problems are reported but do not affect the result, because a full disk on another node does not stop this client from working.
/// Thread-safe; concurrent checks each send their own query.
/// </remarks>
internal sealed class MembershipHealthProbe(MembershipClient client, IOptions<MembershipClientOptions> options)
{
    /// <summary>How long a failure must last before it is no longer considered transient.</summary>
    public static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);

    private readonly TimeProvider _time = options.Value.TimeProvider;
    private readonly Lock _gate = new();
    private long? _unreachableSince;
    private long? _inquorateSince;
    private ulong? _lastEpoch;

    /// <summary>Queries the daemon and returns its response or the error, with the duration of any ongoing failure.</summary>
    public async Task<ProbeResult> ProbeAsync(CancellationToken cancellationToken)
    {
        try
        {
            var quorum = await client.GetQuorumAsync(cancellationToken).ConfigureAwait(false);
            var status = await client.GetStatusAsync(cancellationToken).ConfigureAwait(false);
            var problems = status.Problems.Select(ClusterProblem.FromProto)
                .Where(static problem => problem is { IsHidden: false, ShownWith: "" });
            lock (_gate)
            {
                _unreachableSince = null;
                return new ProbeResult(
                    quorum, [.. problems.Select(static problem => problem.Text)], null, TimeSpan.Zero, TrackQuorum(quorum, status.TNs));
            }
        }
        catch (MembershipException failure)
        {
            lock (_gate)
                return new ProbeResult(
                    null, [], WithoutStackTrace(failure), TrackFailureDuration(ref _unreachableSince, true),
                    TrackFailureDuration(ref _inquorateSince, true));
        }
    }

    // Health check loggers write the exception with all inner stack traces on every poll, so keep only the message and the reason.
    private static MembershipException WithoutStackTrace(MembershipException failure) =>
        new(failure.Reason, failure.Message) { ErrorCode = failure.ErrorCode, Metadata = failure.Metadata };

    /// <summary>Dates a loss of quorum by the daemon's clock, because probes may be rare.</summary>
    private TimeSpan TrackQuorum(Quorum quorum, long daemonNanoseconds)
    {
        if (quorum.Epoch > _lastEpoch) _inquorateSince = null;   // The node has had quorum since the last probe.
        _lastEpoch = quorum.Epoch;
        var observed = TrackFailureDuration(ref _inquorateSince, !quorum.Quorate);
        var unchanged = TimeSpan.FromTicks((daemonNanoseconds - quorum.TNs) / TimeSpan.NanosecondsPerTick);
        if (quorum is { Quorate: true } or { TNs: 0 } || unchanged <= observed) return observed;
        _inquorateSince = _time.GetTimestamp() - (long)(unchanged.TotalSeconds * _time.TimestampFrequency);
        return unchanged;
    }

    private TimeSpan TrackFailureDuration(ref long? since, bool isFailing)
    {
        if (isFailing) since ??= _time.GetTimestamp();
        else since = null;
        return since is { } start ? _time.GetElapsedTime(start) : TimeSpan.Zero;
    }

    /// <summary>The result of one query. The durations are zero while the daemon is reachable and quorate.</summary>
    public sealed record ProbeResult(
        Quorum? Quorum, IReadOnlyList<string> Problems, MembershipException? Failure, TimeSpan Unreachable, TimeSpan Inquorate)
    {
        public IReadOnlyDictionary<string, object> Values { get; } = Quorum is null
            ? new Dictionary<string, object>()
            : new Dictionary<string, object>
            {
                ["votes"] = Quorum.Votes,
                ["needed"] = Quorum.VotesNeeded,
                ["expected"] = Quorum.VotesExpected,
                ["problems"] = Problems,
            };
    }
}

/// <summary>Checks whether the daemon is reachable, regardless of the state of the cluster.</summary>
internal sealed class ConnectedHealthCheck(MembershipHealthProbe health) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var found = await health.ProbeAsync(cancellationToken).ConfigureAwait(false);
        if (found.Failure is not { } failure) return HealthCheckResult.Healthy("the daemon is responding");
        string text = $"the daemon has not responded for {found.Unreachable.TotalSeconds:0} s: {failure.Message}";
        return found.Unreachable < MembershipHealthProbe.GracePeriod
            ? HealthCheckResult.Degraded(text, failure)
            : new HealthCheckResult(context.Registration.FailureStatus, text, failure);
    }
}

/// <summary>Checks whether this node's partition has quorum.</summary>
internal sealed class QuorateHealthCheck(MembershipHealthProbe health) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var found = await health.ProbeAsync(cancellationToken).ConfigureAwait(false);
        if (found.Quorum is { Quorate: true } quorate)
            return HealthCheckResult.Healthy(string.Join(" ", found.Problems.Prepend(quorate.Reason)), found.Values);
        string text = found.Quorum is { } inquorate ? $"no quorum: {inquorate.Reason}" : $"quorum is not known: {found.Failure?.Message}";
        return found.Inquorate < MembershipHealthProbe.GracePeriod
            ? HealthCheckResult.Degraded(text, found.Failure, found.Values)
            : new HealthCheckResult(context.Registration.FailureStatus, text, found.Failure, found.Values);
    }
}
