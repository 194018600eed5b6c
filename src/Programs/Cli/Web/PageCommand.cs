using System.CommandLine;
using Membership.Changes;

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
        var configure = new Option<bool>("--configure") { Description = "Let the page change the configuration. Needs root on a node." };
        return new Command(
            "page",
            "Serve the cluster web page on this host with your permissions. Each button runs the command shown next to it. "
            + "Press Ctrl-C to stop.")
        {
            port, configure, LoginCommands.CreateLoginCommand(host), LoginCommands.CreateListCommand(host),
            LoginCommands.CreateRevokeCommand(host), PageServeCommand.Create(host),
        }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                List<string> arguments = ["--local", $"{OptionValues.RequireInRange(parse, port, 0, 65_535)}"];
                await using (var daemon = await context.ConnectAsync(cancellationToken))
                {
                    if (parse.GetValue(configure))
                    {
                        var client = new ConfigurationClient(daemon, context.Timeout, host.Time);
                        await client.GetInstalledStateAsync(cancellationToken);   // fails if this user or this node cannot apply a change
                        arguments.Add("--configure");
                    }
                }

                await using var page = PageProcess.Start(context, arguments);
                return await page.RunAsync(
                    url => context.WriteResult(
                        () => new PageAddressJson(url),
                        $"Open {url}  (Ctrl-C stops the server; anyone with this URL can act with your permissions)"),
                    cancellationToken);
            });
    }
}
