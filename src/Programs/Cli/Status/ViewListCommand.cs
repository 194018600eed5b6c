using System.CommandLine;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary><c>mbr view list</c>: lists the recent membership views that the daemon retains, from the oldest to the current one.</summary>
internal static class ViewListCommand
{
    /// <summary>The largest value that <c>--count</c> accepts.</summary>
    public const int CountOptionMax = 100_000;

    /// <summary>Builds <c>mbr view list</c>.</summary>
    public static Command Create(CliHost host)
    {
        var count = new Option<int>("--count")
        {
            Description = "The maximum number of views to list.",
            HelpName = "N",
            DefaultValueFactory = static _ => 20,
        };
        return new Command("list", "List the recent membership views that this daemon retains, oldest first.") { count }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var limit = OptionValues.RequireInRange(parse, count, 1, CountOptionMax);
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var status = await context.ReadStatusAsync(daemon, cancellationToken);
                var views = status.View is null ? [] : await ReadRecentViewsAsync(context, daemon, status.View, limit, cancellationToken);
                context.WriteResult(() => new ViewListJson(views.Select(ViewJson.From)), () =>
                    CreateTable(views, status).ToScreen(host.Terminal));
                return ExitCode.Ok;
            });
    }

    // Watching after revision 0 returns the current view, so the oldest view that can be requested is revision 2. If the requested
    // views are no longer retained, the daemon returns NOT_FOUND or OUT_OF_RANGE, and only the current view is listed.
    private static async Task<List<View>> ReadRecentViewsAsync(
        CommandContext context, MembershipClient daemon, View current, int limit, CancellationToken cancellationToken)
    {
        if (current.Revision <= 2 || limit == 1)
            return [current];
        var after = Math.Max(1, current.Revision - Math.Min((ulong)limit, current.Revision - 1));
        try
        {
            return await context.WithinTimeoutAsync(
                "reading the views", token => CollectViewsAsync(daemon, after, current.Revision, token), cancellationToken);
        }
        catch (CliException notRetained) when (notRetained.Entry == ErrorCatalogue.NotFound)
        {
            return [current];
        }
    }

    private static async Task<List<View>> CollectViewsAsync(
        MembershipClient daemon, ulong after, ulong last, CancellationToken cancellationToken)
    {
        var views = new List<View>();
        await foreach (var view in daemon.WatchViewsAsync(after, cancellationToken))
        {
            views.Add(view);
            if (view.Revision >= last)
                break;
        }
        return views;
    }

    private static Table CreateTable(List<View> views, GetStatusResponse status)
    {
        var table = new Table("VIEW", "ID", "KIND", "AGE", "MEMBERS", "JOINED", "LEFT");
        foreach (var view in views)
            table.AddRow(
                new StyledSpan(view.Number.ToString(System.Globalization.CultureInfo.InvariantCulture)),
                new StyledSpan(view.Id),
                new StyledSpan(view.Transitional ? "transitional" : "regular"),
                new StyledSpan(DurationAndSizeText.FormatAge((status.TNs - view.TNs) / 1_000_000)),
                new StyledSpan(ViewFormatter.FormatMembers(view.Members)),
                new StyledSpan(ViewFormatter.FormatMembers(view.Joined)),
                new StyledSpan(ViewFormatter.FormatMembers(view.Left)));
        return table;
    }
}
