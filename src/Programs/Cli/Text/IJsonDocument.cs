using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Text;

/// <summary>A record that <c>mbr</c> prints as one line of JSON. Its properties are the keys, in snake_case and in order.</summary>
/// <remarks>
/// Scripts depend on the keys, so a key may be added but never changed. A derived record adds keys to those of its base, and places them
/// before or after those with <c>JsonPropertyOrder</c>. <c>AllowedValues</c> lists the fixed values of a key for the compatibility tests.
/// </remarks>
internal interface IJsonDocument
{
    /// <summary>
    /// The generated serializer of this record. Each module has its own context, so that a command initializes only the one that it uses.
    /// </summary>
    JsonTypeInfo TypeInfo { get; }
}
