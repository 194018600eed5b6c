using System.Text;

namespace Membership.Grpc.Server.Calls;

/// <summary>
/// Encodes the <c>grpc-message</c> header: UTF-8 with '%' and every byte outside printable ASCII written as %XX. No other bytes are
/// escaped, because some clients would not decode them.
/// </summary>
internal static class PercentEncoding
{
    public static string Encode(string text)
    {
        var encoded = new StringBuilder(text.Length);
        foreach (byte value in Encoding.UTF8.GetBytes(text))
        {
            if (value is >= (byte)' ' and <= (byte)'~' and not (byte)'%') encoded.Append((char)value);
            else encoded.Append('%').Append(Convert.ToHexString([value]));
        }
        return encoded.ToString();
    }
}
