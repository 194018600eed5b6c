using Membership.Quorum;

namespace Membership.Failover;

/// <summary>One daemon's membership in one primary view. The default value stands for none.</summary>
/// <param name="Era">The era at which the view began.</param>
internal readonly record struct Attendance(ulong Incarnation, ulong Era)
{
    public void Write(StateWriter writer)
    {
        writer.WriteUInt64(Incarnation);
        writer.WriteUInt64(Era);
    }

    public static Attendance Read(ref StateReader reader) => new(reader.ReadUInt64(), reader.ReadUInt64());
}
