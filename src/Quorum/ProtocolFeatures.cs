namespace Membership.Quorum;

/// <summary>The versions of the cluster protocol. A cluster uses the highest version that all of its nodes support.</summary>
/// <remarks>The public API calls the version <c>rules</c>.</remarks>
public static class ProtocolVersions
{
    public const uint V4 = 4;

    public const uint V5 = 5;

    /// <summary>
    /// The lowest version that this release runs, which is that of the previous release. Saved state of a lower version is converted, and
    /// a daemon that still runs a lower version is refused.
    /// </summary>
    public const uint Oldest = V4;

    /// <summary>The highest version that this release supports.</summary>
    public const uint Newest = V5;
}

/// <summary>
/// The protocol version that introduced each feature after <see cref="ProtocolVersions.Oldest"/>. A feature is active when
/// <c>version &gt;= ProtocolFeatures.Name</c>.
/// </summary>
/// <remarks>
/// All members must make the same decisions from the same messages, also during a rolling upgrade. Any change to a replicated decision or
/// to a message therefore needs a new version and an entry here, and the old behavior must stay until that version is the oldest.
/// </remarks>
public static class ProtocolFeatures
{
    /// <summary>A node extends its lease with the promises of a quorum while the token is late.</summary>
    public const uint Promises = ProtocolVersions.V5;

    /// <summary>The end of a lease suspends instances, and fencing and promotion wait for the grace.</summary>
    public const uint Grace = ProtocolVersions.V5;

    /// <summary>Reports of copies carry conditions and records an offset, so that a restored copy is not promoted.</summary>
    public const uint CopyConditions = ProtocolVersions.V5;

    /// <summary>Copies of replicated data restart one at a time, and a resource can follow a readable secondary.</summary>
    public const uint RollingRestart = ProtocolVersions.V5;

    /// <summary>A primary reports the replay positions of its copies.</summary>
    public const uint ReplayPositions = ProtocolVersions.V5;

    /// <summary>One rule allows each stop, and instances exclude each other by their claims.</summary>
    public const uint StopRule = ProtocolVersions.V5;

    /// <summary>Nodes carry out the steps of a key rotation, and answer the offer of a key.</summary>
    public const uint KeyRotation = ProtocolVersions.V5;

    /// <summary>Keepers replace the references to secret files in the settings of a resource.</summary>
    public const uint SecretReferences = ProtocolVersions.V5;

    /// <summary>Lock sessions and group members describe their clients, and a lock client can choose a long lease.</summary>
    public const uint ClientDescriptions = ProtocolVersions.V5;
}
