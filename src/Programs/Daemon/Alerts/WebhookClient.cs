using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Membership.Configuration;

namespace Membership.Daemon.Alerts;

/// <summary>Posts alerts to a URL. An error quotes neither the URL nor the server's response, which may contain secrets.</summary>
internal static class WebhookClient
{
    /// <summary>Returns null if the server accepted the message, or else the reason.</summary>
    public static async Task<string?> PostAsync(AlertTarget.Webhook hook, string json, CancellationToken cancellationToken)
    {
        try
        {
            using var request = await Task.Run(() => CreateRequest(hook, json), cancellationToken).WaitAsync(cancellationToken);

            // Alerts are rare, so no connection is kept. A redirect would take the secret headers to another server.
            using var client = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false, ActivityHeadersPropagator = null });
            using var response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
            return response.IsSuccessStatusCode ? null : $"the server responded with status {(int)response.StatusCode}";
        }
        catch (HttpRequestException failure)
        {
            return failure.InnerException switch
            {
                SocketException socket => $"the connection failed: {new SocketException((int)socket.SocketErrorCode).Message}",
                AuthenticationException tls => $"the TLS handshake failed: {tls.Message}",
                _ => $"the request failed ({failure.HttpRequestError})",
            };
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return unusable.Message;
        }
    }

    private static HttpRequestMessage CreateRequest(AlertTarget.Webhook hook, string json)
    {
        if (!Uri.TryCreate(AlertSecrets.Expand(hook.Url), UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
            throw new InvalidDataException("with the content of its secret file, url is not an http:// or https:// URL");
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
