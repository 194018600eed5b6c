using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <summary>The restart leases as of a log position. Members exchange this list in each view and store it on disk.</summary>
internal sealed record RestartLeaseList(LogPosition Position, IReadOnlyList<(DaemonRunId Daemon, uint Milliseconds)> Leases)
{
    public static readonly RestartLeaseList Empty = new(default, []);

    public bool Contains(DaemonRunId daemon) => Leases.Any(lease => lease.Daemon == daemon);

    public byte[] ToBytes()
    {
        var writer = new StateWriter();
        writer.WritePosition(Position);
        writer.WriteUInt16((ushort)Leases.Count);
        foreach (var (daemon, milliseconds) in Leases)
        {
            writer.WriteNodeId(daemon.Node);
            writer.WriteUInt64(daemon.Incarnation);
            writer.WriteUInt32(milliseconds);
        }

        return writer.ToArray();
    }

    /// <summary>Parses a list. Malformed input fails the reader.</summary>
    public static RestartLeaseList Read(ref StateReader reader)
    {
        var position = reader.ReadPosition();
        var leases = new (DaemonRunId, uint)[reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(uint))];
        for (var index = 0; index < leases.Length; index++)
            leases[index] = (new DaemonRunId(reader.ReadNodeId(), reader.ReadUInt64()), reader.ReadUInt32());
        return new RestartLeaseList(position, leases);
    }
}
