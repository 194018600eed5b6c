using Grpc.Core;
using Grpc.Health.V1;
using Membership.Daemon.Access;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;

namespace Membership.Daemon.Telemetry;

/// <summary>
/// Implements grpc.health.v1.Health with the same check names as the HTTP endpoint: livez, readyz and each named check. The empty name and
/// gRPC service names map to readyz.
/// </summary>
/// <remarks>Health is evaluated on request, and once per second during a watch. It costs nothing while no client asks.</remarks>
internal sealed class HealthApi(TelemetrySource source, TimeProvider time) : Health.HealthBase
{
    /// <summary>The interval at which a watch re-evaluates its health check.</summary>
    public static readonly TimeSpan WatchInterval = TimeSpan.FromSeconds(1);

    /// <summary>The maximum number of concurrent health watches.</summary>
    public const int WatchesMax = 256;

    private readonly StreamLimiter _watches = new(WatchesMax, "health is watched by");

    /// <summary>The number of open health watches.</summary>
    public int WatchCount => _watches.OpenCount;

    public override async Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context)
    {
        var status = await EvaluateAsync(request.Service, context.CancellationToken);
        return status == HealthCheckResponse.Types.ServingStatus.ServiceUnknown
            ? throw RichError
                .Of(
                    StatusCode.NotFound, "UNKNOWN_CHECK",
                    $"health check {Text.Printable.Quote(request.Service)} not found. "
                    + $"The available checks are {string.Join(", ", HealthChecks.Names)}.")
                .ToException()
            : new HealthCheckResponse { Status = status };
    }

    public override async Task Watch(
        HealthCheckRequest request, IServerStreamWriter<HealthCheckResponse> responseStream, ServerCallContext context)
    {
        using var open = _watches.AdmitStream();
        if (!IsKnownCheckName(request.Service))
        {
            // The gRPC health protocol requires the call to stay open. No update follows, because the set of checks is fixed while the
            // daemon runs.
            await responseStream.WriteAsync(
                new HealthCheckResponse { Status = HealthCheckResponse.Types.ServingStatus.ServiceUnknown }, context.CancellationToken);
            await Task.Delay(Timeout.InfiniteTimeSpan, time, context.CancellationToken);
        }
        HealthCheckResponse.Types.ServingStatus? lastSent = null;
        using var timer = new PeriodicTimer(WatchInterval, time);
        do
        {
            var status = await EvaluateAsync(request.Service, context.CancellationToken);
            if (status != lastSent) await responseStream.WriteAsync(new HealthCheckResponse { Status = status }, context.CancellationToken);
            lastSent = status;
        }
        while (await timer.WaitForNextTickAsync(context.CancellationToken));
    }

    private static readonly HashSet<string> Services =
        [.. MethodAccessTable.GetDeclaredServices().Select(static service => service.FullName)];

    private static bool IsKnownCheckName(string name) => name.Length == 0 || HealthChecks.Names.Contains(name) || Services.Contains(name);

    private async Task<HealthCheckResponse.Types.ServingStatus> EvaluateAsync(string name, CancellationToken cancellationToken)
    {
        if (!IsKnownCheckName(name)) return HealthCheckResponse.Types.ServingStatus.ServiceUnknown;
        return HealthChecks.Evaluate(await source.TakeSnapshotAsync(cancellationToken), Services.Contains(name) ? "" : name).IsHealthy
            ? HealthCheckResponse.Types.ServingStatus.Serving
            : HealthCheckResponse.Types.ServingStatus.NotServing;
    }
}
