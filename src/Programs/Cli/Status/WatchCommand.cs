using System.CommandLine;
using System.Globalization;
using Membership.Cli.Problems;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>
/// <c>mbr watch</c>: prints the current view, then one line for each new view and each problem that appears or is resolved, until
/// interrupted.
/// </summary>
internal static class WatchCommand
{
    /// <summary>Builds <c>mbr watch</c>.</summary>
    public static Command Create(CliHost host)
    {
        var count = new Option<long>("--count") { Description = "Stop after this many views (0: never).", HelpName = "N" };
        return new Command(
            "watch",
            "Show the current view, then each new view and each new or resolved problem, until interrupted. "
            + "With --json, only views are shown; use mbr status --watch --json to include problems.") { count }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var limit = OptionValues.RequireInRange(parse, count, 0, long.MaxValue);
                await using var daemon = await context.ConnectAsync(cancellationToken);
                await using var views = new WatchStream<View>(
                    context, "waiting for the current view", token => daemon.WatchViewsAsync(0, token), cancellationToken);
                if (context.Json)
                    await views.PrintAsync(
                        limit, static view => new ViewEventJson(ViewJson.From(view)), ViewFormatter.FormatLine, cancellationToken);
                else await PrintViewsAndProblemsAsync(context, daemon, views, limit, cancellationToken);
                return ExitCode.Ok;
            });
    }

    private static async Task PrintViewsAndProblemsAsync(
        CommandContext context, MembershipClient daemon, WatchStream<View> views, long limit, CancellationToken cancellationToken)
    {
        var problems = new ProblemChangeTracker();
        try
        {
            PrintLine(context, ViewFormatter.FormatLine(await views.NextAsync()));
            var next = limit == 1 ? null : views.NextAsync();
            for (long shown = 1; next is not null;)
            {
                foreach (var line in problems.Update(ProblemList.FromStatus(await context.ReadStatusAsync(daemon, cancellationToken))))
                    PrintLine(context, line);
                if (await Task.WhenAny(next, Task.Delay(StatusCommand.RefreshInterval, context.Host.Time, cancellationToken)) != next)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    continue;
                }
                PrintLine(context, ViewFormatter.FormatLine(await next));
                next = ++shown == limit ? null : views.NextAsync();
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // An interrupt is the normal way to end a watch.
        }
    }

    private static void PrintLine(CommandContext context, string line) =>
        context.Host.Out.WriteLine(
            Escape.ForTerminal($"{context.Host.Time.GetLocalNow().ToString("HH:mm:ss.fff", CultureInfo.InvariantCulture)}  {line}"));
}
