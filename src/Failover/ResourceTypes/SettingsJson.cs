using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.ResourceTypes;

/// <summary>Converts settings to and from the one line of JSON in which they are replicated and sent to the keeper.</summary>
/// <remarks>
/// A resource restarts when that line changes, so its bytes must stay the same across releases. The order of a record's parameters is the
/// order of its keys, and a value that is null, false or 0 is omitted. A property named <c>Configured...</c> is null unless the file sets
/// it; the property without that prefix applies the default.
/// </remarks>
public static class SettingsJson
{
    /// <param name="encoder">Null escapes only what JSON requires.</param>
    public static string Write<TSettings>(TSettings settings, JavaScriptEncoder? encoder = null)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(bytes, new() { Encoder = encoder ?? JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
            JsonSerializer.Serialize(writer, settings, GetTypeInfo<TSettings>());
        return Encoding.UTF8.GetString(bytes.WrittenSpan);
    }

    /// <summary>Returns null if the text does not have the form of these settings. The values are not validated.</summary>
    public static TSettings? TryRead<TSettings>(string text)
        where TSettings : class
    {
        try
        {
            return Read<TSettings>(text);
        }
        catch (JsonException)
        {
            return null;   // The keeper reports it when the resource is started.
        }
    }

    internal static TSettings Read<TSettings>(string text) =>
        JsonSerializer.Deserialize(text, GetTypeInfo<TSettings>()) ?? throw new JsonException("expected an object, not null");

    private static JsonTypeInfo<TSettings> GetTypeInfo<TSettings>() =>
        (JsonTypeInfo<TSettings>)SettingsJsonContext.Default.Options.GetTypeInfo(typeof(TSettings));
}

/// <summary>The build adds the settings of each type in <c>Registry.targets</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Metadata,
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
internal sealed partial class SettingsJsonContext : JsonSerializerContext;
