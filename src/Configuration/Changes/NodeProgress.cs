using Membership.V1;

namespace Membership.Changes;

/// <summary>The progress of one node towards a version of the managed configuration.</summary>
/// <param name="Name">The node name.</param>
/// <param name="State">The code in JSON: installed, absent, failed or pending.</param>
/// <param name="Message">The state as a phrase.</param>
public sealed record NodeProgress(string Name, string State, string Message)
{
    private const string Pending = "pending";

    /// <summary>True if the node is a member and has reported no result yet.</summary>
    public bool IsPending => State == Pending;

    /// <summary>Interprets the node's report.</summary>
    public static NodeProgress From(NodeInstallation node, ulong version) => node switch
    {
        { Present: false } => new(node.Name, "absent", "absent; catches up when it joins"),
        _ when node.InstalledVersion >= version => new(node.Name, "installed", $"installed version {node.InstalledVersion}"),
        { Error.Length: > 0 } => new(node.Name, "failed", $"cannot install version {version}: {node.Error.TrimEnd('.')}"),
        _ => new(node.Name, Pending, $"has not installed version {version} yet"),
    };

    public override string ToString() => $"{Name}: {Message}";
}
