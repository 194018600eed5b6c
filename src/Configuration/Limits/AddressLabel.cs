namespace Membership.Settings;

/// <summary>The label of an IPv4 address, such as <c>eth0:1</c>, under which <c>ifconfig</c> lists it.</summary>
public static class AddressLabel
{
    public static bool IsValid(string label) =>
        label.Length is >= 1 and <= ConfigurationLimits.InterfaceNameLengthMax && label[0] != ':' && label[^1] != ':'
        && label.All(static letter => letter is > ' ' and <= '~' and not '/');

    /// <summary>Returns the label on an interface. One without a colon follows the interface's name, cut to the kernel's limit.</summary>
    public static string Expand(string label, string interfaceName)
    {
        var full = label.Contains(':', StringComparison.Ordinal) ? label : $"{interfaceName}:{label}";
        return full[..Math.Min(full.Length, ConfigurationLimits.InterfaceNameLengthMax)];
    }
}
