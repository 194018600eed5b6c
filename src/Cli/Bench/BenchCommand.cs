using System.CommandLine;
using Membership.Cli.Ring;

namespace Membership.Cli.Bench;

/// <summary><c>mbr bench</c>: what the ring or a process group delivers, how fast, and at what cost; checks the order on the way.</summary>
internal static class BenchCommand
{
    /// <summary>Most messages of one sender that are not delivered to itself yet.</summary>
    public const int OutstandingMax = 65_536;

    /// <summary>With a rate the sender is held back only when it is this far ahead of its own deliveries.</summary>
    public const int OutstandingWithRate = OutstandingMax;

    private const int OutstandingDefault = 64;
    private const int SendersMax = 64;
    private const int MembersMax = 65_536;
    private const int StalledMax = 1000;
    private static readonly TimeSpan MeasuredMin = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MeasuredMax = TimeSpan.FromHours(24);

    /// <summary>Builds <c>bench ring</c>.</summary>
    public static Command Ring(CliHost host)
    {
        var command = new Command("ring", "Send stamped messages on the raw ring, measure throughput, latency and cost, and check the order.");
        var load = new Load("Messages of a sender not yet delivered to itself", "Messages a second of each sender");
        var senders = new Option<string?>("--senders") { Description = "Drive several daemons of this machine.", HelpName = "A.sock,B.sock,..." };
        var receiveOnly = new Option<bool>("--receive-only") { Description = "Send nothing; measure what others on this machine send." };
        var idleFirst = new Option<bool>("--idle-first") { Description = "First measure messages that find the ring idle." };
        foreach (var option in (ReadOnlySpan<Option>)[.. load.Options, senders, receiveOnly, idleFirst])
            command.Options.Add(option);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var options = load.Read(parse, Sockets(context, senders.Name, parse.GetValue(senders)), parse.GetValue(receiveOnly)) with { IdleFirst = parse.GetValue(idleFirst) };
            if (options.ReceiveOnly && options.IdleFirst)
                throw new CliException(ErrorCatalogue.OptionsExclude, ("option", receiveOnly.Name), ("other", idleFirst.Name));
            return await RunAsync(context, options, null, cancellationToken);
        });
    }

    /// <summary>Builds <c>bench cpg</c>.</summary>
    public static Command Cpg(CliHost host)
    {
        var command = new Command("cpg", "Join a process group at the local daemon, send stamped messages, measure throughput, latency and cost, and check the order.");
        var group = Option("--group", "The group to join.", "NAME", "bench");
        var members = new Option<int>("--members") { Description = "Begin once the group has so many members, for runs on several nodes.", HelpName = "N", DefaultValueFactory = static _ => 1 };
        var load = new Load("Messages not yet delivered to this member itself", "Messages a second");
        var stalled = new Option<int>("--stalled") { Description = "Let so many further members join here that never read, to see what they cost the others.", HelpName = "N" };
        var receiveOnly = new Option<bool>("--receive-only") { Description = "Send nothing; measure what the other members send." };
        var copies = new Option<bool>("--copies") { Description = "Read each message as an object of its own (default: where it lies, as corosync's library gives it)." };
        foreach (var option in (ReadOnlySpan<Option>)[group, members, .. load.Options, stalled, receiveOnly, copies])
            command.Options.Add(option);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var options = load.Read(parse, [context.Socket], parse.GetValue(receiveOnly)) with
            {
                Members = Values.Within(parse, members, 1, MembersMax),
                Stalled = Values.Within(parse, stalled, 0, StalledMax),
                Copies = parse.GetValue(copies),
            };
            return await RunAsync(context, options, parse.GetRequiredValue(group), cancellationToken);
        });
    }

    private static async Task<int> RunAsync(CommandContext context, BenchOptions options, string? group, CancellationToken cancellationToken)
    {
        var report = await new Benchmark(context, options with { Clock = context.Host.Time }, group).RunAsync(cancellationToken);
        context.Host.Out.WriteLine(context.Json ? JsonText.Object(report.Write) : report.ToText());
        if (report.OrderError is { } broken)
            throw new CliException(ErrorCatalogue.OrderBroken, ("detail", broken));
        if (report.Failed > 0)
            throw new CliException(ErrorCatalogue.SendFailed, ("failed", report.Failed), ("total", report.Sent), ("detail", report.FirstFailure ?? ""));
        return ExitCode.Ok;
    }

    private static string[] Sockets(CommandContext context, string option, string? senders)
    {
        if (senders is null)
            return [context.Socket];
        if (context.SocketOption is not null)
            throw new CliException(ErrorCatalogue.OptionsExclude, ("option", option), ("other", CommonOptions.SocketName));
        var sockets = senders.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        Values.Within("the number of --senders", sockets.Length, 1, SendersMax);
        return sockets;
    }

    private static Option<string> Option(string name, string description, string help, string fallback) =>
        new(name) { Description = description, HelpName = help, DefaultValueFactory = _ => fallback };

    // What both benchmarks are asked about the messages they send.
    private sealed class Load(string outstandingOf, string rateOf)
    {
        private readonly Option<string> _size = Option("--size", "Payload of each message.", "SIZE", "64");
        private readonly Option<string> _seconds = Option("--seconds", "How long to measure.", "DURATION", "10s");
        private readonly Option<string> _warmUp = Option("--warmup", "How long to send before that.", "DURATION", "1s");
        private readonly Option<int?> _outstanding = new("--outstanding") { Description = $"{outstandingOf}; 1 is a closed loop (default {OutstandingDefault}).", HelpName = "N" };
        private readonly Option<double> _rate = new("--rate") { Description = $"{rateOf}, latency counted from when each should have left (0: as fast as possible).", HelpName = "N" };
        private readonly Option<string> _level = RingCommands.Level();

        public IEnumerable<Option> Options => [_size, _seconds, _warmUp, _outstanding, _rate, _level];

        public BenchOptions Read(ParseResult parse, IReadOnlyList<string> sockets, bool receiveOnly)
        {
            var rate = Values.Within(parse, _rate, 0, RingCommands.RateMax);
            return new BenchOptions(
                sockets,
                receiveOnly,
                Values.Size(_size.Name, parse.GetRequiredValue(_size), BenchStamp.Bytes, RingCommands.PayloadBytesMax),
                Values.Duration(parse, _seconds, MeasuredMin, MeasuredMax),
                Values.Duration(parse, _warmUp, TimeSpan.Zero, MeasuredMax),
                Values.Within(_outstanding.Name, parse.GetValue(_outstanding) ?? (rate > 0 ? OutstandingWithRate : OutstandingDefault), 1, OutstandingMax),
                rate,
                RingCommands.LevelOf(parse, _level),
                IdleFirst: false);
        }
    }
}
