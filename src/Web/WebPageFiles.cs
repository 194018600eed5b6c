using System.Reflection;

namespace Membership.Web;

/// <summary>The static files of the web page. The daemon and <c>mbr page</c> serve the same files.</summary>
public static class WebPageFiles
{
    /// <summary>The Content-Security-Policy header of the page, which limits what the browser may load and connect to.</summary>
    public const string ContentSecurityPolicy =
        "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
        + "frame-ancestors 'none'; require-trusted-types-for 'script'";

    /// <summary>The maximum number of history events that the page shows.</summary>
    public const uint HistoryEventsMax = 60;

    /// <summary>Returns the content and media type of the file at a URL path, or null if there is no such file.</summary>
    public static (string Text, string Type)? Find(string? path) => path switch
    {
        "/" => (ReadEmbeddedFile("page.html"), "text/html; charset=utf-8"),
        "/page.css" or "/editor.css" => (ReadEmbeddedFile(path[1..]), "text/css; charset=utf-8"),
        "/page.js" or "/dom.js" or "/session.js" or "/account.js" or "/details.js" or "/editor.js" or "/form.js" or "/forecast.js" =>
            (ReadEmbeddedFile(path[1..]), "text/javascript; charset=utf-8"),
        _ => null,
    };

    private static string ReadEmbeddedFile(string file)
    {
        // Not null: the file is an embedded resource.
        using var stream = Assembly.GetExecutingAssembly().GetManifestResourceStream($"Membership.Web.{file}")!;
        using var reader = new StreamReader(stream);
        return reader.ReadToEnd();
    }
}
