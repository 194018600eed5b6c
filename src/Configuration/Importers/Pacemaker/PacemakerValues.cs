using System.Globalization;

namespace Membership.Import.Pacemaker;

/// <summary>Parses Pacemaker's booleans, scores and roles, and adds scores as Pacemaker does.</summary>
internal static class PacemakerValues
{
    /// <summary>The score INFINITY.</summary>
    public const int Infinity = 1_000_000;

    public static bool IsTrue(string? text) => text?.ToLowerInvariant() is "true" or "on" or "yes" or "y" or "1";

    public static bool IsFalse(string? text) => text?.ToLowerInvariant() is "false" or "off" or "no" or "n" or "0";

    /// <summary>Returns whether a role or an action exists only for promotable clones.</summary>
    public static bool IsAboutRoles(string text) =>
        text.ToLowerInvariant() is "master" or "promoted" or "slave" or "unpromoted" or "promote" or "demote";

    public static bool IsPromoted(string role) => role.ToLowerInvariant() is "master" or "promoted";

    /// <summary>Returns a score between -INFINITY and INFINITY, or null if the text is not a score.</summary>
    public static int? ParseScore(string? text) => text?.ToLowerInvariant() switch
    {
        "inf" or "+inf" or "infinity" or "+infinity" or "mandatory" => Infinity,
        "-inf" or "-infinity" => -Infinity,
        "advisory" => 0,
        _ => long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var score)
            ? (int)Math.Clamp(score, -Infinity, Infinity)
            : null,
    };

    /// <summary>Adds two scores. -INFINITY outweighs INFINITY, which outweighs every finite score.</summary>
    public static int AddScores(int left, int right) =>
        left == -Infinity || right == -Infinity ? -Infinity
        : left == Infinity || right == Infinity ? Infinity
        : Math.Clamp(left + right, -Infinity, Infinity);

    /// <summary>Returns the current spelling of a meta attribute or property, which Pacemaker 0.6 wrote with underscores.</summary>
    public static string NormalizeName(string name) => name.Replace('_', '-');
}
