using System.Net;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Telemetry;

/// <summary>Owns the daemon's telemetry other than logging: metrics, trace spans, the HTTP endpoint and the OTLP export.</summary>
internal sealed class DaemonTelemetry : IDaemonModule, IAsyncDisposable
{
    private readonly TelemetryConfiguration _settings;
    private readonly MeterBridge _meter;
    private readonly ViewChangeTracer? _spans;
    private readonly OtlpExport? _export;
    private readonly TelemetryHttpServer? _httpServer;
    private bool _isCollectorReachable = true;

    private DaemonTelemetry(
        DaemonIdentity identity, TelemetrySource source, MonotonicClock clock, TelemetryHttpServer? page, ILogger logger)
    {
        _settings = OtelEnvironment.Apply(identity.Configuration.Value.Telemetry, Environment.GetEnvironmentVariable);
        Source = source;
        _httpServer = page;
        _meter = new MeterBridge(MetricTable.All, source);
        if (_settings.Otlp is not null)
        {
            _export = new OtlpExport(_settings, identity, succeeded => LogCollectorReachability(logger, succeeded));
            if (_settings.Traces) _spans = new ViewChangeTracer(clock, TimeProvider.System);
        }
    }

    /// <summary>The source of telemetry snapshots.</summary>
    public TelemetrySource Source { get; }

    /// <summary>The URL of the HTTP endpoint, or null if it is disabled.</summary>
    public Uri? HttpEndpointUrl => _httpServer?.Address;

    /// <summary>Starts the telemetry components that are configured.</summary>
    /// <param name="identity">The identity and configuration of this daemon.</param>
    /// <param name="source">The source of telemetry snapshots.</param>
    /// <param name="clock">The ring thread's clock.</param>
    /// <param name="page">The listen address of the HTTP endpoint, or null to disable it.</param>
    /// <param name="fallback">Handles the other paths of the HTTP endpoint, and returns false for a path that it does not serve.</param>
    /// <exception cref="DaemonStartException">The daemon cannot listen on the HTTP address.</exception>
    public static async Task<DaemonTelemetry> StartAsync(
        DaemonIdentity identity,
        TelemetrySource source,
        MonotonicClock clock,
        IPEndPoint? page,
        ILoggerFactory loggers,
        Func<HttpContext, Task<bool>>? fallback = null)
    {
        var logger = loggers.CreateLogger("membershipd");
        if (page is null) return new DaemonTelemetry(identity, source, clock, null, logger);
        try
        {
            var server = await TelemetryHttpServer.StartAsync(page, source, identity.Configuration, loggers, fallback);
            return new DaemonTelemetry(identity, source, clock, server, logger);
        }
        catch (Exception error) when (error is IOException or System.Net.Sockets.SocketException)
        {
            throw new DaemonStartException(
                ExitCode.InputOutput,
                $"{page}: cannot listen on this address for the web page and metrics: "
                + $"{error.Message} Choose another address with --page HOST:PORT.");
        }
    }

    /// <summary>Queues a ring event for the view change spans. Called on the ring thread and never blocks.</summary>
    public void EnqueueRingEvent(RingEvent ringEvent) => _spans?.EnqueueRingEvent(ringEvent);

    public void MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(new HealthApi(Source, TimeProvider.System));

    /// <summary>Starts the background tasks that feed the OTLP collector. Does nothing if no collector is configured.</summary>
    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
        [_export is null ? Task.CompletedTask : RefreshAsync(cancellationToken), _spans?.RunAsync(cancellationToken) ?? Task.CompletedTask];

    public async ValueTask DisposeAsync()
    {
        if (_httpServer is not null) await _httpServer.DisposeAsync();
        _export?.Dispose();
        _meter.Dispose();
    }

    // Logs only when the collector becomes unreachable or recovers. Called from the single export thread.
    private void LogCollectorReachability(ILogger logger, bool succeeded)
    {
        if (succeeded == _isCollectorReachable) return;
        _isCollectorReachable = succeeded;
        if (succeeded) Log.CollectorReached(logger, _settings.Otlp!);
        else Log.CollectorUnreachable(logger, _settings.Otlp!, _settings.Protocol.ToString());
    }

    // The instruments read the most recent snapshot, so it is refreshed twice per export interval.
    private async Task RefreshAsync(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(_settings.Interval / 2, TimeProvider.System);
        try
        {
            do
            {
                if (await Source.TakeSnapshotAsync(cancellationToken) is { } snapshot) _meter.RecordNewMeasurements(snapshot);
            }
            while (await timer.WaitForNextTickAsync(cancellationToken));
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
    }
}
