using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace Membership.Cli.Text;

/// <summary>
/// Helpers that write JSON without reflection, to keep startup fast. Field names are snake_case, and numeric values are JSON numbers.
/// </summary>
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

    /// <summary>Returns one JSON object as a single line.</summary>
    public static string FormatObject(Action<Utf8JsonWriter> writeFields)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer, Options))
        {
            json.WriteStartObject();
            writeFields(json);
            json.WriteEndObject();
        }
        return Encoding.UTF8.GetString(buffer.GetBuffer(), 0, (int)buffer.Length);
    }

    /// <summary>Writes a named array, calling <paramref name="write"/> for each value.</summary>
    public static void WriteArray<T>(this Utf8JsonWriter json, string name, IEnumerable<T> items, Action<T> write)
    {
        json.WriteStartArray(name);
        foreach (var item in items)
            write(item);
        json.WriteEndArray();
    }

    /// <summary>Writes a named array of objects, calling <paramref name="writeFields"/> to write the fields of each.</summary>
    public static void WriteObjects<T>(this Utf8JsonWriter json, string name, IEnumerable<T> items, Action<T> writeFields) =>
        json.WriteArray(name, items, item =>
        {
            json.WriteStartObject();
            writeFields(item);
            json.WriteEndObject();
        });

    /// <summary>Writes a named object, or JSON null if the item is null.</summary>
    public static void WriteObject<T>(this Utf8JsonWriter json, string name, T? item, Action<T> writeFields) where T : class
    {
        if (item is null)
        {
            json.WriteNull(name);
            return;
        }
        json.WriteStartObject(name);
        writeFields(item);
        json.WriteEndObject();
    }
}
