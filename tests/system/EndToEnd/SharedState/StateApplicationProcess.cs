using System.Net.Sockets;
using Membership.Namespaces;

namespace Membership.EndToEnd.SharedState;

/// <summary>The successive processes of <c>tests/support/StateApplication</c> on one host, and an HTTP client for them.</summary>
internal sealed class StateApplicationProcess : IDisposable
{
    private readonly List<DaemonProcess> _runs = [];
    private readonly string _namespace;
    private readonly string _socket;
    private readonly string[] _command;
    private readonly HttpClient _http;

    /// <summary>Starts the application. On a host that is not a node, it connects to all nodes over TLS.</summary>
    public StateApplicationProcess(NamespaceCluster cluster, int host, bool isCounter = false)
    {
        (_namespace, _socket) = (cluster.Network.GetNamespaceName(host), $"{cluster.Folder}/{Path.GetRandomFileName()}");
        var endpoints = string.Join(',', cluster.Nodes.Select(static node => $"https://{VirtualNetwork.Address(node.Id)}:7801"));
        var tls = $"{cluster.Folder}/tls";
        string[] environment = host < VirtualNetwork.FirstExternalHost
            ? [$"MBR_SOCKET={cluster.Node(host).SocketPath}"]
            : [$"MBR_SOCKET={endpoints}", $"MBR_TLS_CA={tls}/ca.pem", $"MBR_TLS_CERT={tls}/app.pem", $"MBR_TLS_KEY={tls}/app.key"];
        var program = Path.Combine(
            ExecutablesUnderTest.RepositoryRoot, "tests/support/StateApplication/bin", ExecutablesUnderTest.Configuration,
            "net10.0/Membership.StateApplication.dll");
        _command = [.. environment, "dotnet", program, "--urls", $"http://unix:{_socket}", "--counter", $"{isCounter}"];
        _http = new HttpClient(new SocketsHttpHandler { UseProxy = false, ConnectCallback = ConnectAsync });
        Start();
    }

    public DaemonProcess Process => _runs[^1];

    public string Log => string.Join('\n', _runs.TakeLast(2).Select(run => $"---- application in {_namespace} ----\n{run.Log}"));

    public void Start()
    {
        File.Delete(_socket);
        _runs.Add(DaemonProcess.StartProgram("env", _namespace, null, _command));
    }

    public Task WaitUntilReadyAsync() =>
        Eventually.HoldsAsync("the application is ready", async () => await TryPostAsync("ready") == "Healthy", () => Log);

    /// <summary>Returns the response, or null if the request has failed.</summary>
    public async Task<string?> TryPostAsync(string path)
    {
        try
        {
            using var response = await _http.PostAsync(new Uri($"http://application/{path}"), null);
            return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync() : null;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    public void Dispose()
    {
        _http.Dispose();
        foreach (var run in _runs) run.Dispose();
    }

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(_socket), cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
