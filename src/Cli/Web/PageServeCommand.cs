using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Web;

/// <summary><c>mbr page serve</c>: serves the page over HTTPS for as long as, and wherever, the daemon's configuration says.</summary>
/// <remarks>It is a process of its own, so that requests from the network cannot slow the daemon down.</remarks>
internal sealed class PageServeCommand(CommandContext context, MembershipClient daemon, PageCertificate certificate)
{
    private static readonly TimeSpan SettingsInterval = TimeSpan.FromSeconds(1);

    /// <summary>How long the old address stays open, so that the browser that has changed it gets its result.</summary>
    private static readonly TimeSpan DrainTime = TimeSpan.FromSeconds(3);

    private volatile GetLoginResponse _settings = new();
    private string _lastReport = "";

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var state = new Option<string>("--state-dir")
        {
            Description = "Where to keep the generated certificate.",
            HelpName = "DIR",
            DefaultValueFactory = static _ => "/var/lib/membership-page",
        };
        return new Command("serve", "Serve the page over HTTPS at api.login.listen. The unit membership-page runs this.") { state }
            .WithSystemDaemon(host, async (context, parse, cancellationToken) =>
            {
                if (RemoteDaemonProbe.IsRemote(context.Socket))
                    throw new CliException(
                        ErrorCatalogue.InvalidCommandLine, ("problem", "the page server needs the daemon's Unix socket"),
                        ("help", "mbr page serve --help"));
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var certificate = new PageCertificate(Path.GetFullPath(parse.GetRequiredValue(state)), host.Time);
                try
                {
                    await new PageServeCommand(context, daemon, certificate).RunAsync(cancellationToken);
                }
                catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
                {
                    // A signal is the ordinary way to stop a server.
                }

                return ExitCode.Ok;
            });
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (await RefreshAsync(cancellationToken) is { } listener && certificate.Current is not null)
                await ServeAsync(listener, cancellationToken);
            else await Task.Delay(SettingsInterval, context.Host.Time, cancellationToken);
        }
    }

    /// <summary>Serves until the address changes or the logins are turned off.</summary>
    private async Task ServeAsync(LoginListener listener, CancellationToken cancellationToken)
    {
        using var server = Listen(listener);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var serving = server.RunAsync(new LoginPageHandler(context, daemon, () => _settings.Hosts).HandleAsync, stop.Token);
        context.WriteResult(() => new PageAddressJson($"https://{listener.Endpoint}/"), $"serving https://{listener.Endpoint}/");
        try
        {
            do await Task.Delay(SettingsInterval, context.Host.Time, cancellationToken);
            while (!serving.IsCompleted && listener.Equals(await RefreshAsync(cancellationToken)));
            await Task.Delay(DrainTime, context.Host.Time, cancellationToken);
        }
        finally
        {
            await stop.CancelAsync();
            await serving;
        }
    }

    private PageHttpServer Listen(LoginListener listener)
    {
        try
        {
            return new PageHttpServer(IPEndPoint.Parse(listener.Endpoint))
            {
                GetCertificate = () => certificate.Current!,   // checked before, and never reset
                Within = listener.Network is "" ? null : IPNetwork.Parse(listener.Network),
            };
        }
        catch (SocketException error)
        {
            throw new CliException(ErrorCatalogue.CannotServePage, error, ("address", listener.Endpoint), ("detail", error.Message));
        }
    }

    /// <summary>Reads the settings and the certificate. If that fails, the page is still served with the earlier ones.</summary>
    private async Task<LoginListener?> RefreshAsync(CancellationToken cancellationToken)
    {
        try
        {
            _settings = await daemon.CallAsync(
                "Reading the settings", call => daemon.RawLoginService.GetLoginAsync(new GetLoginRequest(), call), cancellationToken);
            if (_settings.Listener is not null) certificate.Refresh(_settings);
            Report(_settings.Listener is null ? "not serving, because the configuration has no api.login" : "");
        }
        catch (Exception error) when (error is MembershipException or CliException)
        {
            Report(error.Message);
        }

        return _settings.Listener;
    }

    private void Report(string text)
    {
        if (text.Length > 0 && text != _lastReport) context.Host.Error.WriteLine(Escape.ForTerminal(text));
        _lastReport = text;
    }
}
