using System.Globalization;
using Membership.Configuration;

namespace Membership.Daemon.Telemetry;

/// <summary>Completes the telemetry settings from the standard <c>OTEL_*</c> variables. An invalid value counts as unset.</summary>
/// <remarks>The OpenTelemetry packages read the variables for common headers, sampling and resource attributes themselves.</remarks>
internal static class OtelEnvironment
{
    private const int IntervalMillisecondsMin = 1000;

    public static TelemetryConfiguration Apply(TelemetryConfiguration settings, Func<string, string?> read)
    {
        // The protocol variable describes the collector of the endpoint variable, and not that of the file.
        if (settings.Otlp is null && Uri.TryCreate(read("OTEL_EXPORTER_OTLP_ENDPOINT"), UriKind.Absolute, out var collector)
            && collector is { Scheme: "http" or "https", UserInfo: "" }
            && !string.Equals(read("OTEL_SDK_DISABLED"), "true", StringComparison.OrdinalIgnoreCase))
        {
            var protocol = read("OTEL_EXPORTER_OTLP_PROTOCOL") switch
            {
                "grpc" => OtlpProtocol.Grpc,
                "http/protobuf" => OtlpProtocol.Http,
                _ => TelemetryConfiguration.GetDefaultProtocol(collector),
            };
            settings = settings with { Otlp = collector, Protocol = settings.IsInFile.Protocol ? settings.Protocol : protocol };
            if (read("OTEL_METRICS_EXPORTER") == "none") settings = settings with { ExportsMetrics = false };
        }

        if (!settings.IsInFile.Interval && int.TryParse(read("OTEL_METRIC_EXPORT_INTERVAL"), CultureInfo.InvariantCulture, out var interval)
            && interval > 0)
            settings = settings with { Interval = TimeSpan.FromMilliseconds(Math.Max(interval, IntervalMillisecondsMin)) };
        return !settings.IsInFile.Traces && read("OTEL_TRACES_EXPORTER") == "none" ? settings with { Traces = false } : settings;
    }

    /// <summary>Returns the value for <c>service.name</c>, or null if no variable has one.</summary>
    public static string? FindServiceName(Func<string, string?> read) =>
        read("OTEL_SERVICE_NAME") is { Length: > 0 } name
            ? name
            : SplitPairs(read("OTEL_RESOURCE_ATTRIBUTES")).LastOrDefault(static pair => pair is ["service.name", not ""]) is [_, var value]
                ? Uri.UnescapeDataString(value)
                : null;

    /// <summary>Returns the headers that replace the common ones for a signal, <c>METRICS</c> or <c>TRACES</c>, or null.</summary>
    public static string? FindHeaders(string signal, Func<string, string?> read) =>
        read($"OTEL_EXPORTER_OTLP_{signal}_HEADERS") is { } text && SplitPairs(text).All(static pair => pair is [not "", _]) ? text : null;

    private static IEnumerable<string[]> SplitPairs(string? list) =>
        (list ?? "").Split(',').Select(static pair => pair.Split('=', 2, StringSplitOptions.TrimEntries));
}
