using System.CommandLine;

namespace Membership.Cli.Web;

/// <summary>
/// <c>mbr page</c>: serves the cluster web page on the operator's own host with the operator's permissions, so the page can also perform
/// actions.
/// </summary>
internal static class PageCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var port =
            new Option<int>("--port") { Description = "Port to listen on at 127.0.0.1 (default: any free port).", HelpName = "PORT" };
        return new Command(
            "page",
            "Serve the cluster web page on this host with your permissions. Each button runs the command shown next to it. "
            + "Press Ctrl-C to stop.") { port }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                using var page = LocalWebPageServer.StartListening(
                    new PageDaemonSet([daemon]), OptionValues.RequireInRange(parse, port, 0, 65_535));
                context.WriteResult(
                    () => new PageAddressJson(page.UrlWithToken),
                    $"Open {page.UrlWithToken}  (Ctrl-C stops the server; anyone with this URL can act with your permissions)");
                await page.RunAsync(cancellationToken);
                return ExitCode.Ok;
            });
    }
}
