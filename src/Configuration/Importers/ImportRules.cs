using System.Globalization;
using Membership.Settings;

namespace Membership.Import;

/// <summary>The daemon's limits and validation rules, applied during import so that the generated configuration is valid.</summary>
internal static class ImportRules
{
    /// <summary>Converts text to a valid resource name by replacing each invalid character with a dash.</summary>
    /// <param name="text">The name in the imported files.</param>
    /// <param name="fallback">The name to use if the text is empty.</param>
    /// <param name="lengthMax">The length to truncate to, chosen to leave room for a suffix.</param>
    public static string ToResourceName(string text, string fallback, int lengthMax)
    {
        var name = string.Concat(
            text.Select(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_' ? letter : '-'));
        return name.Length == 0 ? fallback : name[..Math.Min(name.Length, lengthMax)];
    }

    /// <summary>Validates a virtual IP and formats it for the configuration file. Returns null if the address is unusable.</summary>
    /// <param name="text">The address, without a prefix length.</param>
    /// <param name="prefixLength">The network prefix length, or 0 if unspecified.</param>
    /// <param name="error">The error message. Meaningful only if the result is null.</param>
    public static string? FormatVirtualIp(string text, int prefixLength, out string error)
    {
        error = $"{text} is not an IP address; use an address such as 10.0.0.100";
        if (ImportedAddressParser.Parse(text) is not { } address)
            return null;
        var problem = prefixLength > address.GetAddressBytes().Length * 8
            ? $"not valid with prefix length {prefixLength}"
            : NodeAddress.CheckVirtualIp(address, prefixLength);
        error = $"{text} is {problem}; use an address that clients can reach and that no host already has";
        return problem is not null ? null
            : prefixLength == 0 ? address.ToString()
            : string.Create(CultureInfo.InvariantCulture, $"{address}/{prefixLength}");
    }

    /// <summary>Parses a prefix length (24) or a netmask (255.255.255.0). Returns null if the text is neither.</summary>
    public static int? ParsePrefixLength(string text)
    {
        if (int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var length) && length is >= 1 and <= 128)
            return length;
        if (ImportedAddressParser.Parse(text)?.GetAddressBytes() is not { Length: 4 } mask)
            return null;
        var bits = string.Concat(mask.Select(static part => Convert.ToString(part, 2).PadLeft(8, '0')));
        return bits.TrimEnd('0').Contains('0', StringComparison.Ordinal) || bits[0] == '0' ? null : bits.Count(static bit => bit == '1');
    }

    /// <summary>Formats a duration in whole seconds, or else in milliseconds.</summary>
    public static string FormatSeconds(double seconds) =>
        double.IsInteger(seconds) ? $"{(long)seconds}s" : $"{(long)Math.Round(seconds * 1000)}ms";

    /// <summary>Returns whether the text is a valid network interface name.</summary>
    public static bool IsValidInterfaceName(string name) =>
        name.Length is >= 1 and <= ConfigurationLimits.InterfaceNameLengthMax && name is not ("." or "..")
        && name.All(static letter => char.IsAscii(letter) && !char.IsControl(letter) && letter is not (' ' or '/' or ':'));

    /// <summary>Returns the value of <c>label</c> for the whole label of an address, or null. Reports a label that changes.</summary>
    public static string? CheckLabel(string? label, string address, ImportSourceLine at, List<ImportNote> notes)
    {
        if (label is null) return null;
        var isUsable = AddressLabel.IsValid(label) && !address.Contains(':', StringComparison.Ordinal);
        if (!isUsable || !label.Contains(':', StringComparison.Ordinal))
            notes.Add(ImportNote.At(at, ImportNoteSeverity.Difference, isUsable
                ? $"{address}: the label {label} becomes INTERFACE:{label}"
                : $"{address}: the label {label} is not imported, because it is not valid for this address"));
        return isUsable ? label : null;
    }

    /// <summary>Returns whether the text has the form of an absolute path to a program.</summary>
    public static bool IsAbsoluteProgramPath(string path) => path.Length > 1 && path[0] == '/' && path[^1] != '/';
}
