using System.Text.Json;
using System.Text.Json.Nodes;

namespace Membership.Client.Replicas;

/// <summary>Decides whether a value is what a read of some stored bytes returns, although it serializes to other bytes.</summary>
/// <remarks>
/// Another version of the program may have stored the bytes, such as JSON without a newer property. A JSON property may also differ in
/// each read, because its default or its getter uses the clock. It is ignored, provided that it does not come from the stored bytes.
/// </remarks>
internal sealed class StoredValueComparison<TValue>(IValueCodec<TValue> codec, byte[] stored)
{
    public bool Matches(TValue value)
    {
        // In this order, a getter that reads the clock cannot differ from the first read without the second differing too.
        var (first, compared) = (Reserialize(), codec.Encode(value));
        if (first.AsSpan().SequenceEqual(compared)) return true;
        if (!ValueCodec.IsJson(codec)) return false;
        byte[] second = Reserialize();
        if (first.AsSpan().SequenceEqual(second)) return false;
        return Matches(JsonNode.Parse(compared), JsonNode.Parse(first), JsonNode.Parse(second), JsonNode.Parse(stored));
    }

    private static bool HaveSameText(JsonNode? left, JsonNode? right) => left?.ToJsonString() == right?.ToJsonString();

    private byte[] Reserialize() => codec.Encode(codec.Decode(stored));

    /// <summary>Compares one position in the value, in two reads, and in the stored bytes.</summary>
    private bool Matches(JsonNode? compared, JsonNode? first, JsonNode? second, JsonNode? source) => (compared, first, second) switch
    {
        _ when HaveSameText(compared, first) => true,
        _ when HaveSameText(first, second) => false,
        (JsonObject value, JsonObject one, JsonObject two) => value.Count == one.Count && one.All(property =>
            value.TryGetPropertyValue(property.Key, out var inner)
            && Matches(inner, property.Value, two[property.Key], (source as JsonObject)?[property.Key])),
        (JsonArray value, JsonArray one, JsonArray two) when one.Count == two.Count => value.Count == one.Count
            && Enumerable.Range(0, one.Count).All(index =>
                Matches(value[index], one[index], two[index], (source as JsonArray)?.ElementAtOrDefault(index))),
        _ => source is null || IsSkippedByReads(source),
    };

    /// <summary>Replaces a stored property with a token of the wrong type, which only a deserializer that skips it accepts.</summary>
    private bool IsSkippedByReads(JsonNode source)
    {
        if (source.Parent is not JsonObject parent) return source.Parent is { } array && IsSkippedByReads(array);
        string name = source.GetPropertyName();
        parent[name] = source is JsonArray ? new JsonObject() : new JsonArray();
        try
        {
            codec.Decode(ValueCodec.StrictUtf8.GetBytes(parent.Root.ToJsonString()));
            return true;
        }
        catch (JsonException)
        {
            return false;
        }
        finally
        {
            parent[name] = source;
        }
    }
}
