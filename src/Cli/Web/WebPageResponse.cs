using System.Net;
using System.Text;
using Membership.Web;

namespace Membership.Cli.Web;

/// <summary>Writes the single HTTP response of a connection.</summary>
internal sealed class WebPageResponse(Stream stream)
{
    /// <summary>Whether the status line has been sent. After that, an error can no longer be reported to the client.</summary>
    public bool HasStarted { get; private set; }

    /// <summary>Sends a complete response.</summary>
    public async Task SendAsync(HttpStatusCode status, string text, string type, CancellationToken cancellationToken)
    {
        await WriteHeadersAsync(status, type, $"Content-Length: {Encoding.UTF8.GetByteCount(text)}\r\n", cancellationToken);
        await WriteAsync(text, cancellationToken);
    }

    /// <summary>Sends one line of plain text as a complete response.</summary>
    public Task SendAsync(HttpStatusCode status, string line, CancellationToken cancellationToken) =>
        SendAsync(status, $"{line}\n", "text/plain; charset=utf-8", cancellationToken);

    /// <summary>Sends JSON as a complete, successful response.</summary>
    public Task SendJsonAsync(string json, CancellationToken cancellationToken) =>
        SendAsync(HttpStatusCode.OK, json, "application/json; charset=utf-8", cancellationToken);

    /// <summary>Starts an event stream, which ends when the connection is closed.</summary>
    public Task StartEventStreamAsync(CancellationToken cancellationToken) =>
        WriteHeadersAsync(HttpStatusCode.OK, "text/event-stream", "X-Accel-Buffering: no\r\n", cancellationToken);

    /// <summary>Appends text to the response body.</summary>
    public async Task WriteAsync(string text, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(HttpRequestLimits.TransferTimeout);
        await stream.WriteAsync(Encoding.UTF8.GetBytes(text), deadline.Token);
    }

    private Task WriteHeadersAsync(HttpStatusCode status, string type, string headers, CancellationToken cancellationToken)
    {
        HasStarted = true;
        return WriteAsync(
            $"HTTP/1.1 {(int)status} {status}\r\nContent-Type: {type}\r\nContent-Security-Policy: {WebPageFiles.ContentSecurityPolicy}\r\n"
            + $"{headers}X-Frame-Options: DENY\r\nCross-Origin-Resource-Policy: same-origin\r\n"
            + "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n",
            cancellationToken);
    }
}
