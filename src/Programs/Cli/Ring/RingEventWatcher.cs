using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Ring;

/// <summary>Implements <c>mbr ring tail</c>: reads the raw ring and prints one line for each event.</summary>
/// <param name="context">The context of the running command.</param>
/// <param name="daemon">The daemon to read from.</param>
/// <param name="count">The number of messages after which to stop, or 0 for no limit.</param>
internal sealed class RingEventWatcher(CommandContext context, MembershipClient daemon, long count)
{
    private long _messageCount;

    /// <summary>Whether message lines include the payload.</summary>
    public bool IncludesPayload { get; init; }

    /// <summary>Runs until the message count is reached, the user interrupts the command, or the daemon ends the stream.</summary>
    public async Task<int> RunAsync(SubscribeRequest request, CancellationToken cancellationToken)
    {
        // Every daemon sends the current view immediately, so the timeout applies.
        var initialOperation = request.AfterPosition == 0 ? "waiting for the current view" : null;
        await using var stream = new WatchStream<SubscribeResponse>(
            context, initialOperation,
            token => daemon.StreamAsync(
                "Reading the ring", cancel => daemon.RawMembershipService.Subscribe(request, cancellationToken: cancel), token),
            cancellationToken);
        using var lines = new OutputLineBuffer(context.Host.OutputStream);
        var writer = new RingEventWriter(lines, context.Json) { IncludesPayload = IncludesPayload };
        await stream.WriteToAsync(lines, response => Write(writer, response), cancellationToken);
        return ExitCode.Ok;
    }

    // Prints the events of one response. Returns true when the message count is reached.
    private bool Write(RingEventWriter writer, SubscribeResponse response)
    {
        foreach (var item in response.Events)
        {
            switch (item.EventCase)
            {
                case RingEvent.EventOneofCase.View:
                    writer.WriteView(item.View);
                    break;
                case RingEvent.EventOneofCase.Message:
                    writer.WriteMessage(item.Message, item.TNs);
                    if (++_messageCount == count)
                        return true;
                    break;
                case RingEvent.EventOneofCase.Cut:
                    writer.WriteDisconnect(item.Cut);
                    throw new CliException(ErrorCatalogue.SlowReaderDisconnected, ("detail", item.Cut.Reason), ("resume", item.Cut.Resume));
                default:
                    throw new CliException(
                        ErrorCatalogue.InvalidResponse, ("socket", context.Socket), ("detail", "an event of unknown type"));
            }
        }
        return false;
    }
}
