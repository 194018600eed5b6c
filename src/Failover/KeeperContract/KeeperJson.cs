using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.KeeperContract;

/// <summary>Converts keeper commands and events to and from lines of JSON.</summary>
public static class KeeperJson
{
    /// <summary>Serializes a message as one line of JSON, including the line feed.</summary>
    public static byte[] SerializeLine(KeeperCommand command) => SerializeLine(command, KeeperJsonContext.Default.KeeperCommand);

    /// <inheritdoc cref="SerializeLine(KeeperCommand)"/>
    public static byte[] SerializeLine(KeeperEvent keeperEvent) => SerializeLine(keeperEvent, KeeperJsonContext.Default.KeeperEvent);

    /// <summary>Parses one line of JSON. On failure, returns false and describes the problem in <paramref name="error"/>.</summary>
    public static bool TryRead(ReadOnlySpan<byte> line, [NotNullWhen(true)] out KeeperCommand? command, out string error) =>
        TryRead(line, KeeperJsonContext.Default.KeeperCommand, out command, out error);

    /// <inheritdoc cref="TryRead(ReadOnlySpan{byte}, out KeeperCommand?, out string)"/>
    public static bool TryRead(ReadOnlySpan<byte> line, [NotNullWhen(true)] out KeeperEvent? keeperEvent, out string error) =>
        TryRead(line, KeeperJsonContext.Default.KeeperEvent, out keeperEvent, out error);

    private static byte[] SerializeLine<T>(T value, JsonTypeInfo<T> type) =>
        [.. JsonSerializer.SerializeToUtf8Bytes(value, type), (byte)'\n'];

    private static bool TryRead<T>(ReadOnlySpan<byte> line, JsonTypeInfo<T> type, [NotNullWhen(true)] out T? value, out string error)
        where T : class
    {
        (value, error) = (null, "");
        try
        {
            value = JsonSerializer.Deserialize(line, type);
            if (value is null) error = "expected a message, not null";
            else if (!KeeperMessageValidator.IsValid(value, line))
                (value, error) = (null, "the message contains a null item, an unknown enum value or invalid text");
        }
        catch (Exception e) when (e is JsonException or NotSupportedException)
        {
            error = e.Message;
        }

        return value is not null;
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    AllowOutOfOrderMetadataProperties = true,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(KeeperCommand))]
[JsonSerializable(typeof(KeeperEvent))]
internal sealed partial class KeeperJsonContext : JsonSerializerContext;

/// <summary>Serializes a string that contains a JSON object as that object, instead of as a quoted string.</summary>
public sealed class JsonTextConverter : JsonConverter<string>
{
    /// <inheritdoc/>
    public override string Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        if (reader.TokenType != JsonTokenType.StartObject) throw new JsonException("expected a JSON object");
        using var document = JsonDocument.ParseValue(ref reader);
        return document.RootElement.GetRawText();
    }

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options)
    {
        // Reserialize instead of copying the text: a line feed inside it would end the protocol line.
        using var document = JsonDocument.Parse(value);
        document.RootElement.WriteTo(writer);
    }
}
