using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace Membership.Cli.Text;

/// <summary>Serializes JSON documents with generated code, which needs no reflection and keeps startup fast.</summary>
internal static class JsonText
{
    /// <summary>
    /// Writer options that keep text readable: quotes, backslashes and control characters are escaped, but HTML and ordinary non-ASCII
    /// characters are not.
    /// </summary>
    public static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns the document as a single line.</summary>
    public static string Format(IJsonDocument document)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer, Options))
            JsonSerializer.Serialize(json, document, document.TypeInfo);
        return Encoding.UTF8.GetString(buffer.GetBuffer(), 0, (int)buffer.Length);
    }

    /// <summary>Sorts the entries of a map, so that the keys of its JSON object have a stable order.</summary>
    public static IReadOnlyDictionary<string, T> SortByKey<T>(IEnumerable<KeyValuePair<string, T>> map) =>
        new OrderedDictionary<string, T>(map.OrderBy(static entry => entry.Key, StringComparer.Ordinal));
}
