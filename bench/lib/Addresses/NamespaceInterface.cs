using System.Globalization;
using Membership.Namespaces;

namespace Membership.Bench.Addresses;

/// <summary>A network interface in a network namespace.</summary>
internal sealed class NamespaceInterface
{
    public NamespaceInterface(string networkNamespace, string name)
    {
        var lines = ExternalCommand
            .Run("ip", "netns", "exec", networkNamespace, "cat", $"/sys/class/net/{name}/ifindex", $"/sys/class/net/{name}/address")
            .Split('\n');
        Index = int.Parse(lines[0], CultureInfo.InvariantCulture);
        MacAddress = Convert.FromHexString(lines[1].Replace(":", "", StringComparison.Ordinal));
    }

    /// <summary>The kernel's interface index.</summary>
    public int Index { get; }

    /// <summary>The interface's MAC address.</summary>
    public byte[] MacAddress { get; }

    /// <summary>Reads the MAC address in the first six bytes as a number. The result is never 0 for a real interface.</summary>
    public static ulong ReadMacAddress(ReadOnlySpan<byte> bytes)
    {
        ulong number = 0;
        foreach (var part in bytes[..6]) number = (number << 8) | part;
        return number;
    }
}
