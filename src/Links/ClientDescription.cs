using System.Buffers.Binary;
using System.Text;

namespace Membership.Links;

/// <summary>
/// Tells operators and other programs which program is behind a lock session or a group member. Nothing is decided by it.
/// </summary>
/// <param name="Host">The name of the client's host.</param>
/// <param name="ProcessId">The client's process id on that host, or 0 if it is unknown.</param>
/// <param name="Program">The name of the client's program.</param>
/// <param name="Label">Any text of the client's choice.</param>
public sealed record ClientDescription(string Host, uint ProcessId, string Program, string Label)
{
    public const int HostBytesMax = 128;
    public const int ProgramBytesMax = 64;
    public const int LabelBytesMax = 128;

    /// <summary>Serializes the description. Each text must be within its limit.</summary>
    public byte[] ToBytes()
    {
        Span<byte> process = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(process, ProcessId);
        return [.. process, .. Encode(Host), .. Encode(Program), .. Encode(Label)];

        static byte[] Encode(string text) => [checked((byte)Encoding.UTF8.GetByteCount(text)), .. Encoding.UTF8.GetBytes(text)];
    }

    /// <summary>Parses the result of <see cref="ToBytes"/>. Returns null if it is malformed.</summary>
    public static ClientDescription? Parse(ReadOnlySpan<byte> bytes)
    {
        if (!BinaryPrimitives.TryReadUInt32LittleEndian(bytes, out var process)) return null;
        bytes = bytes[sizeof(uint)..];
        return ReadText(ref bytes, HostBytesMax) is { } host && ReadText(ref bytes, ProgramBytesMax) is { } program
            && ReadText(ref bytes, LabelBytesMax) is { } label && bytes.IsEmpty
                ? new ClientDescription(host, process, program, label)
                : null;
    }

    private static string? ReadText(ref ReadOnlySpan<byte> bytes, int bytesMax)
    {
        if (bytes.IsEmpty || bytes[0] > bytesMax || bytes[0] >= bytes.Length) return null;
        var text = bytes.Slice(1, bytes[0]);
        bytes = bytes[(1 + text.Length)..];
        return System.Text.Unicode.Utf8.IsValid(text) ? Encoding.UTF8.GetString(text) : null;
    }
}
