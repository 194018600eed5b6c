using System.Diagnostics.Metrics;
using Membership.Client;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.Messaging;

/// <summary>The metrics and log events of one <see cref="InstanceGroup"/>.</summary>
internal sealed partial class InstanceGroupTelemetry(string group, ILogger logger)
{
    private static readonly Counter<long> Sent = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.backplane.sent", "{message}", "Messages that this instance sent to the others, by group.");
    private static readonly Counter<long> Failed = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.backplane.failed", "{message}", "Sends that failed or timed out, by group.");
    private static readonly Counter<long> Received = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.backplane.received", "{message}", "Messages that this instance processed, including its own, by group.");
    private static readonly Counter<long> Gaps = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.backplane.gaps", "{gap}", "Occasions on which this instance may have missed messages, by group and reason.");

    private readonly KeyValuePair<string, object?> _groupTag = new("group", group);

    public void RecordSent(int count) => Sent.Add(count, _groupTag);

    public void RecordSendFailure() => Failed.Add(1, _groupTag);

    public void RecordReceived() => Received.Add(1, _groupTag);

    public void ReportGap(InstanceGap gap, string cause)
    {
        Gaps.Add(1, _groupTag, new("reason", gap switch
        {
            InstanceGap.Disconnected => "disconnected",
            InstanceGap.NoQuorum => "no_quorum",
            _ => "overflow",
        }));
        LogGap(logger, group, cause);
    }

    public void ReportGapEnded(TimeSpan duration) => LogGapEnded(logger, group, (long)duration.TotalMilliseconds);

    public void ReportLost(GroupUpdate.MembersChanged changed)
    {
        Gaps.Add(1, _groupTag, new("reason", "instance_lost"));
        LogLost(logger, group, string.Join(' ', changed.Left), changed.Reason);
    }

    public void ReportUnprocessed(Member sender, Exception failure) => LogUnprocessed(logger, group, sender, failure);

    [LoggerMessage(EventId = 8301, Level = LogLevel.Warning, Message = "{Group}: this instance misses messages. {Cause}")]
    private static partial void LogGap(ILogger logger, string group, string cause);

    [LoggerMessage(EventId = 8302, Level = LogLevel.Information, Message =
        "{Group}: this instance receives all messages again, after {ElapsedMs} ms.")]
    private static partial void LogGapEnded(ILogger logger, string group, long elapsedMs);

    [LoggerMessage(EventId = 8303, Level = LogLevel.Warning, Message =
        "{Group}: lost the instances {Members} ({Reason}). What they send from now on does not arrive here.")]
    private static partial void LogLost(ILogger logger, string group, string members, V1.GroupReason reason);

    [LoggerMessage(EventId = 8304, Level = LogLevel.Error, Message =
        "{Group}: skipped an event from {Sender} that could not be processed.")]
    private static partial void LogUnprocessed(ILogger logger, string group, Member sender, Exception failure);
}
