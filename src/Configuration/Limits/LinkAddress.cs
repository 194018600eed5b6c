using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;

namespace Membership.Settings;

/// <summary>The configured address of a node on one link: an IP address or a host name, and a port.</summary>
public sealed record LinkAddress
{
    private const int NameLengthMax = 253;
    private const int LabelLengthMax = 63;

    private LinkAddress(string host, IPAddress? address, int port) => (Host, Address, Port) = (host, address, port);

    /// <summary>The host name in lower case, or the IP address without brackets.</summary>
    public string Host { get; }

    /// <summary>The IP address, or null if <see cref="Host"/> is a name.</summary>
    public IPAddress? Address { get; }

    /// <summary>The UDP and TCP port.</summary>
    public int Port { get; init; }

    /// <summary>Converts an IP address and port.</summary>
    public static implicit operator LinkAddress(IPEndPoint endPoint) => new(endPoint.Address.ToString(), endPoint.Address, endPoint.Port);

    /// <summary>Parses text that is known to be valid.</summary>
    /// <exception cref="FormatException"><see cref="TryParse"/> rejects the text.</exception>
    public static LinkAddress Parse(string text) =>
        TryParse(text, out var link) ? link : throw new FormatException($"{text} is not a link address");

    /// <summary>Parses <c>10.0.0.1:5405</c>, <c>[fd00::1]:5405</c> or <c>n1.example.com:5405</c>. Performs no lookup.</summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out LinkAddress? link)
    {
        link = null;
        if (NodeAddress.TryParseEndPoint(text, out var endPoint)) link = endPoint;
        else if (text.Split(':') is [var host, var number] && IsHostName(host)
            && ushort.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var port))
            link = new LinkAddress(host.ToLowerInvariant(), null, port);
        return link is not null;
    }

    /// <summary>Returns the form that the configuration digest covers.</summary>
    public override string ToString() =>
        Address is null ? string.Create(CultureInfo.InvariantCulture, $"{Host}:{Port}") : new IPEndPoint(Address, Port).ToString();

    // A numeric last label is a mistyped IP address, and the C library would read 10.1 or 0x7f000001 as one.
    private static bool IsHostName(string text)
    {
        var name = text.EndsWith('.') ? text[..^1] : text;
        if (name.Length > NameLengthMax) return false;
        var labels = name.Split('.');
        return labels.All(IsLabel) && !labels[^1].All(char.IsAsciiDigit) && !IPAddress.TryParse(name, out _);
    }

    // Container runtimes allow underscores.
    private static bool IsLabel(string label) =>
        label.Length is > 0 and <= LabelLengthMax && label[0] != '-' && label[^1] != '-'
        && label.All(static each => char.IsAsciiLetterOrDigit(each) || each is '-' or '_');
}
