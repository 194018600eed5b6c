using System.Net;
using Membership.Settings;

namespace Membership.Import;

/// <summary>Parses IP addresses found in imported configuration files.</summary>
internal static class ImportedAddressParser
{
    /// <summary>Parses a complete IP address without brackets or a port. Returns null for any other text.</summary>
    public static IPAddress? Parse(string text) =>
        !text.Contains('[', StringComparison.Ordinal) && NodeAddress.TryParse(text, out var address) ? address : null;

    /// <summary>Like <see cref="Parse"/>, but also returns null for an address with a zone, such as fe80::1%2.</summary>
    public static IPAddress? ParseUnscoped(string text) => text.Contains('%', StringComparison.Ordinal) ? null : Parse(text);

    /// <summary>Lists the addresses of an inclusive range. Lists none if its ends differ before their last two bytes.</summary>
    public static IEnumerable<IPAddress> ExpandRange(IPAddress first, IPAddress last)
    {
        var (bytes, end) = (first.GetAddressBytes(), last.GetAddressBytes());
        if (!bytes.AsSpan(..^2).SequenceEqual(end.AsSpan(..^2))) yield break;
        for (var number = (bytes[^2] << 8) | bytes[^1]; number <= ((end[^2] << 8) | end[^1]); number++)
        {
            (bytes[^2], bytes[^1]) = ((byte)(number >> 8), (byte)(number & 0xff));
            yield return new IPAddress(bytes);
        }
    }
}
