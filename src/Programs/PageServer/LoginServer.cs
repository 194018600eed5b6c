using System.Net;
using System.Security.Cryptography;
using Membership.Client;
using Membership.Text;
using Membership.V1;
using Membership.Web;

namespace Membership.Page;

/// <summary>Serves the page over HTTPS for as long as, and wherever, the daemon's configuration says.</summary>
internal sealed class LoginServer(MembershipClient daemon, PageCertificate certificate, TimeSpan timeout)
{
    private const string NoLogin = "not serving, because the configuration has no api.login";

    private static readonly TimeSpan SettingsInterval = TimeSpan.FromSeconds(1);

    /// <summary>How long the old address stays open, so that the browser that has changed it gets its result.</summary>
    private static readonly TimeSpan DrainTime = TimeSpan.FromSeconds(3);

    private volatile GetLoginResponse _settings = new();
    private string _lastReport = "";

    /// <exception cref="StartException">The address cannot be used.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (await RefreshAsync(cancellationToken) is { } listener && certificate.Current is not null)
                await ServeAsync(listener, cancellationToken);
            else await Task.Delay(SettingsInterval, TimeProvider.System, cancellationToken);
        }
    }

    /// <summary>Serves until the address changes or the logins are turned off.</summary>
    private async Task ServeAsync(LoginListener settings, CancellationToken cancellationToken)
    {
        var listener = new WebListener(IPEndPoint.Parse(settings.Endpoint))
        {
            GetCertificate = () => certificate.Current!,   // checked before, and never reset
            Within = settings.Network is "" ? null : IPNetwork.Parse(settings.Network),
        };
        var handler = new LoginPageHandler(daemon, new PageApi(timeout, mayConfigure: true), () => _settings.Hosts);
        await using var server = await PageErrors.ListenAsync(listener, handler.HandleAsync);
        await Console.Out.WriteLineAsync($"serving https://{settings.Endpoint}/");
        do await Task.Delay(SettingsInterval, TimeProvider.System, cancellationToken);
        while (settings.Equals(await RefreshAsync(cancellationToken)));
        await Task.Delay(DrainTime, TimeProvider.System, cancellationToken);
    }

    /// <summary>Reads the settings and the certificate. If that fails, the page is still served with the earlier ones.</summary>
    private async Task<LoginListener?> RefreshAsync(CancellationToken cancellationToken)
    {
        try
        {
            var request = new GetLoginRequest { WithCertificate = true };
            _settings = await daemon.CallAsync(
                "Reading the settings", call => daemon.RawLoginService.GetLoginAsync(request, call), cancellationToken);
            if (_settings.Listener is not null) certificate.Refresh(_settings);
            Report(_settings.Listener is null ? NoLogin : "");
        }
        catch (MembershipException denied) when (denied.Reason == MembershipReason.Denied)
        {
            _settings = new GetLoginResponse();
            Report($"{NoLogin}, or the daemon does not know this account. It admits the account membership-page if that existed at the "
                + "daemon's last start or reload");
        }
        catch (MembershipException error)
        {
            Report(error.Message);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            Report($"cannot use the certificate: {error.Message}");
        }

        return _settings.Listener;
    }

    private void Report(string text)
    {
        if (text.Length > 0 && text != _lastReport) Console.Error.WriteLine(Escape.ForTerminal(text));
        _lastReport = text;
    }
}
