using System.Globalization;

namespace Membership.Linux;

/// <summary>The number of a device or a file system. File systems without a block device, and btrfs, have the major number 0.</summary>
public readonly record struct DeviceNumber(uint Major, uint Minor)
{
    /// <summary>Parses MAJOR:MINOR as the kernel prints it.</summary>
    /// <param name="style">Decimal for mountinfo, hexadecimal for the memory map of a process.</param>
    public static DeviceNumber Parse(ReadOnlySpan<char> text, NumberStyles style = NumberStyles.None)
    {
        var colon = text.IndexOf(':');
        return new(
            uint.Parse(text[..colon], style, CultureInfo.InvariantCulture),
            uint.Parse(text[(colon + 1)..], style, CultureInfo.InvariantCulture));
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Major}:{Minor}");
}
