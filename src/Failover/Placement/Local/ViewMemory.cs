using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Local;

/// <summary>What the daemons of one host know about their primary views. It shows that a frozen process has had no successor.</summary>
/// <param name="LastViews">For each node, the last primary view that it shared with this host.</param>
/// <param name="UnprovenAt">The latest <see cref="EntryLeaseExpiry.UnprovenAt"/> of the keeper's instances.</param>
internal sealed record ViewMemory(IReadOnlyList<KeyValuePair<NodeId, Attendance>> LastViews, Instant UnprovenAt)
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
    }

    public static ViewMemory Read(ref StateReader reader, HostClock clock)
    {
        var views = new KeyValuePair<NodeId, Attendance>[reader.ReadCount(sizeof(ushort) + (2 * sizeof(ulong)))];
        for (var i = 0; i < views.Length; i++) views[i] = new(reader.ReadNodeId(), Attendance.Read(ref reader));
        return new ViewMemory(views, clock.Read(ref reader));
    }
}
