using System.CommandLine;
using System.Globalization;
using System.Threading.Channels;
using Membership.Cli.Problems;
using Membership.Cli.Resources;
using Membership.Client;

namespace Membership.Cli.Status;

/// <summary><c>mbr status</c>: shows the cluster status on one screen. Exits 2 if the partition has no quorum.</summary>
internal static class StatusCommand
{
    /// <summary>The number of recent events shown below the status in watch mode.</summary>
    public const int RecentEventsMax = 10;

    /// <summary>How often watch mode re-reads the status even without an event, so that the screen does not go stale.</summary>
    public static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(2);

    /// <summary>Builds <c>mbr status</c>.</summary>
    public static Command Create(CliHost host) =>
        AddTo(new Command("status", "Show the cluster status on one screen (the default command). Exits 2 if there is no quorum."), host);

    /// <summary>Adds the options and the action of <c>status</c> to a command. The root command uses them too.</summary>
    public static Command AddTo(Command command, CliHost host)
    {
        var watch = new Option<bool>("--watch", "-w")
        {
            Description = "Redraw whenever the view, quorum, a resource or a problem changes. With --json, write one status per line.",
        };
        var verbose = new Option<bool>("--verbose") { Description = "Also show the view and the token's rotation time." };
        command.Options.Add(watch);
        command.Options.Add(verbose);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            try
            {
                StatusScreen CreateScreen(Terminal terminal) => new(context.Socket, terminal) { IsVerbose = parse.GetValue(verbose) };

                return await (parse.GetValue(watch)
                    ? WatchAsync(context, CreateScreen, cancellationToken)
                    : ShowOnceAsync(context, CreateScreen(context.Host.Terminal), cancellationToken));
            }
            catch (CliException error) when (error.Entry == ErrorCatalogue.SocketMissing && IsNewHost(context))
            {
                throw error.With(
                    "this host is not part of a cluster yet",
                    "to create one, run mbr cluster init NAME; to join one, run mbr cluster invite on a member; or try mbr demo",
                    "it has no configuration in /etc/membership, and no daemon is running");
            }
        });
    }

    private static bool IsNewHost(CommandContext context) =>
        context.Socket == CommonOptions.DefaultSocket && context.Host.InspectLocalHost() is { HostName.Length: > 0 } facts
        && !facts.HasFile("/etc/membership/membership.yaml") && !facts.HasFile("/etc/membership/witness.yaml");

    // One timeout covers the connection and both calls, so that the user never waits for several timeouts in a row.
    private static async Task<int> ShowOnceAsync(CommandContext context, StatusScreen screen, CancellationToken cancellationToken)
    {
        var started = context.Host.Time.GetTimestamp();
        var (status, resources) = await context.WithinTimeoutAsync("reading the status", async token =>
        {
            await using var daemon = await context.ConnectAsync(token);
            return (await daemon.GetStatusAsync(token), await daemon.Resources.ListAsync(token));
        }, cancellationToken);
        context.WriteResult(
            () => StatusJson.From(status, resources, context.Socket),
            () => screen.Draw(status, resources, context.Host.Time.GetElapsedTime(started), context.Host.Time.GetLocalNow()));
        return status.Quorate ? ExitCode.Ok : ExitCode.NotQuorate;
    }

    private static async Task<int> WatchAsync(
        CommandContext context, Func<Terminal, StatusScreen> createScreen, CancellationToken cancellationToken)
    {
        var events = new Queue<string>();
        var problems = new ProblemChangeTracker();
        var quorate = false;
        await using var daemon = await context.ConnectAsync(cancellationToken);
        await using var changes = new StatusEventStream(context, daemon, cancellationToken);
        var quit = context.Host.Terminal.SupportsRedraw && !context.Host.InputIsRedirected && !context.Json
            // Closing the input also ends the watch.
            ? WaitForQuitKeyAsync(ConsoleKeyReader.StartReading(), cancellationToken).IgnoreFailureIfAbandoned()
            : Task.Delay(Timeout.InfiniteTimeSpan, context.Host.Time, cancellationToken);
        try
        {
            for (var next = changes.NextAsync().IgnoreFailureIfAbandoned(); ;)
            {
                var arrived = await Task.WhenAny(next, quit, Task.Delay(RefreshInterval, context.Host.Time, cancellationToken)) == next;
                if (quit.IsCompleted)
                    break;
                if (arrived)
                {
                    AddRecentEvent(events, await next);
                    next = changes.NextAsync().IgnoreFailureIfAbandoned();
                }
                cancellationToken.ThrowIfCancellationRequested();
                quorate = await RedrawAsync(context, daemon, createScreen, events, problems, arrived || !context.Json, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // An interrupt ends the watch normally, like the q key.
        }
        return quorate ? ExitCode.Ok : ExitCode.NotQuorate;
    }

    private static async Task WaitForQuitKeyAsync(ChannelReader<char> keys, CancellationToken cancellationToken)
    {
        while (await keys.ReadAsync(cancellationToken) is not ('q' or 'Q'))
        {
            // Ignore all other keys.
        }
    }

    private static async Task<bool> RedrawAsync(
        CommandContext context,
        MembershipClient daemon,
        Func<Terminal, StatusScreen> createScreen,
        Queue<string> events,
        ProblemChangeTracker problems,
        bool forceRedraw,
        CancellationToken cancellationToken)
    {
        var started = context.Host.Time.GetTimestamp();
        var status = await context.ReadStatusAsync(daemon, cancellationToken);
        var changes = problems.Update(ProblemList.FromStatus(status));
        if (!forceRedraw && changes.Count == 0) return status.Quorate;
        foreach (var line in changes)
            AddRecentEvent(events, $"{context.Host.Time.GetLocalNow().ToString("HH:mm:ss", CultureInfo.InvariantCulture)}  {line}");
        var resources = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
        var terminal = context.Host.Terminal;
        if (terminal.SupportsRedraw && !context.Json)
        {
            terminal = terminal.WithCurrentSize();
            await context.Host.Out.WriteAsync("\e[H\e[2J\e[3J");
        }
        context.WriteResult(() => StatusJson.From(status, resources, context.Socket), () =>
        {
            var screen = createScreen(terminal)
                .Draw(status, resources, context.Host.Time.GetElapsedTime(started), context.Host.Time.GetLocalNow());
            screen.AddLine();
            var keys = new Screen(terminal);
            if (terminal.SupportsRedraw) keys.AddLine(new StyledSpan(" q quit", TextStyle.Dim));
            screen.AddMostRecentLines(
                events.Select(static line => (IReadOnlyList<StyledSpan>)[new StyledSpan($" {line}", TextStyle.Dim)]),
                reservedRows: keys.Height);
            screen.Append(keys);
            return screen;
        });
        return status.Quorate;
    }

    private static void AddRecentEvent(Queue<string> events, string line)
    {
        events.Enqueue(line);
        while (events.Count > RecentEventsMax)
            events.Dequeue();
    }
}
