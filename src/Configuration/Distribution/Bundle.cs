using System.Security.Cryptography;

namespace Membership.Distribution;

/// <summary>A configuration file with its secrets. The content is opaque to the protocol and must never be logged.</summary>
public sealed class Bundle(byte[] content)
{
    /// <summary>The maximum size of the content.</summary>
    public const int BytesMax = 2 * 1024 * 1024;

    public ReadOnlyMemory<byte> Content => content;

    /// <summary>The SHA-256 of the content, in lower-case hexadecimal.</summary>
    public string Digest { get; } = Convert.ToHexStringLower(SHA256.HashData(content));
}
