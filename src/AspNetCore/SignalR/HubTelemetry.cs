using System.Diagnostics.Metrics;
using Membership.Client;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.SignalR;

/// <summary>The metrics and log events of one hub's connections.</summary>
internal sealed partial class HubTelemetry(string group, ILogger logger)
{
    private static readonly Counter<long> Closed = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.signalr.closed_connections", "{connection}", "Connections that the backplane closed, by group and reason.");

    public void RecordClosed(string reason) => Closed.Add(1, new("group", group), new("reason", reason));

    public void ReportSlowConnection(string connection, long bytes) => LogSlowConnection(logger, group, connection, bytes);

    public void ReportClosingAll(int count) => LogClosingAll(logger, group, count);

    public void ReportWriteFailure(string connection, Exception failure) => LogWriteFailure(logger, group, connection, failure);

    public void ReportSetupFailure(string connection, Exception failure) => LogSetupFailure(logger, group, connection, failure);

    public void ReportUnsent(HubMessageKind kind, Exception failure) => LogUnsent(logger, group, kind, failure);

    [LoggerMessage(EventId = 8321, Level = LogLevel.Warning, Message =
        "{Group}: closing the connection {Connection}, for which more than {Bytes} bytes are waiting (ConnectionBacklogBytesMax).")]
    private static partial void LogSlowConnection(ILogger logger, string group, string connection, long bytes);

    [LoggerMessage(EventId = 8322, Level = LogLevel.Warning, Message =
        "{Group}: closing {Count} connections that may have missed messages, so that their clients reconnect.")]
    private static partial void LogClosingAll(ILogger logger, string group, int count);

    [LoggerMessage(EventId = 8323, Level = LogLevel.Warning, Message =
        "{Group}: closing the connection {Connection} after a failed write.")]
    private static partial void LogWriteFailure(ILogger logger, string group, string connection, Exception failure);

    [LoggerMessage(EventId = 8324, Level = LogLevel.Warning, Message = "{Group}: could not send the message {Kind} about a client result.")]
    private static partial void LogUnsent(ILogger logger, string group, HubMessageKind kind, Exception failure);

    [LoggerMessage(EventId = 8325, Level = LogLevel.Warning, Message =
        "{Group}: closing the connection {Connection}, whose OnConnectedAsync could not reach the cluster, so that its client reconnects.")]
    private static partial void LogSetupFailure(ILogger logger, string group, string connection, Exception failure);
}
