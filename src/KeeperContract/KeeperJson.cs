using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.KeeperContract;

/// <summary>Lines of the socket from and to their records.</summary>
public static class KeeperJson
{
    /// <summary>One line, with its line feed.</summary>
    public static byte[] Line(KeeperCommand command) => Line(command, KeeperJsonContext.Default.KeeperCommand);

    /// <inheritdoc cref="Line(KeeperCommand)"/>
    public static byte[] Line(KeeperEvent told) => Line(told, KeeperJsonContext.Default.KeeperEvent);

    /// <summary>Reads one line; <paramref name="error"/> says what is wrong with it.</summary>
    public static bool TryRead(ReadOnlySpan<byte> line, [NotNullWhen(true)] out KeeperCommand? command, out string error) =>
        TryRead(line, KeeperJsonContext.Default.KeeperCommand, out command, out error);

    /// <inheritdoc cref="TryRead(ReadOnlySpan{byte}, out KeeperCommand?, out string)"/>
    public static bool TryRead(ReadOnlySpan<byte> line, [NotNullWhen(true)] out KeeperEvent? told, out string error) =>
        TryRead(line, KeeperJsonContext.Default.KeeperEvent, out told, out error);

    private static byte[] Line<T>(T value, JsonTypeInfo<T> type) => [.. JsonSerializer.SerializeToUtf8Bytes(value, type), (byte)'\n'];

    private static bool TryRead<T>(ReadOnlySpan<byte> line, JsonTypeInfo<T> type, [NotNullWhen(true)] out T? value, out string error)
        where T : class
    {
        (value, error) = (null, "");
        try
        {
            value = JsonSerializer.Deserialize(line, type);
            if (value is null) error = "null is no message";
            else if (!KeeperMessageCheck.IsValid(value, line)) (value, error) = (null, "a message has a null item, an unknown enum value or invalid text");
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

/// <summary>A string that holds the text of a JSON object stands as that object in the line.</summary>
public sealed class JsonTextConverter : JsonConverter<string>
{
    /// <inheritdoc/>
    public override string Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        if (reader.TokenType != JsonTokenType.StartObject) throw new JsonException("an object is expected");
        using var document = JsonDocument.ParseValue(ref reader);
        return document.RootElement.GetRawText();
    }

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options)
    {
        // Written anew rather than copied: a line feed between its members would end the line.
        using var document = JsonDocument.Parse(value);
        document.RootElement.WriteTo(writer);
    }
}
