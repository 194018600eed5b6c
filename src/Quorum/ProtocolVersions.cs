namespace Membership.Quorum;

/// <summary>The versions of the cluster protocol. A cluster uses the highest version that all of its nodes support.</summary>
/// <remarks>
/// The public API calls the version <c>rules</c>. All members must make the same decisions from the same messages, also during a rolling
/// upgrade. A change to a replicated decision or to a message therefore applies only from <see cref="Newest"/>, which all changes of this
/// release share. <see cref="ProtocolFeatures"/> names each such gate. The next release deletes the gates and the old behavior.
/// </remarks>
public static class ProtocolVersions
{
    public const uint V7 = 7;

    public const uint V8 = 8;

    /// <summary>
    /// The lowest version that this release runs, which is that of release 0.3.0. Saved state of a lower version is converted, and
    /// a daemon that still runs a lower version is refused.
    /// </summary>
    public const uint Oldest = V7;

    /// <summary>The highest version that this release supports.</summary>
    public const uint Newest = V8;
}
