using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using Membership.Settings;

namespace Membership.Changes.Editing;

/// <summary>Parses addresses entered by a user.</summary>
public static class AddressLiteral
{
    /// <summary>
    /// Parses an IP address with an optional port. Rejects misleading IPv4 forms: the system parser reads <c>10.1</c> as 10.0.0.1 and
    /// <c>010.0.0.1</c> as 8.0.0.1.
    /// </summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out IPEndPoint? address) =>
        IPEndPoint.TryParse(text, out address)
        && (address.AddressFamily == AddressFamily.InterNetworkV6 || text.Split(':')[0] == address.Address.ToString());

    /// <summary>Parses an IP address or a host name. An omitted port becomes 0. Returns null if the text is neither.</summary>
    public static LinkAddress? ParseLink(string text)
    {
        if (TryParse(text, out var address)) return address;
        return LinkAddress.TryParse(text.Contains(':', StringComparison.Ordinal) ? text : $"{text}:0", out var link) ? link : null;
    }
}
