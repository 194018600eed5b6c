using Membership.Configuration;
using Membership.Daemon.Views;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace Membership.Daemon.Telemetry;

/// <summary>
/// Exports metrics and trace spans to an OTLP collector. This is the only class that depends on the OpenTelemetry packages.
/// </summary>
/// <remarks>If the collector is unreachable, measurements are lost, but the rest of the daemon is unaffected.</remarks>
internal sealed class OtlpExport : IDisposable
{
    /// <summary>The timeout of one export, in milliseconds.</summary>
    private const int ExportTimeoutMilliseconds = 5000;

    private readonly MeterProvider? _metrics;
    private readonly TracerProvider? _traces;

    /// <param name="settings">The collector's address, the protocol and the export interval.</param>
    /// <param name="identity">The identity of this daemon, exported as resource attributes.</param>
    /// <param name="onExported">Called after each metrics export with whether the collector accepted it.</param>
    public OtlpExport(TelemetryConfiguration settings, DaemonIdentity identity, Action<bool> onExported)
    {
        var collector = settings.Otlp ?? throw new ArgumentException("no collector is configured", nameof(settings));
        var resource = ResourceBuilder.CreateEmpty()
            .AddEnvironmentVariableDetector()
            .AddAttributes(
                OtelResourceAttributes.Create(identity).Select(static pair => new KeyValuePair<string, object>(pair.Key, pair.Value)));
        _metrics = !settings.ExportsMetrics ? null : Sdk.CreateMeterProviderBuilder()
            .SetResourceBuilder(resource)
            .AddMeter(DaemonVersion.Product, "System.Runtime")
            .AddReader(new PeriodicExportingMetricReader(
                new ResultReportingExporter(Configure(new OtlpExporterOptions(), collector, settings.Protocol, "metrics"), onExported),
                (int)settings.Interval.TotalMilliseconds, ExportTimeoutMilliseconds))
            .Build();
        if (!settings.Traces) return;
        _traces = Sdk.CreateTracerProviderBuilder()
            .SetResourceBuilder(resource)
            .AddSource(DaemonVersion.Product)
            .AddOtlpExporter(exporter => Configure(exporter, collector, settings.Protocol, "traces"))
            .Build();
    }

    /// <summary>Flushes the pending telemetry and shuts down the exporters.</summary>
    public void Dispose()
    {
        _traces?.Dispose();
        _metrics?.Dispose();
    }

    private static OtlpExporterOptions Configure(OtlpExporterOptions exporter, Uri collector, OtlpProtocol protocol, string signal)
    {
        exporter.Protocol = protocol == OtlpProtocol.Grpc ? OtlpExportProtocol.Grpc : OtlpExportProtocol.HttpProtobuf;
        exporter.Endpoint = protocol == OtlpProtocol.Grpc ? collector : new Uri(collector.AbsoluteUri.TrimEnd('/') + "/v1/" + signal);
        if (OtelEnvironment.FindHeaders(signal.ToUpperInvariant(), Environment.GetEnvironmentVariable) is { } headers)
            exporter.Headers = headers;
        exporter.TimeoutMilliseconds = ExportTimeoutMilliseconds;
        return exporter;
    }

    /// <summary>
    /// Reports the result of each export to a callback, because the OpenTelemetry package reports failures only to its own EventSource.
    /// </summary>
    private sealed class ResultReportingExporter(OtlpExporterOptions options, Action<bool> onExported) : OtlpMetricExporter(options)
    {
        public override ExportResult Export(in Batch<OpenTelemetry.Metrics.Metric> metrics)
        {
            var result = base.Export(metrics);
            onExported(result == ExportResult.Success);
            return result;
        }
    }
}
