using System.Globalization;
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

    /// <summary>Parses an address and a port number. An empty port is 0. Returns null if either is malformed.</summary>
    public static IPEndPoint? ParseEndPoint(string host, string port) =>
        ParseUnscoped(host) is { } address
        && ushort.TryParse(port.Length == 0 ? "0" : port, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? new IPEndPoint(address, number)
            : null;

    /// <summary>Returns the lowest and the highest address of a network such as 10.0.0.8/29, or nulls if the text is not one.</summary>
    public static (IPAddress? First, IPAddress? Last) FindNetworkEnds(string text)
    {
        if (ParseUnscoped(text.Split('/')[0]) is null || !IPNetwork.TryParse(text, out var network)) return (null, null);
        var bytes = network.BaseAddress.GetAddressBytes();
        for (var bit = network.PrefixLength; bit < bytes.Length * 8; bit++) bytes[bit / 8] |= (byte)(0x80 >> (bit % 8));
        return (network.BaseAddress, new IPAddress(bytes));
    }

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
