using System.Text;

namespace Membership.Text;

/// <summary>
/// Decodes text files saved on any operating system. Honours a byte order mark, converts CR and CRLF to LF, and replaces NUL characters,
/// which cannot be passed to a program.
/// </summary>
public static class TextFileDecoder
{
    /// <summary>Decodes and normalizes the bytes of a text file. Assumes UTF-8 if there is no byte order mark.</summary>
    public static string Decode(byte[] bytes)
    {
        using var reader = new StreamReader(new MemoryStream(bytes), Encoding.UTF8, detectEncodingFromByteOrderMarks: true);
        return reader.ReadToEnd().Replace('\0', '\ufffd').Replace("\r\n", "\n", StringComparison.Ordinal).Replace('\r', '\n');
    }
}
