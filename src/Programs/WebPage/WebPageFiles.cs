using System.Collections.Frozen;

namespace Membership.Web;

/// <summary>The static files of the web page, which are embedded in this assembly. Each is read once, at its first request.</summary>
public static class WebPageFiles
{
    private const string ResourcePrefix = "Membership.Web";

    private static readonly FrozenDictionary<string, Lazy<(byte[] Content, string Type)>> FilesByPath =
        typeof(WebPageFiles).Assembly.GetManifestResourceNames().ToFrozenDictionary(
            static name => name == $"{ResourcePrefix}.page.html" ? "/" : $"/{name[(ResourcePrefix.Length + 1)..]}",
            static name => new Lazy<(byte[], string)>(() => Read(name)));

    public static bool Contains(string path) => FilesByPath.ContainsKey(path);

    /// <summary>Returns the content and media type of the file at a URL path, or null if there is no such file.</summary>
    public static (ReadOnlyMemory<byte> Content, string Type)? Find(string path) => FilesByPath.GetValueOrDefault(path)?.Value;

    private static (byte[] Content, string Type) Read(string name)
    {
        using var stream = typeof(WebPageFiles).Assembly.GetManifestResourceStream(name)!;   // The name was listed.
        var content = new byte[stream.Length];
        stream.ReadExactly(content);
        var type = Path.GetExtension(name) switch { ".html" => "html", ".css" => "css", _ => "javascript" };
        return (content, $"text/{type}; charset=utf-8");
    }
}
