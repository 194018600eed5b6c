using System.CommandLine;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using Grpc.Core;
using Membership.Changes;
using Membership.Client;
using Membership.Configuration;
using Membership.V1;

namespace Membership.Cli.Web;

/// <summary><c>mbr page login</c>, <c>sessions</c> and <c>revoke</c>.</summary>
internal static class LoginCommands
{
    /// <summary>Builds <c>page login</c>.</summary>
    public static Command CreateLoginCommand(CliHost host)
    {
        var role = new Option<string?>("--role") { Description = "Log in with a lower role than your own." }
            .AcceptOnlyFromAmong([.. RoleText.Grantable.Select(RoleText.Format)]);
        return new Command("login", "Print a link that logs one browser in over HTTPS, with your role. It works once, and only briefly.") { role }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var settings = await CallAsync(context, daemon, (service, call) => service.GetLoginAsync(new(), call), cancellationToken);
                if (settings.Listener is null) throw new CliException(ErrorCatalogue.LoginDisabled);
                // Across a network, the fingerprint would prove nothing.
                var fingerprint = RemoteDaemonProbe.IsRemote(context.Socket)
                    ? null
                    : await ReadFingerprintAsync(context, settings.Listener, cancellationToken);
                var wanted = RoleText.Grantable.FirstOrDefault(each => RoleText.Format(each) == parse.GetValue(role));
                var request = new CreateLoginRequest { Role = wanted };
                var link = await CallAsync(context, daemon, (service, call) => service.CreateLoginAsync(request, call), cancellationToken);
                var json = new LoginLinkJson(link.Url, link.ValidMs, link.User, RoleText.Format(link.Role), link.MayConfigure, fingerprint);
                if (context.Json) await host.Out.WriteLineAsync(JsonText.Format(json));
                else await PrintAsync(host, json);
                return ExitCode.Ok;
            });
    }

    /// <summary>Builds <c>page sessions</c>.</summary>
    public static Command CreateListCommand(CliHost host) =>
        new Command("sessions", "List the open sessions of the page. Without the role admin, you see only your own.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var listed = await CallAsync(context, daemon, (service, call) => service.ListLoginsAsync(new(), call), cancellationToken);
                var sessions = listed.Sessions.Select(LoginSessionJson.From).ToList();
                if (sessions.Count == 0) context.WriteResult(() => new LoginSessionsJson(sessions), "no open sessions");
                else context.WriteResult(() => new LoginSessionsJson(sessions), () => Draw(sessions, host));
                return ExitCode.Ok;
            });

    /// <summary>Builds <c>page revoke</c>.</summary>
    public static Command CreateRevokeCommand(CliHost host)
    {
        var id = new Argument<string?>("SESSION") { Description = "An id from mbr page sessions.", Arity = ArgumentArity.ZeroOrOne };
        var user = new Option<string?>("--user") { Description = "End all sessions of this user.", HelpName = "NAME" };
        var all = new Option<bool>("--all") { Description = "End all sessions." };
        return new Command("revoke", "End sessions of the page on all nodes. Without the role admin, you can end only your own.") { id, user, all }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var request = new RevokeLoginsRequest { Id = parse.GetValue(id) ?? "", User = parse.GetValue(user) ?? "", Wait = true };
                if (((bool[])[request.Id.Length > 0, request.User.Length > 0, parse.GetValue(all)]).Count(static given => given) != 1)
                    throw new CliException(
                        ErrorCatalogue.InvalidCommandLine, ("problem", "give one of SESSION, --user and --all"),
                        ("help", "mbr page revoke --help"));
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var ended = await CallAsync(
                    context, daemon, (service, call) => service.RevokeLoginsAsync(request, call), cancellationToken);
                context.WriteResult(
                    () => new LoginSessionsJson(ended.Sessions.Select(LoginSessionJson.From)),
                    $"ended: {string.Join(", ", ended.Sessions.Select(static each => $"{each.Id} ({each.User})").DefaultIfEmpty("no session"))}");
                ChangeErrors.ThrowIfMissed(MissedCommand.By(ended.Unaccounted, "accept the sessions"));
                return ExitCode.Ok;
            });
    }

    private static Task<T> CallAsync<T>(
        CommandContext context, MembershipClient daemon, Func<LoginService.LoginServiceClient, CallOptions, AsyncUnaryCall<T>> start,
        CancellationToken cancellationToken) =>
        context.WithinTimeoutAsync(
            "managing the logins", token => daemon.CallAsync("Logins", call => start(daemon.RawLoginService, call), token), cancellationToken);

    /// <summary>Only the link goes to standard output, so that a script can pass it to a browser.</summary>
    private static async Task PrintAsync(CliHost host, LoginLinkJson link)
    {
        await host.Out.WriteLineAsync(link.Url);
        await host.Error.WriteLineAsync(
            $"The link works once, within {DurationAndSizeText.FormatDuration(TimeSpan.FromMilliseconds(link.ValidMs))}. Its holder acts "
            + $"as {link.User}, with the role {link.Role}{(link.Configure ? ", and can change the configuration" : "")}.");
        if (link.Fingerprint is not null)
            await host.Error.WriteLineAsync($"If the browser warns of the certificate, compare its SHA-256 fingerprint:\n{link.Fingerprint}");
    }

    /// <summary>Connects to this node's page server, which also shows that it runs.</summary>
    private static async Task<string> ReadFingerprintAsync(
        CommandContext context, LoginListener listener, CancellationToken cancellationToken)
    {
        var (endpoint, fingerprint) = (IPEndPoint.Parse(listener.Endpoint), (string?)null);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(context.Timeout);
        try
        {
            using var client = new TcpClient(endpoint.AddressFamily);
            var address = endpoint.Address.Equals(IPAddress.Any) ? IPAddress.Loopback
                : endpoint.Address.Equals(IPAddress.IPv6Any) ? IPAddress.IPv6Loopback
                : endpoint.Address;
            await client.ConnectAsync(address, endpoint.Port, limit.Token);
            await using var stream = new SslStream(client.GetStream(), false, (_, certificate, _, _) =>
            {
                fingerprint = certificate?.GetCertHashString(HashAlgorithmName.SHA256).ToLowerInvariant();
                return fingerprint is not null;   // Nothing is sent on this connection.
            });
            await stream.AuthenticateAsClientAsync(new SslClientAuthenticationOptions(), limit.Token);
            return fingerprint ?? throw new AuthenticationException("it has no certificate");
        }
        catch (Exception error) when (error is SocketException or IOException or AuthenticationException
            || (error is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            throw new CliException(ErrorCatalogue.PageNotServed, error, ("address", listener.Endpoint), ("detail", error.Message));
        }
    }

    private static Screen Draw(List<LoginSessionJson> sessions, CliHost host)
    {
        var (table, now) = (new Table("SESSION", "USER", "ROLE", "NODE", "AGE", "EXPIRES IN"), host.Time.GetUtcNow().ToUnixTimeMilliseconds());
        foreach (var session in sessions)
            table.AddRow(
                new StyledSpan(session.Id), new StyledSpan(session.User),
                new StyledSpan(session.Configure ? $"{session.Role}, configure" : session.Role), new StyledSpan(session.Node),
                new StyledSpan(DurationAndSizeText.FormatAge(Math.Max(0, now - session.CreatedUnixMs))),
                new StyledSpan(DurationAndSizeText.FormatAge(Math.Max(0, session.ExpiresUnixMs - now))));
        return table.ToScreen(host.Terminal);
    }
}
