using System.Net;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Telemetry;

/// <summary>Everything the daemon tells about itself beside its log: the meter, spans, the page, the collector.</summary>
internal sealed class DaemonTelemetry : IAbility, IAsyncDisposable
{
    private readonly TelemetryConfiguration _settings;
    private readonly MeterBridge _meter;
    private readonly ViewSpans? _spans;
    private readonly OtlpExport? _export;
    private readonly PageServer? _page;
    private bool _arrives = true;

    private DaemonTelemetry(DaemonIdentity identity, TelemetrySource source, MonotonicClock clock, PageServer? page, ILogger logger)
    {
        _settings = identity.Configuration.Value.Telemetry;
        Source = source;
        _page = page;
        _meter = new MeterBridge(MetricTable.All, source);
        if (_settings.Otlp is not null)
        {
            _export = new OtlpExport(_settings, identity, arrived => TellOfCollector(logger, arrived));
            if (_settings.Traces) _spans = new ViewSpans(clock, TimeProvider.System);
        }
    }

    /// <summary>Gives snapshots.</summary>
    public TelemetrySource Source { get; }

    /// <summary>Where the page is served; null: nowhere.</summary>
    public Uri? Page => _page?.Address;

    /// <summary>More is to be seen on that page.</summary>
    /// <param name="answer">Returns false where it has no such path.</param>
    public void Show(Func<HttpContext, Task<bool>> answer)
    {
        if (_page is not null) _page.Others = answer;
    }

    /// <summary>Starts what is configured.</summary>
    /// <param name="identity">Who this daemon is.</param>
    /// <param name="source">Gives snapshots.</param>
    /// <param name="clock">Of the ring.</param>
    /// <param name="page">Where the page is served; null: nowhere.</param>
    /// <exception cref="StartException">The address of the page cannot be listened on.</exception>
    public static async Task<DaemonTelemetry> StartAsync(DaemonIdentity identity, TelemetrySource source, MonotonicClock clock, IPEndPoint? page, ILoggerFactory loggers)
    {
        var logger = loggers.CreateLogger("membershipd");
        if (page is null) return new DaemonTelemetry(identity, source, clock, null, logger);
        try
        {
            var server = await PageServer.StartAsync(page, source, identity.Configuration, loggers);
            return new DaemonTelemetry(identity, source, clock, server, logger);
        }
        catch (Exception unusable) when (unusable is IOException or System.Net.Sockets.SocketException)
        {
            throw new StartException(ExitCode.InputOutput, $"{page}: the page cannot be served there: {unusable.Message} Name another address with --page HOST:PORT.");
        }
    }

    /// <summary>Takes what the ring reports, for spans. Ring thread, never waits.</summary>
    public void Add(RingEvent happened) => _spans?.Add(happened);

    public void Serve(IEndpointRouteBuilder services) => services.MapGrpcService(new HealthApi(Source, TimeProvider.System));

    /// <summary>Keeps the collector supplied; does nothing without one.</summary>
    public IEnumerable<Task> Start(CancellationToken cancellationToken) => [_export is null ? Task.CompletedTask : RefreshAsync(cancellationToken), _spans?.RunAsync(cancellationToken) ?? Task.CompletedTask];

    public async ValueTask DisposeAsync()
    {
        if (_page is not null) await _page.DisposeAsync();
        _export?.Dispose();
        _meter.Dispose();
    }

    // Said once for each silence of the collector, from the one thread that exports.
    private void TellOfCollector(ILogger logger, bool arrived)
    {
        if (arrived == _arrives) return;
        _arrives = arrived;
        if (arrived) Log.CollectorReached(logger, _settings.Otlp!);
        else Log.CollectorLost(logger, _settings.Otlp!, _settings.Protocol.ToString());
    }

    // The instruments read the last snapshot: it is taken twice as often as they are.
    private async Task RefreshAsync(CancellationToken cancellationToken)
    {
        using var pace = new PeriodicTimer(_settings.Interval / 2, TimeProvider.System);
        try
        {
            do
            {
                if (await Source.TakeAsync(cancellationToken) is { } snapshot) _meter.Feed(snapshot);
            }
            while (await pace.WaitForNextTickAsync(cancellationToken));
        }
        catch (OperationCanceledException)
        {
            // The daemon stops.
        }
    }
}
