using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Alerts.Formats;

namespace Membership.Daemon.Alerts;

/// <summary>Posts alerts to a URL. An error quotes neither the URL nor the server's response, which may contain secrets.</summary>
internal static class WebhookClient
{
    public static async Task<DeliveryResult> PostAsync(
        AlertTarget.Webhook hook, AlertMessage message, TimeProvider time, CancellationToken cancellationToken)
    {
        try
        {
            // The files may be on a disk that hangs.
            var (handler, requests) = await Task.Run(() => (CreateHandler(hook), CreateRequests(hook, message)), cancellationToken)
                .WaitAsync(cancellationToken);
            using var client = new HttpClient(handler);
            var hint = hook.Format == AlertFormat.Json && requests is [{ RequestUri: { } url }, ..] ? SuggestFormat(url) : "";
            foreach (var request in requests)
            {
                using var response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
                if (response.IsSuccessStatusCode) continue;
                var retry = response.Headers.RetryAfter;
                return new DeliveryResult($"the server responded with status {(int)response.StatusCode}")
                {
                    RetryAfter = retry?.Delta ?? retry?.Date - (response.Headers.Date ?? time.GetUtcNow()) ?? TimeSpan.Zero,
                    Hint = hint,
                };
            }

            return new DeliveryResult(Error: null) { Hint = hint };
        }
        catch (HttpRequestException failure)
        {
            return new DeliveryResult(failure.InnerException switch
            {
                SocketException socket => $"the connection failed: {new SocketException((int)socket.SocketErrorCode).Message}",
                AuthenticationException tls =>
                    $"the TLS handshake failed: {tls.Message.TrimEnd('.')}{(hook.CaFile is null ? ". For a private CA, set ca_file" : "")}",
                _ => $"the request failed ({failure.HttpRequestError})",
            });
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return new DeliveryResult(unusable.Message);
        }
    }

    /// <summary>Returns advice if a URL for plain JSON is that of a service which has its own format, and otherwise nothing.</summary>
    public static string SuggestFormat(Uri url) =>
        HasDomain(url, "logic.azure.com") || HasDomain(url, "api.powerplatform.com")
            ? "The URL is that of a workflow, which accepts any request. For Teams, set format: teams, or nothing is posted."
        : HasDomain(url, "pagerduty.com") && url.AbsolutePath == "/v2/enqueue" ? "For PagerDuty, set format: pagerduty."
        : url.AbsolutePath.EndsWith("/api/v2/alerts", StringComparison.Ordinal) ? "For Alertmanager, set format: alertmanager."
        : "";

    private static bool HasDomain(Uri url, string domain) => url.Host.EndsWith($".{domain}", StringComparison.OrdinalIgnoreCase);

    // Alerts are rare, so no connection outlasts a message. A redirect would take the secret headers to another server.
    private static SocketsHttpHandler CreateHandler(AlertTarget.Webhook hook) => new()
    {
        AllowAutoRedirect = false,
        ActivityHeadersPropagator = null,
        SslOptions = { CertificateChainPolicy = hook.CaFile is { } file ? TrustOnly(file) : null },
    };

    private static X509ChainPolicy TrustOnly(string file)
    {
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        try
        {
            policy.CustomTrustStore.ImportFromPemFile(file);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new IOException($"cannot read ca_file {file}: {error.Message}", error);
        }

        return policy.CustomTrustStore.Count > 0 ? policy : throw new InvalidDataException($"ca_file {file} contains no PEM certificate");
    }

    private static List<HttpRequestMessage> CreateRequests(AlertTarget.Webhook hook, AlertMessage message)
    {
        if (!Uri.TryCreate(AlertSecrets.Expand(hook.Url), UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
            throw new InvalidDataException("with the content of its secret file, url is not an http:// or https:// URL");
        var bodies = hook.Format switch
        {
            AlertFormat.Alertmanager => [AlertmanagerFormat.Format(message)],
            AlertFormat.PagerDuty => PagerDutyFormat.Format(message, AlertSecrets.Expand(hook.RoutingKey ?? "")),
            AlertFormat.Teams => [TeamsFormat.Format(message)],
            _ => [JsonFormat.Format(message)],
        };
        return [.. bodies.Select(body => CreateRequest(hook, url, body))];
    }

    private static HttpRequestMessage CreateRequest(AlertTarget.Webhook hook, Uri url, string json)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, url)
        {
            Content = new StringContent(json, new MediaTypeHeaderValue("application/json")),
        };
        foreach (var (name, value) in hook.Headers)
        {
            if (!request.Headers.TryAddWithoutValidation(name, AlertSecrets.Expand(value)))
                throw new InvalidDataException($"a request cannot have the header {name}");
        }

        if (!request.Headers.Contains("User-Agent")) request.Headers.Add("User-Agent", "membershipd");
        if (url.UserInfo.Length > 0 && !request.Headers.Contains("Authorization"))
            request.Headers.Authorization =
                new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(url.UserInfo))));
        return request;
    }
}
