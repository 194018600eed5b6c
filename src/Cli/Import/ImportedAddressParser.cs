using System.Net;
using Membership.Settings;

namespace Membership.Cli.Import;

/// <summary>Parses IP addresses found in imported configuration files.</summary>
internal static class ImportedAddressParser
{
    /// <summary>Parses a complete IP address without brackets or a port. Returns null for any other text.</summary>
    public static IPAddress? Parse(string text) =>
        !text.Contains('[', StringComparison.Ordinal) && NodeAddress.TryParse(text, out var address) ? address : null;
}
