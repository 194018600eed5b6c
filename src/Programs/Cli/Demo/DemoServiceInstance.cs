using System.Globalization;

namespace Membership.Cli.Demo;

/// <summary>Identifies one running instance of the demo service. Every response contains this identity.</summary>
/// <param name="Node">The node on which the instance runs.</param>
/// <param name="InstanceId">The unique id that the keeper assigned to this start of the resource.</param>
internal sealed record DemoServiceInstance(int Node, string InstanceId)
{
    /// <summary>
    /// The environment variable with which a keeper marks the processes it starts. Its value is <c>HOLD@DIRECTORY</c>: the instance id and
    /// the keeper's directory.
    /// </summary>
    public const string KeeperMarkerVariable = "MEMBERSHIP_HOLD";

    /// <summary>The identity in the text format that <see cref="TryParse"/> reads.</summary>
    public string Text => string.Create(CultureInfo.InvariantCulture, $"n{Node} {InstanceId}");

    /// <summary>
    /// Derives the identity from the value of <see cref="KeeperMarkerVariable"/>. The node is 0 if no demo keeper started the process.
    /// </summary>
    public static DemoServiceInstance FromKeeperMarker(string? variable)
    {
        var parts = (variable ?? "").Split('@', 2);
        return parts.Length == 2 && DemoFolder.ParseNodeFromKeeperDirectory(parts[1]) is { } node
            ? new DemoServiceInstance(node, parts[0])
            : new DemoServiceInstance(0, "-");
    }

    /// <summary>Parses a response body. Returns null if it is malformed.</summary>
    public static DemoServiceInstance? TryParse(string text) =>
        text.Split(' ') is [['n', .. var node], var instanceId]
            && int.TryParse(node, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? new DemoServiceInstance(number, instanceId)
            : null;
}
