using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Local;

/// <summary>The record of one host's primary views, which proves that a frozen process has had no successor.</summary>
/// <param name="LastViews">For each node, the last primary view that it shared with this host.</param>
/// <param name="UnprovenAt">The latest <see cref="EntryLeaseExpiry.UnprovenAt"/> of the keeper's instances.</param>
/// <param name="WitnessGrant">The witness's grant with which this host's last primary view began, if any.</param>
internal sealed record ViewMemory(
    IReadOnlyList<KeyValuePair<NodeId, Attendance>> LastViews, Instant UnprovenAt, WitnessGrantId WitnessGrant = default)
{
    public static ViewMemory None { get; } = new([], Instant.Never);

    public void Write(StateWriter writer, HostClock clock)
    {
        writer.WriteUInt16((ushort)LastViews.Count);
        foreach (var (node, attendance) in LastViews)
        {
            writer.WriteNodeId(node);
            attendance.Write(writer);
        }

        clock.Write(writer, UnprovenAt);
        WitnessGrant.Write(writer);
    }

    public static ViewMemory Read(ref StateReader reader, HostClock clock)
    {
        var views = new KeyValuePair<NodeId, Attendance>[reader.ReadCount(sizeof(ushort) + (2 * sizeof(ulong)))];
        for (var i = 0; i < views.Length; i++) views[i] = new(reader.ReadNodeId(), Attendance.Read(ref reader));
        return new ViewMemory(views, clock.Read(ref reader), WitnessGrantId.Read(ref reader));
    }
}
