using System.CommandLine;
using Membership.Cli.Ring;

namespace Membership.Cli.Bench;

/// <summary>
/// <c>mbr bench</c>: measures throughput, latency and CPU cost of the ring or a process group, and verifies the message order.
/// </summary>
internal static class BenchCommand
{
    /// <summary>The maximum number of messages that a sender may have sent but not yet received back.</summary>
    public const int OutstandingMax = 65_536;

    /// <summary>
    /// The default limit on outstanding messages with <c>--rate</c>. It is high so that flow control rarely slows the sender below that
    /// rate.
    /// </summary>
    public const int OutstandingDefaultWithRate = OutstandingMax;

    private const int OutstandingDefault = 64;
    private const int SendersMax = 64;
    private const int MembersMax = 65_536;
    private const int StalledMembersMax = 1000;
    private static readonly TimeSpan DurationMin = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan DurationMax = TimeSpan.FromHours(24);

    /// <summary>Builds <c>bench ring</c>.</summary>
    public static Command CreateRingCommand(CliHost host)
    {
        var command = new Command(
            "ring",
            "Benchmark the raw ring: send timestamped messages, measure throughput, latency and CPU cost, and verify the message order.");
        var load =
            new LoadOptions("Maximum messages per sender that are sent but not yet received back", "Messages per second for each sender");
        var senders =
            new Option<string?>("--senders") { Description = "Send through several daemons on this host.", HelpName = "A.sock,B.sock,..." };
        var receiveOnly =
            new Option<bool>("--receive-only") { Description = "Do not send; measure the messages that other senders on this host send." };
        var idleFirst = new Option<bool>("--idle-first") { Description = "Before the load test, measure message latency on an idle ring." };
        foreach (var option in (ReadOnlySpan<Option>)[.. load.Options, senders, receiveOnly, idleFirst])
            command.Options.Add(option);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var options = load.Read(
                parse, ResolveSockets(context, senders.Name, parse.GetValue(senders)),
                parse.GetValue(receiveOnly)) with
            { IdleFirst = parse.GetValue(idleFirst) };
            if (options.ReceiveOnly && options.IdleFirst)
                throw new CliException(ErrorCatalogue.ConflictingOptions, ("option", receiveOnly.Name), ("other", idleFirst.Name));
            return await RunAsync(context, options, null, cancellationToken);
        });
    }

    /// <summary>Builds <c>bench cpg</c>.</summary>
    public static Command CreateCpgCommand(CliHost host)
    {
        var command = new Command(
            "cpg",
            "Benchmark a process group: join it through the local daemon, send timestamped messages, measure throughput, "
            + "latency and CPU cost, and verify the message order.");
        var group = CreateOption("--group", "The group to join.", "NAME", "bench");
        var members = new Option<int>("--members")
        {
            Description = "Wait until the group has this many members before starting. Use it for runs on several nodes.",
            HelpName = "N",
            DefaultValueFactory = static _ => 1,
        };
        var load = new LoadOptions("Maximum messages that are sent but not yet received back", "Messages per second");
        var stalled = new Option<int>("--stalled")
        {
            Description = "Add this many local members that never read, to measure their effect on the other members.",
            HelpName = "N",
        };
        var receiveOnly =
            new Option<bool>("--receive-only") { Description = "Do not send; measure the messages that the other members send." };
        var copies = new Option<bool>("--copies")
        {
            Description = "Copy each received message into its own object (default: read it in place, as corosync's library does).",
        };
        foreach (var option in (ReadOnlySpan<Option>)[group, members, .. load.Options, stalled, receiveOnly, copies])
            command.Options.Add(option);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var options = load.Read(parse, [context.Socket], parse.GetValue(receiveOnly)) with
            {
                RequiredMemberCount = OptionValues.RequireInRange(parse, members, 1, MembersMax),
                StalledMemberCount = OptionValues.RequireInRange(parse, stalled, 0, StalledMembersMax),
                CopiesMessages = parse.GetValue(copies),
            };
            return await RunAsync(context, options, parse.GetRequiredValue(group), cancellationToken);
        });
    }

    private static async Task<int> RunAsync(
        CommandContext context, BenchOptions options, string? group, CancellationToken cancellationToken)
    {
        var report = await new MessagingBenchmark(context, options with { Clock = context.Host.Time }, group).RunAsync(cancellationToken);
        context.Host.Out.WriteLine(context.Json ? JsonText.Format(report.ToJson()) : report.ToText());
        if (report.FirstOrderError is { } orderError)
            throw new CliException(ErrorCatalogue.MessageOrderViolated, ("detail", orderError));
        if (report.FailedMessageCount > 0)
            throw new CliException(
                ErrorCatalogue.SendFailed, ("failed", report.FailedMessageCount), ("total", report.SentCount),
                ("detail", report.FirstFailureReason ?? ""));
        return ExitCode.Ok;
    }

    private static string[] ResolveSockets(CommandContext context, string option, string? senders)
    {
        if (senders is null)
            return [context.Socket];
        if (context.SocketOption is not null)
            throw new CliException(ErrorCatalogue.ConflictingOptions, ("option", option), ("other", CommonOptions.SocketOptionName));
        var sockets = senders.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        OptionValues.RequireInRange("the number of sockets in --senders", sockets.Length, 1, SendersMax);
        return sockets;
    }

    private static Option<string> CreateOption(string name, string description, string help, string defaultValue) =>
        new(name) { Description = description, HelpName = help, DefaultValueFactory = _ => defaultValue };

    // The load options shared by the ring benchmark and the group benchmark.
    private sealed class LoadOptions(string outstandingDescription, string rateDescription)
    {
        private readonly Option<string> _size = CreateOption("--size", "Payload size of each message.", "SIZE", "64");
        private readonly Option<string> _seconds = CreateOption("--seconds", "How long to measure.", "DURATION", "10s");
        private readonly Option<string> _warmUp = CreateOption(
            "--warmup", "How long to send before the measurement starts.", "DURATION", "1s");
        private readonly Option<int?> _outstanding = new("--outstanding")
        {
            Description = $"{outstandingDescription}; 1 sends one message at a time (default {OutstandingDefault}).",
            HelpName = "N",
        };
        private readonly Option<double> _rate = new("--rate")
        {
            Description = $"{rateDescription} (0: as fast as possible). Latency is measured from each message's scheduled send time.",
            HelpName = "N",
        };
        private readonly Option<string> _level = RingCommands.CreateLevelOption();

        public IEnumerable<Option> Options => [_size, _seconds, _warmUp, _outstanding, _rate, _level];

        public BenchOptions Read(ParseResult parse, IReadOnlyList<string> sockets, bool receiveOnly)
        {
            var rate = OptionValues.RequireInRange(parse, _rate, 0, RingCommands.RateMax);
            return new BenchOptions(
                sockets,
                receiveOnly,
                OptionValues.ParseSize(_size.Name, parse.GetRequiredValue(_size), BenchHeader.Bytes, RingCommands.PayloadBytesMax),
                OptionValues.ParseDuration(parse, _seconds, DurationMin, DurationMax),
                OptionValues.ParseDuration(parse, _warmUp, TimeSpan.Zero, DurationMax),
                OptionValues.RequireInRange(
                    _outstanding.Name, parse.GetValue(_outstanding) ?? (rate > 0 ? OutstandingDefaultWithRate : OutstandingDefault), 1,
                    OutstandingMax),
                rate,
                RingCommands.ParseLevel(parse, _level),
                IdleFirst: false);
        }
    }
}
