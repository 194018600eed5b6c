using System.Collections.Frozen;

namespace Membership.Web;

/// <summary>The static files of the web page, which are embedded in this assembly.</summary>
public static class WebPageFiles
{
    private const string ResourcePrefix = "Membership.Web";

    private static readonly FrozenDictionary<string, string> ResourcesByPath = typeof(WebPageFiles).Assembly.GetManifestResourceNames()
        .ToFrozenDictionary(static name => name == $"{ResourcePrefix}.page.html" ? "/" : $"/{name[(ResourcePrefix.Length + 1)..]}");

    public static bool Contains(string path) => ResourcesByPath.ContainsKey(path);

    /// <summary>Returns the content and media type of the file at a URL path, or null if there is no such file.</summary>
    public static (string Text, string Type)? Find(string path)
    {
        if (!ResourcesByPath.TryGetValue(path, out var name)) return null;
        using var reader = new StreamReader(typeof(WebPageFiles).Assembly.GetManifestResourceStream(name)!);   // The name was listed.
        var type = Path.GetExtension(name) switch { ".html" => "html", ".css" => "css", _ => "javascript" };
        return (reader.ReadToEnd(), $"text/{type}; charset=utf-8");
    }
}
