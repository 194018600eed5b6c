using System.Globalization;

namespace Membership.Links;

/// <summary>Identifies an incarnation (one run of a node's daemon) by 128 random bits generated at startup.</summary>
/// <remarks>
/// The host generates the id: the daemon uses the operating system's random number generator, and the simulator uses its seed.
/// </remarks>
public readonly record struct IncarnationId(ulong High, ulong Low)
{
    /// <summary>
    /// The low 64 bits, used in plaintext headers and ring ids. They suffice to distinguish the incarnations of one node.
    /// </summary>
    public ulong ShortId => Low;

    /// <summary>Formats the id as 32 hexadecimal digits.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{High:x16}{Low:x16}");
}
