using System.Globalization;

namespace Membership.Daemon.Text;

/// <summary>Formats a count with a singular or plural noun. Also compiled into mbr.</summary>
internal static class Counted
{
    /// <summary>Returns text such as <c>1 node</c>, <c>2 nodes</c> or <c>2 addresses</c>.</summary>
    public static string Of(long count, string what) =>
        string.Create(CultureInfo.InvariantCulture, $"{count} {what}{(count == 1 ? "" : what.EndsWith('s') ? "es" : "s")}");
}
