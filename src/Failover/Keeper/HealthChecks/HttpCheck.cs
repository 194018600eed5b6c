using System.Net.Sockets;
using System.Text;
using Membership.Keeper.Fencing;
using Membership.Settings;
using Membership.Text;

namespace Membership.Keeper.HealthChecks;

/// <summary>Sends one GET request on a new connection, and passes if the status code is an accepted one.</summary>
/// <remarks>
/// This is not an <c>HttpClient</c>, because a check must use no proxy, follow no redirect and reuse no connection, and because the keeper
/// stays smaller without it. No text from the server is ever quoted: a server can echo the credentials.
/// </remarks>
/// <param name="tls">Secures the connection, or null for plain HTTP, which then loads no TLS code.</param>
internal sealed class HttpCheck(Uri url, HealthSettings settings, HealthCheckTls? tls, TimeProvider time) : IHealthCheck
{
    private readonly byte[] _expected = Encoding.UTF8.GetBytes(settings.Expect ?? "");

    public string Target { get; } = $"{url.Scheme}://{url.Authority}{ConfidentialText.Mark(url.AbsolutePath)}";

    public bool HasPrerequisites => settings.CaFile is null || File.Exists(settings.CaFile);

    public async Task<string?> RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            var request = BuildRequest(url, settings);
            await using var connection = new NetworkStream(await TcpCheck.ConnectAsync(url, cancellationToken), ownsSocket: true);
            await using var stream = tls is null ? connection : await tls.AuthenticateAsync(connection, cancellationToken);
            await stream.WriteAsync(request, cancellationToken);
            var (status, hasText) = await HttpResponseReader.ReadAsync(stream, _expected, time, cancellationToken);
            return settings.AcceptsStatus(status)
                ? hasText ? null : "the response does not contain the expected text"
                : $"status {status}, expected {string.Join(" or ", settings.Status ?? ["2xx"])}"
                    + (status / 100 == 3 ? " (redirects are not followed)" : "");
        }
        catch (ResourceException e)
        {
            return e.Message;
        }
        catch (SocketException e)
        {
            return TcpCheck.Describe(e);
        }
        catch (IOException e)
        {
            return e.InnerException is SocketException cause ? TcpCheck.Describe(cause) : e.Message;
        }
    }

    private static byte[] BuildRequest(Uri url, HealthSettings settings)
    {
        // HTTP/1.0 rules out chunked encoding, which could split the expected text.
        var version = settings.Expect is null ? "1.1" : "1.0";
        var target = SecretReferences.Expand(url.PathAndQuery, static file => Uri.EscapeDataString(SecretFile.Read(file)));
        var request = new StringBuilder($"GET {target} HTTP/{version}\r\nHost: {settings.Host ?? url.Authority}\r\n");
        if (url.UserInfo.Length > 0)
        {
            var credentials = SecretFile.Expand(Uri.UnescapeDataString(url.UserInfo));
            if (!credentials.Contains(':')) credentials += ":";
            request.Append("Authorization: Basic ").Append(Convert.ToBase64String(Encoding.UTF8.GetBytes(credentials))).Append("\r\n");
        }

        request.Append("User-Agent: membership-keeper\r\nAccept: */*\r\nConnection: close\r\n\r\n");
        return Encoding.ASCII.GetBytes(request.ToString());
    }
}
