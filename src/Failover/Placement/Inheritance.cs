using Membership.Failover.Local;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>The in-memory facts that a daemon passes on to its successor (docs/internals/daemon-restarts.md).</summary>
public sealed record Inheritance
{
    /// <summary>Nothing is known.</summary>
    public static Inheritance None { get; } = new();

    /// <summary>The daemon has been quorate and has not begun to leave, so the next one need not wait for all nodes.</summary>
    public bool HasBeenQuorate { get; init; }

    /// <summary>In its last primary view, the daemon knew that no absent node had a newer in-sync record.</summary>
    public bool AreRecordsCurrent { get; init; }

    /// <summary>The absent nodes that are confirmed down or have departed cleanly.</summary>
    public IReadOnlyList<Absence> Confirmed { get; init; } = [];

    internal ViewMemory Views { get; init; } = ViewMemory.None;

    internal FencingMemory Fencing { get; init; } = FencingMemory.None;

    /// <summary>Returns the part that holds although the daemon has been away for so long that it knows nothing of the others.</summary>
    public Inheritance AfterLongPause() => this with { Views = ViewMemory.None, Fencing = FencingMemory.None };

    /// <summary>Writes the form that <see cref="Read"/> reads.</summary>
    public void Write(StateWriter writer, HostClock clock)
    {
        writer.WriteBoolean(HasBeenQuorate);
        writer.WriteBoolean(AreRecordsCurrent);
        writer.WriteUInt16((ushort)Confirmed.Count);
        foreach (var absence in Confirmed)
        {
            writer.WriteNodeId(absence.Node);
            writer.WriteUInt64(absence.Id);
            writer.WriteBoolean(absence.IsDeparture);
        }

        Views.Write(writer, clock);
        Fencing.Write(writer, clock);
    }

    /// <summary>Reads the output of <see cref="Write"/>.</summary>
    public static Inheritance Read(ref StateReader reader, HostClock clock)
    {
        var (hasBeenQuorate, areRecordsCurrent) = (reader.ReadBoolean(), reader.ReadBoolean());
        var confirmed = new Absence[reader.ReadCount(sizeof(ushort) + sizeof(ulong) + 1)];
        for (var i = 0; i < confirmed.Length; i++)
            confirmed[i] = new Absence(reader.ReadNodeId(), reader.ReadUInt64()) { IsDeparture = reader.ReadBoolean() };
        return new Inheritance
        {
            HasBeenQuorate = hasBeenQuorate,
            AreRecordsCurrent = areRecordsCurrent,
            Confirmed = confirmed,
            Views = ViewMemory.Read(ref reader, clock),
            Fencing = FencingMemory.Read(ref reader, clock),
        };
    }
}

/// <summary>Stores one daemon's instants on the host's monotonic clock, which its successor shares.</summary>
/// <param name="OriginNs">The time on that clock at which the daemon's own clock was 0.</param>
public readonly record struct HostClock(long OriginNs)
{
    /// <summary>Returns the host's time of an instant.</summary>
    public long ToHostTime(Instant instant) => instant == Instant.Never ? long.MaxValue : OriginNs + instant.Nanoseconds;

    /// <summary>Returns the instant of a host's time, which is negative if it precedes the daemon.</summary>
    public Instant ToInstant(long hostTime) => hostTime == long.MaxValue ? Instant.Never : new Instant(hostTime - OriginNs);

    internal void Write(StateWriter writer, Instant instant) => writer.WriteUInt64((ulong)ToHostTime(instant));

    internal Instant Read(ref StateReader reader) => ToInstant((long)reader.ReadUInt64());
}
