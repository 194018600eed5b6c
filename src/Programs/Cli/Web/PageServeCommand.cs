using System.CommandLine;

namespace Membership.Cli.Web;

/// <summary><c>mbr page serve</c>: runs the page server with logins, as the unit membership-page does.</summary>
internal static class PageServeCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var state = new Option<string>("--state-dir")
        {
            Description = "Where to keep the generated certificate.",
            HelpName = "DIR",
            DefaultValueFactory = static _ => "/var/lib/membership-page",
        };
        return new Command("serve", "Serve the page over HTTPS at api.login.listen, as the unit membership-page does.") { state }
            .WithSystemDaemon(host, async (context, parse, cancellationToken) =>
            {
                if (RemoteDaemonProbe.IsRemote(context.Socket))
                    throw new CliException(
                        ErrorCatalogue.InvalidCommandLine, ("problem", "the page server needs the daemon's Unix socket"),
                        ("help", "mbr page serve --help"));
                await (await context.ConnectAsync(cancellationToken)).DisposeAsync();   // reports a daemon that is not running
                await using var page = PageProcess.Start(context, ["--state-dir", parse.GetRequiredValue(state)]);
                return await page.RunAsync(url => context.WriteResult(() => new PageAddressJson(url), $"serving {url}"), cancellationToken);
            });
    }
}
