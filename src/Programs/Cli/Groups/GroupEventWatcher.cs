using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Groups;

/// <summary>Implements <c>mbr group watch</c>: reads a group's events and prints one line for each.</summary>
/// <param name="context">The context of the running command.</param>
/// <param name="daemon">The daemon to read from.</param>
/// <param name="count">The number of messages after which to stop, or 0 for no limit.</param>
internal sealed class GroupEventWatcher(CommandContext context, MembershipClient daemon, long count)
{
    // The error code with which the daemon ends a watch that was too slow and did not even read the disconnect notice.
    private const string SlowWatcherErrorCode = "WATCH_CUT";

    private long _messageCount;
    private ulong _position;   // The position of the last printed event, or the initial resume position.
    private string _incarnation = "";   // The daemon's incarnation id. Empty before the first response.

    /// <summary>Runs until the message count is reached, the user interrupts the command, or the daemon ends the stream.</summary>
    public async Task<int> RunAsync(WatchGroupRequest request, IReadOnlyDictionary<uint, string> names, CancellationToken cancellationToken)
    {
        await using var stream = new WatchStream<WatchGroupResponse>(
            context, "waiting for the watch to begin",
            token => daemon.StreamAsync(
                "Watching the group", cancel => daemon.RawGroupService.WatchGroup(request, cancellationToken: cancel), token),
            cancellationToken);
        using var lines = new OutputLineBuffer(context.Host.OutputStream);
        var writer = new GroupEventWriter(lines, context.Json, request.Group, names) { IncludesPayload = request.Payloads };
        _position = request.AfterPosition;
        try
        {
            await stream.WriteToAsync(lines, response => Write(writer, response), cancellationToken);
            return ExitCode.Ok;
        }
        catch (CliException ended) when (ended.InnerException is MembershipException { ErrorCode: SlowWatcherErrorCode } cut)
        {
            // The daemon's disconnect notice did not arrive, so build one here.
            var error = ReportDisconnect(writer, new Cut { Resume = _position, Reason = cut.Detail });
            await lines.FlushAsync(CancellationToken.None);
            throw error;
        }
    }

    // Prints the events of one response. Returns true when the message count is reached.
    private bool Write(GroupEventWriter writer, WatchGroupResponse response)
    {
        if (response.Boot.Length > 0)
            _incarnation = response.Boot;
        var digestIndex = 0;
        foreach (var item in response.Events)
        {
            if (item.Position > 0)
                _position = item.Position;
            switch (item.EventCase)
            {
                case GroupEvent.EventOneofCase.Membership:
                    writer.WriteMembership(item.Membership, item.TNs);
                    break;
                case GroupEvent.EventOneofCase.Message:
                    writer.WriteMessage(
                        item.Message, digestIndex < response.Sha256.Count ? response.Sha256[digestIndex++].Span : [], item.TNs);
                    if (++_messageCount == count)
                        return true;
                    break;
                case GroupEvent.EventOneofCase.Cut:
                    throw ReportDisconnect(writer, item.Cut);
                default:
                    throw new CliException(
                        ErrorCatalogue.InvalidResponse, ("socket", context.Socket),
                        ("detail", $"a group event of unknown type {item.EventCase}"));
            }
        }
        return false;
    }

    private CliException ReportDisconnect(GroupEventWriter writer, Cut cut)
    {
        writer.WriteDisconnect(cut, _incarnation);
        return new CliException(
            ErrorCatalogue.GroupReaderDisconnected, ("detail", cut.Reason),
            ("from", $" with --after {cut.Resume}{(_incarnation.Length > 0 ? $" --boot {_incarnation}" : "")}"));
    }
}
