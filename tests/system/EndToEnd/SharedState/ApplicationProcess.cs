using System.Globalization;
using System.Net.Sockets;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.SharedState;

/// <summary>The successive processes of a test application on one host, and an HTTP client for them.</summary>
/// <remarks>Each runs in a process namespace of its own, as in a container.</remarks>
internal sealed class ApplicationProcess : IDisposable
{
    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(60);

    private readonly List<DaemonProcess> _runs = [];
    private readonly int _host;
    private readonly string _namespace;
    private readonly string _socket;
    private readonly string[] _environment;
    private readonly string[] _arguments;
    private readonly HttpClient _http;

    /// <summary>Starts the application. On a host that is not a node, it connects to all nodes over TLS.</summary>
    public ApplicationProcess(NamespaceCluster cluster, int host, string program, params string[] arguments)
    {
        (_namespace, _socket) = (cluster.Network.GetNamespaceName(host), $"{cluster.Folder}/{Path.GetRandomFileName()}");
        var endpoints = string.Join(',', cluster.Nodes.Select(static node => $"https://{VirtualNetwork.Address(node.Id)}:7801"));
        var tls = $"{cluster.Folder}/tls";
        _environment = host < VirtualNetwork.FirstExternalHost
            ? [$"MBR_SOCKET={cluster.Node(host).SocketPath}"]
            : [$"MBR_SOCKET={endpoints}", $"MBR_TLS_CA={tls}/ca.pem", $"MBR_TLS_CERT={tls}/app.pem", $"MBR_TLS_KEY={tls}/app.key"];
        (_host, Program, _arguments) = (host, program, arguments);
        _http = new HttpClient(new SocketsHttpHandler { UseProxy = false, UseCookies = false, ConnectCallback = ConnectAsync })
        {
            BaseAddress = new Uri("http://application/"),
        };
        Start();
    }

    /// <summary>The assembly that the next <see cref="Start"/> runs.</summary>
    public string Program { get; set; }

    public bool IsRunning => _runs[^1].IsRunning;

    public string Log => string.Join('\n', _runs.TakeLast(2).Select(run => $"---- {this} ----\n{run.Log}"));

    /// <summary>Returns the assembly of a project in <c>tests/support</c>, built in this repository or in a tree below it.</summary>
    public static string FindProgram(string project, string tree = ".") => Path.Combine(
        ExecutablesUnderTest.RepositoryRoot, tree, "tests/support", project, "bin", ExecutablesUnderTest.Configuration,
        $"net10.0/Membership.{project}.dll");

    public void Start()
    {
        File.Delete(_socket);
        string[] launcher = [.. _environment, "unshare", "--pid", "--mount-proc", "--kill-child", "dotnet"];
        _runs.Add(DaemonProcess.StartProgram(
            "env", _namespace, null, [.. launcher, Program, "--urls", $"http://unix:{_socket}", .. _arguments]));
    }

    public void Pause() => AssertRunning(Signal(LinuxSystemCalls.SignalStop));

    public void Resume() => AssertRunning(Signal(LinuxSystemCalls.SignalContinue));

    public Task KillAsync() => EndAsync(LinuxSystemCalls.SignalKill);

    public Task TerminateAsync() => EndAsync(LinuxSystemCalls.SignalTerminate);

    public Task WaitUntilReadyAsync() =>
        Eventually.HoldsAsync("the application is ready", async () => await TryPostAsync("ready") == "Healthy", () => Log);

    /// <exception cref="InvalidOperationException">The request has failed.</exception>
    public async Task<string> PostAsync(string path) =>
        await TryPostAsync(path) ?? throw new InvalidOperationException($"The request for {path} has failed.\n{Log}");

    /// <summary>Returns the response's content, or null if the request has failed.</summary>
    public async Task<string?> TryPostAsync(string path, string? cookie = null) => (await TryExchangeAsync(path, cookie))?.Content;

    /// <summary>Returns the response's content and the cookie that it sets, or null if the request has failed.</summary>
    public async Task<(string Content, string? Cookie)?> TryExchangeAsync(string path, string? cookie = null)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, path);
        if (cookie is not null) request.Headers.Add("Cookie", cookie);
        try
        {
            using var response = await _http.SendAsync(request);
            var set = response.Headers.TryGetValues("Set-Cookie", out var cookies) ? cookies.Single().Split(';')[0] : null;
            return response.IsSuccessStatusCode ? (await response.Content.ReadAsStringAsync(), set) : null;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    public override string ToString() => $"the application on host {_host}";

    public void Dispose()
    {
        _http.Dispose();
        if (Signal(LinuxSystemCalls.SignalKill)) _runs[^1].WaitForExitAsync(ExitTimeout).GetAwaiter().GetResult();
        foreach (var run in _runs) run.Dispose();
    }

    private Task<int> EndAsync(int signal)
    {
        AssertRunning(Signal(signal));
        return _runs[^1].WaitForExitAsync(ExitTimeout);
    }

    /// <summary>Signals the application, which is the only child of <c>unshare</c>. Returns false if it is not running.</summary>
    private bool Signal(int signal) =>
        _runs[^1] is { IsRunning: true, ProcessId: var parent }
        && int.TryParse(File.ReadAllText($"/proc/{parent}/task/{parent}/children"), CultureInfo.InvariantCulture, out var child)
        && LinuxSystemCalls.Signal(child, signal);

    private void AssertRunning(bool wasRunning) => Assert.True(wasRunning, $"The application has exited by itself.\n{Log}");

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
