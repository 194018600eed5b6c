using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Membership.Keeper.Tests;

/// <summary>A server on the loopback interface that answers each HTTP request with the bytes that the test has chosen.</summary>
internal sealed class FakeHttpServer : IAsyncDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stopping = new();
    private readonly X509Certificate2? _certificate;
    private readonly Task _serving;
    private volatile string? _response;

    /// <param name="certificate">The certificate for HTTPS, or null for HTTP.</param>
    public FakeHttpServer(string? response, X509Certificate2? certificate = null)
    {
        (_response, _certificate) = (response, certificate);
        _listener.Start();
        Endpoint = $"{_listener.LocalEndpoint}";
        _serving = AcceptAsync();
    }

    /// <summary>The server's address and port.</summary>
    public string Endpoint { get; }

    /// <summary>The response to later requests, or null to leave them unanswered.</summary>
    public string? Response { get => _response; set => _response = value; }

    /// <summary>Text that is repeated without end after the response, or null to close the connection.</summary>
    public string? Endless { get; init; }

    /// <summary>The headers of all requests so far. A request is added after its response has been chosen.</summary>
    public ConcurrentQueue<string> Requests { get; } = [];

    /// <summary>Returns a response with a status code and no body.</summary>
    public static string Status(int code) => $"HTTP/1.1 {code} Text\r\nContent-Length: 0\r\n\r\n";

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _serving;
        _listener.Dispose();
        _stopping.Dispose();
    }

    private async Task AcceptAsync()
    {
        List<Task> connections = [];
        try
        {
            while (true) connections.Add(RespondAsync(await _listener.AcceptSocketAsync(_stopping.Token)));
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections);
        }
    }

    private async Task RespondAsync(Socket socket)
    {
        await using var connection = new NetworkStream(socket, ownsSocket: true);
        await using Stream stream = _certificate is null ? connection : new SslStream(connection);
        try
        {
            if (stream is SslStream tls)
                await tls.AuthenticateAsServerAsync(new() { ServerCertificate = _certificate }, _stopping.Token);
            using var reader = new StreamReader(stream, leaveOpen: true);
            var request = new StringBuilder();
            while (await reader.ReadLineAsync(_stopping.Token) is { Length: > 0 } line) request.AppendLine(line);
            var response = _response;
            Requests.Enqueue(request.ToString());
            if (response is null) await Task.Delay(Timeout.Infinite, _stopping.Token);
            else await stream.WriteAsync(Encoding.UTF8.GetBytes(response), _stopping.Token);
            while (Endless is not null) await stream.WriteAsync(Encoding.UTF8.GetBytes(Endless), _stopping.Token);
        }
        catch (Exception e) when (e is IOException or AuthenticationException or OperationCanceledException)
        {
            // The client has hung up, or the test is over.
        }
    }
}
