using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Bench;

/// <summary>The output of <c>mbr bench ring</c>.</summary>
internal record BenchReportJson(
    int Daemons, int Senders, int Size, string Level, int Outstanding, double Rate, double Seconds, double DeliveredPerS, double MbPerS,
    long Sent, DeliveryLatencyJson LatencyUs, LatencyJson? IdleFirstUs, double? CpuUsPerMessage, double? PacketsPerMessage, int ViewChanges,
    int Cuts, long Failed, long OrderErrors) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => BenchJsonContext.Default.BenchReportJson;

    public static BenchReportJson From(BenchReport report)
    {
        var options = report.Options;
        return new(
            Daemons: report.DaemonCount, Senders: report.SenderCount, options.Size, KebabCaseEnumNames.Format(options.Level),
            options.Outstanding, options.Rate, options.Duration.TotalSeconds, Math.Round(report.DeliveredPerSecond, 1),
            MbPerS: Math.Round(report.MegabytesPerSecond, 3), report.SentCount,
            LatencyUs: new DeliveryLatencyJson(LatencyJson.From(report.SenderNodeLatency), LatencyJson.From(report.OtherNodesLatency)),
            IdleFirstUs: LatencyJson.From(report.IdleRingLatency), CpuUsPerMessage: Round(report.CpuMicrosecondsPerMessage),
            Round(report.PacketsPerMessage), ViewChanges: report.ViewChangeCount, Cuts: report.SlowReaderDisconnects,
            report.FailedMessageCount, OrderErrors: report.OrderErrorCount);
    }

    private static double? Round(double? value) => value is { } known ? Math.Round(known, 3) : null;
}

/// <summary>The output of <c>mbr bench cpg</c>.</summary>
internal sealed record GroupBenchReportJson(
    [property: JsonPropertyOrder(-1)] string Group,
    [property: JsonPropertyOrder(-1)] int Members,
    [property: JsonPropertyOrder(-1)] int Stalled,
    [property: JsonPropertyOrder(-1)] long? DaemonGrowthBytes,
    [property: JsonIgnore] BenchReportJson Report) : BenchReportJson(Report), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => BenchJsonContext.Default.GroupBenchReportJson;
}

/// <summary>The delivery latency at the sender's daemon and at the other daemons.</summary>
internal sealed record DeliveryLatencyJson(LatencyJson? Self, LatencyJson? Other);

/// <summary>The number of samples and the percentiles of a latency, in microseconds.</summary>
internal sealed record LatencyJson(long Count, double P50, double P99, [property: JsonPropertyName("p99_9")] double P999, double Max)
{
    /// <summary>Returns null if there are no samples.</summary>
    public static LatencyJson? From(LatencyHistogram histogram) => histogram.Count == 0 ? null : new(
        histogram.Count, histogram.Percentile(0.5) / 1e3, histogram.Percentile(0.99) / 1e3, histogram.Percentile(0.999) / 1e3,
        histogram.MaxNs / 1e3);
}
