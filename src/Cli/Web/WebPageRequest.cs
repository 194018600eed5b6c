using System.Globalization;
using System.Net;
using System.Text;
using Membership.Web;

namespace Membership.Cli.Web;

/// <summary>Thrown for a request that violates HTTP or exceeds one of the <see cref="HttpRequestLimits"/>.</summary>
internal sealed class RefusedRequestException(HttpStatusCode status, string message) : Exception(message)
{
    /// <summary>The HTTP status code to respond with.</summary>
    public HttpStatusCode Status { get; } = status;
}

/// <summary>An HTTP/1 request. Only those below <c>/config/</c> may have a body.</summary>
/// <param name="Method">The HTTP method as sent, for example <c>GET</c>.</param>
/// <param name="Path">The request path without the query string.</param>
/// <param name="Query">The decoded query parameters in request order. A name may occur several times.</param>
/// <param name="Headers">The headers by case-insensitive name. The values of a repeated header are joined with commas.</param>
internal sealed record WebPageRequest(
    string Method, string Path, IReadOnlyList<(string Name, string Value)> Query, IReadOnlyDictionary<string, string> Headers)
{
    private Stream _body = Stream.Null;
    private int _bodyLength;

    /// <summary>The secret that the page sends with each request for data, or an empty string.</summary>
    public string Secret => Headers.GetValueOrDefault("X-Membership-Secret", "");

    /// <summary>Reads the body. Call this only for an authenticated request.</summary>
    public async Task<byte[]> ReadBodyAsync(CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(HttpRequestLimits.TransferTimeout);
        var body = new byte[_bodyLength];
        await _body.ReadExactlyAsync(body, deadline.Token);
        return body;
    }

    /// <summary>Returns the value of the first query parameter with this name, or null.</summary>
    public string? GetQueryParameter(string name) => Query.FirstOrDefault(each => each.Name == name).Value;

    /// <summary>Reads the request line and the headers, buffering no more than the limits allow.</summary>
    /// <exception cref="RefusedRequestException">The request is malformed or too large.</exception>
    /// <exception cref="IOException">The client closed the connection before the request was complete.</exception>
    public static async Task<WebPageRequest> ReadAsync(Stream stream, CancellationToken cancellationToken)
    {
        var line = await ReadLineAsync(stream, HttpRequestLimits.RequestLineBytesMax, cancellationToken)
            ?? throw new RefusedRequestException(HttpStatusCode.RequestUriTooLong, "the request line is too long");
        if (line.Split(' ') is not [var method, ['/', ..] target, "HTTP/1.1" or "HTTP/1.0"])
            throw new RefusedRequestException(HttpStatusCode.BadRequest, "this is not an HTTP/1 request");
        var headers = await ReadHeadersAsync(stream, cancellationToken);
        if (headers.ContainsKey("Transfer-Encoding")
            || !int.TryParse(
                headers.GetValueOrDefault("Content-Length", "0"), NumberStyles.None, CultureInfo.InvariantCulture, out var length)
            || length > (target.StartsWith("/config/", StringComparison.Ordinal) ? HttpRequestLimits.BodyBytesMax : 0))
            throw new RefusedRequestException(HttpStatusCode.RequestEntityTooLarge, "the request body is too large");
        var parts = target.Split('?', 2);
        var query =
            from parameter in parts.Length == 2 ? parts[1].Split('&', StringSplitOptions.RemoveEmptyEntries) : []
            let pair = parameter.Split('=', 2)
            select (WebUtility.UrlDecode(pair[0]), pair.Length == 2 ? WebUtility.UrlDecode(pair[1]) : "");
        return new WebPageRequest(method, parts[0], [.. query], headers) { _body = stream, _bodyLength = length };
    }

    private static async Task<Dictionary<string, string>> ReadHeadersAsync(Stream stream, CancellationToken cancellationToken)
    {
        var headers = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        var bytesLeft = HttpRequestLimits.HeaderBytesMax;
        for (var count = 0; ; count++)
        {
            var line = await ReadLineAsync(stream, bytesLeft, cancellationToken);
            if (line is "") return headers;
            if (line is null || count == HttpRequestLimits.HeadersMax)
                throw new RefusedRequestException(HttpStatusCode.RequestHeaderFieldsTooLarge, "the request headers are too large");
            if (line.Split(':', 2) is not [{ Length: > 0 } name, var value])
                throw new RefusedRequestException(HttpStatusCode.BadRequest, "a request header is malformed");
            headers[name] = headers.TryGetValue(name, out var earlier) ? $"{earlier}, {value.Trim()}" : value.Trim();
            bytesLeft -= line.Length + "\r\n".Length;
        }
    }

    /// <summary>Returns the line without its line break, or null if it does not end within <paramref name="bytesMax"/>.</summary>
    private static async Task<string?> ReadLineAsync(Stream stream, int bytesMax, CancellationToken cancellationToken)
    {
        var (line, next) = (new StringBuilder(), new byte[1]);
        while (line.Length < bytesMax)
        {
            await stream.ReadExactlyAsync(next, cancellationToken);
            if (next[0] == '\n') return line.ToString(0, line is [.., '\r'] ? line.Length - 1 : line.Length);
            line.Append((char)next[0]);
        }

        return null;
    }
}
