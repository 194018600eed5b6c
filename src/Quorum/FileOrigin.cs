namespace Membership.Quorum;

/// <summary>Describes where the configuration file that a node has loaded came from.</summary>
/// <param name="IsManaged">False if the operator maintains the file.</param>
/// <param name="BundleDigest">The digest of the bundle that the file was installed from; empty if it is not an installed file.</param>
public sealed record FileOrigin(bool IsManaged, string BundleDigest)
{
    /// <summary>The origin of a file that the operator maintains.</summary>
    public static readonly FileOrigin Unmanaged = new(false, "");

    /// <summary>
    /// Returns true if the file may become the active configuration. Any other file could undo an apply (invariant I72).
    /// </summary>
    public bool IsCurrent(DesiredVersion? desired) => desired is null || !IsManaged || BundleDigest == desired.Digest;
}
