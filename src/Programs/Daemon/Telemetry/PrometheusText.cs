using System.Globalization;
using System.Text;
using Membership.Links;

namespace Membership.Daemon.Telemetry;

/// <summary>Formats metrics in the Prometheus text exposition format, version 0.0.4. Has no side effects.</summary>
internal static class PrometheusText
{
    /// <summary>The HTTP Content-Type of the Prometheus text format.</summary>
    public const string ContentType = "text/plain; version=0.0.4; charset=utf-8";

    /// <summary>Formats the metrics with their values from <paramref name="snapshot"/>. Metrics without samples are omitted.</summary>
    public static string Write(IEnumerable<MetricDefinition> metrics, TelemetrySnapshot snapshot)
    {
        var text = new StringBuilder(16 * 1024);
        foreach (var metric in metrics) Write(text, metric, metric.Read(snapshot));
        return text.ToString();
    }

    /// <summary>
    /// Returns a metric's Prometheus name. Dots become underscores, and the unit suffix and, for counters, <c>_total</c> are appended.
    /// </summary>
    public static string GetPrometheusName(MetricDefinition metric)
    {
        if (metric.PrometheusName is { } explicitName) return explicitName;
        var name = metric.Name.Replace('.', '_') + metric.Unit switch
        {
            "s" => "_seconds",
            "By" => "_bytes",
            _ => "",
        };
        return metric.Kind == MetricKind.Counter ? name + "_total" : name;
    }

    /// <summary>Escapes a label value for use between quotes.</summary>
    public static string Escape(string value) =>
        value.Replace("\\", "\\\\", StringComparison.Ordinal)
            .Replace("\"", "\\\"", StringComparison.Ordinal)
            .Replace("\n", "\\n", StringComparison.Ordinal);

    private static void Write(StringBuilder text, MetricDefinition metric, IEnumerable<Sample> samples)
    {
        var name = GetPrometheusName(metric);
        var isFirst = true;
        foreach (var sample in samples)
        {
            if (isFirst)
            {
                text.Append(
                    CultureInfo.InvariantCulture, $"# HELP {name} {EscapeHelp(metric.Help)}\n# TYPE {name} {GetTypeName(metric.Kind)}\n");
                isFirst = false;
            }
            if (sample.Durations is { } durations) Write(text, name, sample.Labels, durations);
            else WriteLine(text, name, sample.Labels, null, sample.Value);
        }
    }

    private static void Write(StringBuilder text, string name, Label[] labels, DurationHistogramSnapshot durations)
    {
        long cumulativeCount = 0;
        for (var bucket = 0; bucket < durations.BucketCounts.Count; bucket++)
        {
            cumulativeCount += durations.BucketCounts[bucket];
            WriteLine(text, name + "_bucket", labels, FormatUpperBound(bucket), cumulativeCount);
        }
        WriteLine(text, name + "_sum", labels, null, durations.SumNanoseconds / 1e9);
        WriteLine(text, name + "_count", labels, null, cumulativeCount);
    }

    private static string FormatUpperBound(int bucket) =>
        bucket < DurationHistogram.BucketUpperBoundsNs.Length
            ? (DurationHistogram.BucketUpperBoundsNs[bucket] / 1e9).ToString("0.#####", CultureInfo.InvariantCulture)
            : "+Inf";

    private static void WriteLine(StringBuilder text, string name, Label[] labels, string? upperBound, double value)
    {
        text.Append(name);
        if (labels.Length > 0 || upperBound is not null)
        {
            text.Append('{');
            foreach (var label in labels) text.Append(CultureInfo.InvariantCulture, $"{label.Name}=\"{Escape(label.Value)}\",");
            if (upperBound is null) text.Length--;
            else text.Append(CultureInfo.InvariantCulture, $"le=\"{upperBound}\"");
            text.Append('}');
        }
        text.Append(CultureInfo.InvariantCulture, $" {value:R}\n");
    }

    private static string EscapeHelp(string help) =>
        help.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal);

    private static string GetTypeName(MetricKind kind) => kind switch
    {
        MetricKind.Counter => "counter",
        MetricKind.Histogram => "histogram",
        _ => "gauge",
    };
}
