using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>The record from which a branch began because an operator stated that no absent node has written a newer one.</summary>
/// <remarks>
/// The statement is checked when such a node returns. Until then it could be false, so the primary uses a new branch, which keeps every
/// other copy from being rewound (invariant I115).
/// </remarks>
/// <param name="Branch">The earlier branch.</param>
/// <param name="Version">The version of its newest record that was known.</param>
/// <param name="Copy">The copy with whose data the new branch began.</param>
public sealed record BranchOrigin(ulong Branch, LogPosition Version, CopyId Copy)
{
    /// <summary>Returns true if a node with this record has had no part in writes that were acknowledged without the copy.</summary>
    internal bool Agrees(InSyncRecord record) =>
        record.Branch == Branch && (!record.Version.IsAfter(Version) || record.InSync.Contains(Copy));

    internal void Write(StateWriter writer)
    {
        writer.WriteUInt64(Branch);
        writer.WritePosition(Version);
        writer.WriteNodeId(Copy.Node);
        writer.WriteUInt64(Copy.Identity);
    }

    internal static BranchOrigin Read(ref StateReader reader) =>
        new(reader.ReadUInt64(), reader.ReadPosition(), new CopyId(reader.ReadNodeId(), reader.ReadUInt64()));
}
