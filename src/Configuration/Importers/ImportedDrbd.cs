using System.Text.RegularExpressions;
using Membership.Settings.Drbd;

namespace Membership.Import;

/// <summary>The code that the imports from heartbeat and from Pacemaker share for <c>type: drbd</c>.</summary>
internal static partial class ImportedDrbd
{
    /// <summary>What the operator must do before a resource runs. It names none, so that the notes of all are printed as one.</summary>
    public const string NextSteps =
        "becomes type: drbd. On both nodes, give its DRBD resource the settings disk { fencing resource-and-stonith; } and "
        + $"handlers {{ fence-peer \"/usr/lib/membership/{DrbdResourceFile.HandlerName}\"; }}. "
        + "Then run mbr resource promote NAME NODE once, for the node of the primary: docs/recipes/drbd.md";

    /// <summary>Returns whether the text names exactly one DRBD resource.</summary>
    public static bool IsResourceName(string text) => text != "all" && NamePattern().IsMatch(text);

    [GeneratedRegex(@"^[A-Za-z0-9][A-Za-z0-9._-]*\z")]
    private static partial Regex NamePattern();
}
