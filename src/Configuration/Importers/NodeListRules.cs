using System.Text.RegularExpressions;

namespace Membership.Import;

/// <summary>The limits and defaults of a generated node list. <c>mbr config init</c> applies them too.</summary>
public static partial class NodeListRules
{
    /// <summary>The port used for a link address that does not specify one.</summary>
    public const int DefaultPort = 5405;

    /// <summary>The maximum number of links per node. The daemon rejects a configuration with more.</summary>
    public const int LinksMax = 8;

    /// <summary>The maximum number of nodes in a cluster.</summary>
    public const int NodesMax = 64;

    /// <summary>Returns whether the text is a valid cluster or node name.</summary>
    public static bool IsValidName(string text) => NamePattern().IsMatch(text);

    [GeneratedRegex("^[A-Za-z0-9][A-Za-z0-9._-]{0,62}\\z")]
    private static partial Regex NamePattern();
}
