using System.CommandLine;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Ring;

/// <summary><c>mbr ring tail</c> and <c>mbr ring send</c>: direct access to the totally ordered ring, for tools and tests.</summary>
internal static class RingCommands
{
    /// <summary>The maximum payload size in bytes (see membership.proto).</summary>
    public const int PayloadBytesMax = 16 * 1024 * 1024;

    /// <summary>The maximum value of <c>--rate</c>, in messages per second.</summary>
    public const double RateMax = 10_000_000;

    /// <summary>Builds <c>ring tail</c>.</summary>
    public static Command CreateTailCommand(CliHost host)
    {
        var count = new Option<long>("--count") { Description = "Exit after this many messages (0: no limit).", HelpName = "N" };
        var after = new Option<ulong>("--after")
        {
            Description = "Resume after this position (the \"resume\" value from an earlier run).",
            HelpName = "POSITION",
        };
        var views = new Option<bool>("--views-only") { Description = "Print only views, not messages." };
        var payload = CreatePayloadOption();
        var command = new Command(
            "tail", "Print the views and messages of the raw ring in delivery order until interrupted.") { count, after, views, payload };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = OptionValues.RequireInRange(parse, count, 0, long.MaxValue);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var request = new SubscribeRequest { AfterPosition = parse.GetValue(after), ViewsOnly = parse.GetValue(views) };
            return await new RingEventWatcher(context, daemon, limit) { IncludesPayload = parse.GetValue(payload) }
                .RunAsync(request, cancellationToken);
        });
    }

    /// <summary>Builds <c>ring send</c>.</summary>
    public static Command CreateSendCommand(CliHost host)
    {
        var command = new Command(
            "send",
            "Send messages on the raw ring and wait for a delivery receipt for each. "
            + "The payload is read from standard input or generated.");
        var options = SendOptions.AddTo(command);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var plan = await options.ReadAsync(host, parse, cancellationToken);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var pipeline = new MulticastOptions { Level = plan.Level, FlushTimeout = CommandContext.TimeoutMargin };
            await using var stream = await context.WithinTimeoutAsync(
                "opening the ring", token => daemon.OpenMulticastAsync(pipeline, token), cancellationToken);
            await using var receipts = new WatchStream<MulticastReceipt>(context, null, stream.ReadReceiptsAsync, cancellationToken);
            return await new MessageSender(context, daemon, plan).RunAsync(PostAsync, cancellationToken);

            async ValueTask<Func<Task<MulticastReceipt>>> PostAsync(ReadOnlyMemory<byte> payload, CancellationToken token)
            {
                await stream.SendAsync(payload, token);
                return receipts.NextAsync; // Receipts arrive in send order.
            }
        });
    }

    /// <summary>Creates the <c>--payload</c> option.</summary>
    public static Option<bool> CreatePayloadOption() =>
        new("--payload") { Description = "Also print each message's payload: as text, or as base64 with --json." };

    /// <summary>Creates the <c>--level agreed|safe</c> option.</summary>
    public static Option<string> CreateLevelOption()
    {
        var level = new Option<string>("--level")
        {
            Description = "Delivery guarantee.",
            HelpName = "agreed|safe",
            DefaultValueFactory = static _ => "agreed",
        };
        return level.AcceptOnlyFromAmong("agreed", "safe");
    }

    /// <summary>Parses the value of the <c>--level</c> option.</summary>
    public static DeliveryLevel ParseLevel(ParseResult parse, Option<string> level) =>
        parse.GetRequiredValue(level) == "safe" ? DeliveryLevel.Safe : DeliveryLevel.Agreed;
}
