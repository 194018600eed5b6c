using System.Text;

namespace Membership.KeeperContract;

/// <summary>The limits of a node's transient attributes, which OCF agents set and which last until the host reboots.</summary>
public static class TransientAttributeLimits
{
    /// <summary>The maximum number of attributes of one node. A further one is refused.</summary>
    public const int CountMax = 64;

    /// <summary>The maximum size of a name, and of a value, in bytes of UTF-8.</summary>
    public const int BytesMax = 256;

    /// <summary>Returns whether a name consists of letters, digits and <c># - _ . : @ / +</c>.</summary>
    public static bool IsValidName(string name) =>
        name.Length is > 0 and <= BytesMax && name.All(static each => char.IsAsciiLetterOrDigit(each) || "#-_.:@/+".Contains(each));

    /// <summary>
    /// Returns whether a value is free of control characters, quotes, <c>$</c>, backquotes and backslashes. Agents on other nodes pass
    /// values to <c>eval</c>.
    /// </summary>
    public static bool IsValidValue(string? value) =>
        value is not null && Encoding.UTF8.GetByteCount(value) <= BytesMax
        && !value.Any(static each => char.IsControl(each) || each is '"' or '\'' or '$' or '`' or '\\');

    /// <summary>Returns whether a node's complete set of attributes is within the limits.</summary>
    public static bool IsValid(IReadOnlyDictionary<string, string> attributes) =>
        attributes.Count <= CountMax && attributes.All(static each => IsValidName(each.Key) && IsValidValue(each.Value));
}
