using System.Text.RegularExpressions;
using Membership.Settings.Drbd;

namespace Membership.Import;

/// <summary>The code that the imports from heartbeat and from Pacemaker share for <c>type: drbd</c>.</summary>
internal static partial class ImportedDrbd
{
    /// <summary>Returns whether the text names exactly one DRBD resource.</summary>
    public static bool IsResourceName(string text) => text != "all" && NamePattern().IsMatch(text);

    /// <summary>Returns what the operator must do before the resource runs, as a clause that follows its name.</summary>
    public static string DescribeNextSteps(string name, string resource) =>
        $"becomes type: drbd. On both nodes, give {resource} the settings disk {{ fencing resource-and-stonith; }} and "
        + $"handlers {{ fence-peer \"/usr/lib/membership/{DrbdResourceFile.HandlerName}\"; }}. "
        + $"Then run mbr resource promote {name} NODE once, for the node of the primary: docs/recipes/drbd.md";

    [GeneratedRegex(@"^[A-Za-z0-9][A-Za-z0-9._-]*\z")]
    private static partial Regex NamePattern();
}
