using System.Globalization;

namespace Membership.Cli.Bench;

/// <summary>The results of a benchmark, formatted as text or JSON.</summary>
internal sealed record BenchReport(BenchOptions Options, int DaemonCount, int SenderCount)
{
    /// <summary>The process group that was measured, or null for the raw ring.</summary>
    public string? Group { get; init; }

    /// <summary>The number of group members when the benchmark started.</summary>
    public int MemberCount { get; init; }

    /// <summary>The peak increase of the daemon's resident memory during the run, in bytes, or null if it was not measured.</summary>
    public long? DaemonMemoryGrowthBytes { get; init; }

    /// <summary>Messages delivered per second, averaged over all daemons.</summary>
    public required double DeliveredPerSecond { get; init; }

    /// <summary>Payload throughput in 10^6 bytes per second, averaged over all daemons.</summary>
    public required double MegabytesPerSecond { get; init; }

    /// <summary>The total number of messages sent by this process, including the warm-up.</summary>
    public required long SentCount { get; init; }

    /// <summary>Delivery latency at the daemon through which a message was sent.</summary>
    public required LatencyHistogram SenderNodeLatency { get; init; }

    /// <summary>Delivery latency at the daemons other than the sender's.</summary>
    public required LatencyHistogram OtherNodesLatency { get; init; }

    /// <summary>Delivery latency of messages sent on an idle ring.</summary>
    public required LatencyHistogram IdleRingLatency { get; init; }

    /// <summary>CPU time per daemon and ordered message, in microseconds, or null if unknown.</summary>
    public required double? CpuMicrosecondsPerMessage { get; init; }

    /// <summary>Packets sent per message, summed over all daemons in the benchmark, or null if unknown.</summary>
    public required double? PacketsPerMessage { get; init; }

    /// <summary>The number of view changes during the run.</summary>
    public required int ViewChangeCount { get; init; }

    /// <summary>How many times a reader was disconnected for being too slow. Missed messages do not count as delivered.</summary>
    public required int SlowReaderDisconnects { get; init; }

    /// <summary>The number of messages whose receipt reported a delivery failure.</summary>
    public required long FailedMessageCount { get; init; }

    /// <summary>The failure reason of the first failed message, or null if none failed.</summary>
    public required string? FirstFailureReason { get; init; }

    /// <summary>The number of messages that arrived out of order, as duplicates or after a gap.</summary>
    public required long OrderErrorCount { get; init; }

    /// <summary>A description of the first ordering error, or null if there was none.</summary>
    public required string? FirstOrderError { get; init; }

    /// <summary>Returns the results as a JSON document.</summary>
    public BenchReportJson ToJson() => Group is null
        ? BenchReportJson.From(this)
        : new GroupBenchReportJson(Group, MemberCount, Options.StalledMemberCount, DaemonMemoryGrowthBytes, BenchReportJson.From(this));

    /// <summary>Formats the results as a text summary.</summary>
    public string ToText() => string.Create(CultureInfo.InvariantCulture, $"""
         {DaemonCount} daemon(s), {SenderCount} sender(s), {Options.Size} B {KebabCaseEnumNames.Format(Options.Level)}, {(Options.Rate > 0 ? $"{Options.Rate} msg/s each" : $"{Options.Outstanding} outstanding each")}, {Options.Duration.TotalSeconds} s
         delivered        {DeliveredPerSecond:0} msg/s   {MegabytesPerSecond:0.00} MB/s
         latency self     {Format(SenderNodeLatency)}
         latency other    {Format(OtherNodesLatency)}
         after idle       {Format(IdleRingLatency)}
         CPU per message  {Format(CpuMicrosecondsPerMessage, "0.00", " us per daemon")}
         packets per msg  {Format(PacketsPerMessage, "0.000", "")}
         view changes     {ViewChangeCount}, slow readers disconnected {SlowReaderDisconnects}, failed {FailedMessageCount}, order errors {OrderErrorCount}
        """);

    private static string Format(double? value, string format, string unit) =>
        value is { } known ? known.ToString(format, CultureInfo.InvariantCulture) + unit : "not measured";

    private static string Format(LatencyHistogram histogram) => histogram.Count == 0 ? "-" : string.Create(CultureInfo.InvariantCulture,
        $"p50 {histogram.Percentile(0.5) / 1e3:0.0}  p99 {histogram.Percentile(0.99) / 1e3:0.0}  p99.9 "
        + $"{histogram.Percentile(0.999) / 1e3:0.0}  max {histogram.MaxNs / 1e3:0.0} us");
}
