using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <summary>
/// A lease that outlasts the lease of the node that gave it: a daemon's restart lease, or a lease that a client has chosen.
/// </summary>
/// <param name="Id">
/// For a chosen lease, the client's first session. A restart lease covers all sessions of a daemon, and has the session number 0.
/// </param>
/// <param name="Milliseconds">The duration.</param>
internal sealed record LongLease(SessionId Id, uint Milliseconds)
{
    /// <summary>An upper bound on the size of one lease in a list.</summary>
    public const int BytesMax = 40 + ClientProfile.ProcessesBytesMax;

    public bool IsChosen => Id.Number > 0;

    /// <summary>True while some daemon may renew the lease. The members time only a lease that is not renewable.</summary>
    public bool IsRenewable { get; init; }

    /// <summary>The position at which a chosen lease began or <see cref="IsRenewable"/> last changed.</summary>
    public LogPosition Since { get; init; }

    /// <inheritdoc cref="ClientProfile.Processes"/>
    public byte[] Processes { get; init; } = [];

    public static SessionId GetRestartLeaseId(DaemonRunId daemon) => new(daemon.Node, daemon.Incarnation, 0);
}

/// <summary>The long leases as of a log position. Members exchange this list in each view and store it on disk.</summary>
/// <param name="HasTable">True if the list's owner has the lock table of that position. Never true on disk.</param>
internal sealed record LongLeaseList(LogPosition Position, IReadOnlyList<LongLease> Leases, bool HasTable = false)
{
    public static readonly LongLeaseList Empty = new(default, []);

    /// <summary>Serializes the list. The chosen leases are appended only if there are any.</summary>
    public byte[] ToBytes()
    {
        var writer = new StateWriter();
        writer.WritePosition(Position);
        var leases = Leases.ToLookup(static lease => lease.IsChosen);
        writer.WriteUInt16((ushort)leases[false].Count());
        foreach (var lease in leases[false])
        {
            writer.WriteNodeId(lease.Id.Node);
            writer.WriteUInt64(lease.Id.Incarnation);
            writer.WriteUInt32(lease.Milliseconds);
        }

        if (!leases.Contains(true)) return writer.ToArray();
        writer.WriteBoolean(HasTable);
        writer.WriteUInt16((ushort)leases[true].Count());
        foreach (var lease in leases[true])
        {
            LockOperation.WriteSession(writer, lease.Id);
            writer.WriteUInt32(lease.Milliseconds);
            writer.WriteBoolean(lease.IsRenewable);
            writer.WritePosition(lease.Since);
            writer.WriteBlob(lease.Processes);
        }

        return writer.ToArray();
    }

    /// <summary>Parses a list that extends to the end of the input. Malformed input fails the reader.</summary>
    public static LongLeaseList Read(ref StateReader reader)
    {
        const int RestartLeaseBytes = sizeof(ushort) + sizeof(ulong) + sizeof(uint);
        var position = reader.ReadPosition();
        List<LongLease> leases = [];
        for (var left = reader.ReadCount(RestartLeaseBytes); left > 0; left--)
            leases.Add(new LongLease(new SessionId(reader.ReadNodeId(), reader.ReadUInt64(), 0), reader.ReadUInt32()));
        if (reader.HasFailed || reader.IsComplete) return new LongLeaseList(position, leases);
        var hasTable = reader.ReadBoolean();
        for (var left = reader.ReadCount(RestartLeaseBytes); left > 0; left--)
        {
            leases.Add(new LongLease(LockOperation.ReadSession(ref reader), reader.ReadUInt32())
            {
                IsRenewable = reader.ReadBoolean(),
                Since = reader.ReadPosition(),
                Processes = reader.ReadBlob().ToArray(),
            });
        }

        return new LongLeaseList(position, leases, hasTable);
    }
}
