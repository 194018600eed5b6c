using System.Net;
using System.Security.Cryptography;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>A managed cluster whose nodes serve the web page over HTTPS, and a client that makes direct requests to it.</summary>
internal sealed class PageCluster : IAsyncDisposable
{
    private readonly Dictionary<int, DaemonProcess> _servers = [];
    private readonly Dictionary<int, Uri> _urls = [];
    private readonly HashSet<string> _fingerprints = [];
    private readonly HttpClient _http;

    private PageCluster(string login, string rest, string api)
    {
        Cluster = new ManagedCluster($"api: {{ login: {{ listen: \"{{api}}\"{login} }}{api} }}\n{rest}");
        _http = new HttpClient(new HttpClientHandler
        {
            UseProxy = false,
            // As a careful user does, accept only what mbr page login has printed.
            ServerCertificateCustomValidationCallback = (_, certificate, _, _) =>
                _fingerprints.Contains(certificate?.GetCertHashString(HashAlgorithmName.SHA256).ToLowerInvariant() ?? ""),
        });
    }

    public ManagedCluster Cluster { get; }

    /// <param name="login">Further keys of <c>api.login</c>, each after a comma.</param>
    /// <param name="rest">Further sections of the file.</param>
    /// <param name="api">Further keys of <c>api</c>, each after a comma.</param>
    public static async Task<PageCluster> StartAsync(string login, string rest = "", string api = "")
    {
        var pages = new PageCluster(login, rest, api);
        try
        {
            await pages.Cluster.Daemons.StartAllAsync();
            return pages;
        }
        catch
        {
            await pages.DisposeAsync();
            throw;
        }
    }

    /// <summary>Starts a node's page server if necessary, and returns the code of a new link.</summary>
    public async Task<string> CreateLinkAsync(int node, string options = "")
    {
        if (!_servers.ContainsKey(node))
        {
            var server = _servers[node] = DaemonProcess.StartProgram(
                ExecutablesUnderTest.CliPath, null, null, "page", "serve", "--socket", Cluster.Daemons.GetSocketPath(node), "--state-dir",
                Path.Combine(Cluster.Daemons.Folder, $"page{node}"));
            await Eventually.HoldsAsync(
                "the page server listens", ManagedCluster.WaitTimeout, () => server.Log.Contains("serving https", StringComparison.Ordinal),
                () => server.Log);
        }

        var link = JsonElement.Parse(await Cluster.RunAsync(node, $"page login --json{options}"));
        _fingerprints.Add(link.GetProperty("fingerprint").ToString());
        var parts = link.GetProperty("url").ToString().Split("#login=");
        _urls[node] = new Uri(parts[0]);
        return parts[1];
    }

    /// <summary>Returns the address of a node's page, once a link has been created there.</summary>
    public Uri GetUrl(int node) => _urls[node];

    /// <summary>Returns the token of a new session.</summary>
    public async Task<string> LogInAsync(int node, string options = "") =>
        await ExpectAsync(HttpStatusCode.OK, node, await CreateLinkAsync(node, options), "POST login");

    /// <param name="request">The method and the relative URL.</param>
    public async Task<(HttpStatusCode Status, string Text)> SendAsync(
        int node, string secret, string request, object? body = null, params (string Name, string Value)[] headers)
    {
        var words = request.Split(' ');
        using var message = new HttpRequestMessage(new HttpMethod(words[0]), new Uri(_urls[node], words[1]));
        if (body is not null) message.Content = new StringContent(body as string ?? JsonSerializer.Serialize(body));
        foreach (var (name, value) in headers.Append(("X-Membership-Secret", secret))) message.Headers.TryAddWithoutValidation(name, value);
        using var response = await _http.SendAsync(message);
        Assert.Contains("frame-ancestors 'none'", response.Headers.GetValues("Content-Security-Policy").Single(), StringComparison.Ordinal);
        return (response.StatusCode, (await response.Content.ReadAsStringAsync()).Trim());
    }

    public async Task<string> ExpectAsync(
        HttpStatusCode expected, int node, string secret, string request, object? body = null, params (string, string)[] headers)
    {
        var (status, text) = await SendAsync(node, secret, request, body, headers);
        Assert.True(status == expected, $"{request}: expected {expected}, got {status}: {text}\n{_servers[node].Log}");
        return text;
    }

    public Task WaitForStatusAsync(HttpStatusCode expected, int node, string token) => Eventually.HoldsAsync(
        $"n{node} answers the session with {expected}", ManagedCluster.WaitTimeout,
        async () => (await SendAsync(node, token, "GET session")).Status == expected);

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        foreach (var server in _servers.Values) server.Dispose();
        await Cluster.DisposeAsync();
    }
}
