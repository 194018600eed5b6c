using System.Security.Cryptography;
using Google.Protobuf;
using Membership.V1;

namespace Membership.Cli.Ring;

/// <summary>The base class for printing ring and group events, one per line, as documented JSON or as human-readable text.</summary>
/// <remarks>
/// The format and order of the JSON fields are fixed, because scripts and tests compare lines byte for byte. New fields go at the end of a
/// line.
/// </remarks>
/// <param name="lines">The buffer that receives the lines.</param>
/// <param name="json">Whether to write JSON instead of text.</param>
internal abstract class EventLineWriter(OutputLineBuffer lines, bool json)
{
    /// <summary>The number of bytes of a payload's SHA-256 digest that are printed.</summary>
    public const int DigestPrefixBytes = 8;

    /// <summary>The buffer that receives the lines.</summary>
    protected OutputLineBuffer Lines { get; } = lines;

    /// <summary>Whether the output is JSON instead of text.</summary>
    protected bool IsJson { get; } = json;

    /// <summary>Whether message lines include the payload.</summary>
    public bool IncludesPayload { get; init; }

    /// <summary>Writes the final line of a stream that the daemon disconnected because the reader was too slow.</summary>
    /// <param name="cut">The disconnect notice, which contains the position to resume from.</param>
    /// <param name="incarnation">
    /// The incarnation id of the daemon that the position belongs to. Empty if the daemon did not report it.
    /// </param>
    public void WriteDisconnect(Cut cut, string incarnation = "")
    {
        if (!IsJson)
        {
            Lines.AddTextLine($"-- disconnected (reader too slow); resume after {cut.Resume}");
            return;
        }
        Lines.AddJsonLine(new SlowReaderDisconnectJson(cut.Resume, incarnation.Length > 0 ? incarnation : null));
    }

    /// <summary>
    /// Gets the leading bytes of a payload's digest. Uses the digest reported by the daemon if there is one, otherwise hashes the received
    /// payload.
    /// </summary>
    protected static void GetDigestPrefix(ReadOnlySpan<byte> reportedDigest, ByteString payload, Span<byte> digest)
    {
        if (reportedDigest.Length >= DigestPrefixBytes)
        {
            reportedDigest[..DigestPrefixBytes].CopyTo(digest);
            return;
        }
        Span<byte> sha = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(payload.Span, sha);
        sha[..DigestPrefixBytes].CopyTo(digest);
    }

    /// <summary>Formats the payload as the end of a text line. Returns an empty string unless payloads were requested.</summary>
    protected string FormatPayload(ByteString payload) => IncludesPayload ? $"  {payload.ToStringUtf8()}" : "";

    /// <summary>Returns the payload for a JSON line, or null unless payloads were requested.</summary>
    protected ReadOnlyMemory<byte>? SelectPayload(ByteString payload) => IncludesPayload ? payload.Memory : default(ReadOnlyMemory<byte>?);

    /// <summary>Returns the name of a node, or <c>#id</c> if the name is unknown.</summary>
    protected static string NodeName(uint node, IReadOnlyDictionary<uint, string> names) =>
        names.TryGetValue(node, out var name) && name.Length > 0 ? name : $"#{node}";
}
