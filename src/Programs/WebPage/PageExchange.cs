using System.Globalization;
using System.Net;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace Membership.Web;

/// <summary>Ends a request with a status code and a sentence that the page shows as text.</summary>
public sealed class RefusedRequestException(HttpStatusCode status, string message) : Exception(message)
{
    public HttpStatusCode Status { get; } = status;

    /// <summary>Creates the refusal that prevents DNS rebinding.</summary>
    public static RefusedRequestException ForUnknownHost() => new(
        HttpStatusCode.MisdirectedRequest,
        "this page is not served under this host name: use its IP address, or add the name to api.page_hosts");
}

/// <summary>Reads the page's requests and writes its responses.</summary>
public static class PageExchange
{
    /// <summary>The Content-Security-Policy header, which limits what the browser may load and connect to.</summary>
    private const string ContentSecurityPolicy =
        "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
        + "frame-ancestors 'none'; require-trusted-types-for 'script'";

    /// <summary>Runs a handler with the headers of every response, and reports its <see cref="RefusedRequestException"/>.</summary>
    public static async Task AnswerAsync(this HttpContext context, Func<Task> handle)
    {
        var headers = context.Response.Headers;
        (headers.ContentSecurityPolicy, headers.XFrameOptions, headers.XContentTypeOptions) = (ContentSecurityPolicy, "DENY", "nosniff");
        (headers["Cross-Origin-Resource-Policy"], headers["Referrer-Policy"]) = ("same-origin", "no-referrer");
        headers.CacheControl = "no-store";
        try
        {
            await handle();
        }
        catch (RefusedRequestException refused)
        {
            // An event stream that has already started simply ends.
            if (!context.Response.HasStarted) await context.SendLineAsync(refused.Message, refused.Status);
        }
    }

    public static Task SendLineAsync(this HttpContext context, string line, HttpStatusCode status = HttpStatusCode.OK)
    {
        context.Response.StatusCode = (int)status;
        return context.SendAsync($"{line}\n", "text/plain; charset=utf-8");
    }

    public static Task SendJsonAsync(this HttpContext context, string json) => context.SendAsync(json, "application/json; charset=utf-8");

    public static Task SendAsync(this HttpContext context, string text, string type) =>
        context.SendAsync(Encoding.UTF8.GetBytes(text), type);

    public static async Task SendAsync(this HttpContext context, ReadOnlyMemory<byte> bytes, string type)
    {
        (context.Response.ContentType, context.Response.ContentLength) = (type, bytes.Length);
        if (!HttpMethods.IsHead(context.Request.Method)) await context.Response.Body.WriteAsync(bytes, context.RequestAborted);
    }

    /// <summary>Returns the first query parameter with this name, or an empty string.</summary>
    public static string GetText(this HttpRequest request, string name) => request.Query[name].FirstOrDefault() ?? "";

    public static uint? FindNumber(this HttpRequest request, string name) =>
        uint.TryParse(request.GetText(name), NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;

    /// <summary>Returns all query parameters in the order of the request. A name may occur several times.</summary>
    public static IReadOnlyList<(string Name, string Value)> ListParameters(this HttpRequest request)
    {
        List<(string, string)> parameters = [];
        foreach (var pair in new Microsoft.AspNetCore.WebUtilities.QueryStringEnumerable(request.QueryString.Value))
            parameters.Add((pair.DecodeName().ToString(), pair.DecodeValue().ToString()));
        return parameters;
    }
}
