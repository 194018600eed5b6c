using System.Globalization;

namespace Membership.Text;

/// <summary>Formats a count with a singular or plural noun.</summary>
public static class Plural
{
    /// <summary>Returns text such as <c>1 node</c>, <c>2 nodes</c> or <c>2 addresses</c>.</summary>
    public static string Format(long count, string noun) =>
        string.Create(CultureInfo.InvariantCulture, $"{count} {noun}{(count == 1 ? "" : noun.EndsWith('s') ? "es" : "s")}");
}
