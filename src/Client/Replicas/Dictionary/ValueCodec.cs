using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Client;

/// <summary>Serializes the values of a <see cref="ReplicatedDictionary{TValue}"/>. It must be thread-safe.</summary>
public interface IValueCodec<TValue>
{
    /// <summary>Serializes a value. Equal values must have equal bytes.</summary>
    byte[] Encode(TValue value);

    /// <summary>Creates a value from its bytes.</summary>
    TValue Decode(ReadOnlySpan<byte> bytes);
}

/// <summary>Codecs that work under Native AOT.</summary>
public static class ValueCodec
{
    internal const string ReflectionWarning = "Serializes by reflection. Pass ValueCodec.Json with a generated JsonTypeInfo instead.";

    /// <summary>Throws on an unpaired surrogate, which would otherwise turn into another string.</summary>
    internal static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>Stores byte arrays as they are. Each read returns a copy.</summary>
    public static IValueCodec<byte[]> Bytes { get; } = new BytesCodec();

    /// <summary>Stores strings as UTF-8.</summary>
    public static IValueCodec<string> Text { get; } = new TextCodec();

    /// <summary>Stores values as JSON.</summary>
    public static IValueCodec<TValue> Json<TValue>(JsonTypeInfo<TValue> typeInfo) =>
        new JsonCodec<TValue>(typeInfo ?? throw new ArgumentNullException(nameof(typeInfo)));

    [RequiresUnreferencedCode(ReflectionWarning), RequiresDynamicCode(ReflectionWarning)]
    internal static IValueCodec<TValue> JsonByReflection<TValue>()
    {
        var options = new JsonSerializerOptions(JsonSerializerOptions.Default) { IncludeFields = true };   // A tuple has only fields.
        options.MakeReadOnly();
        return Json((JsonTypeInfo<TValue>)options.GetTypeInfo(typeof(TValue)));
    }

    internal static bool IsJson<TValue>(IValueCodec<TValue> codec) => codec is JsonCodec<TValue>;

    private sealed class BytesCodec : IValueCodec<byte[]>
    {
        public byte[] Encode(byte[] value) => value ?? throw new ArgumentNullException(nameof(value));

        public byte[] Decode(ReadOnlySpan<byte> bytes) => bytes.ToArray();
    }

    private sealed class TextCodec : IValueCodec<string>
    {
        public byte[] Encode(string value) => StrictUtf8.GetBytes(value);

        public string Decode(ReadOnlySpan<byte> bytes) => StrictUtf8.GetString(bytes);
    }

    private sealed class JsonCodec<TValue>(JsonTypeInfo<TValue> typeInfo) : IValueCodec<TValue>
    {
        public byte[] Encode(TValue value) => JsonSerializer.SerializeToUtf8Bytes(value, typeInfo);

        public TValue Decode(ReadOnlySpan<byte> bytes) => JsonSerializer.Deserialize(bytes, typeInfo)!;   // Null only if null was stored.
    }
}
