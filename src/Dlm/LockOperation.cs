using System.Text;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <summary>
/// A replicated operation on the lock table. Apart from view changes, only these operations modify the table. A node sends them on behalf
/// of its own sessions.
/// </summary>
/// <param name="Session">The session's number within its daemon.</param>
public abstract record LockOperation(uint Session)
{
    /// <summary>The maximum length of a lock name, in UTF-8 bytes.</summary>
    public const int NameBytesMax = 255;

    /// <summary>The maximum size in bytes of the value that a holder can store in a lock for later holders.</summary>
    public const int ValueBytesMax = 256;

    /// <summary>The maximum number of locks in one request.</summary>
    public const int BatchLocksMax = 1000;

    /// <summary>Requests a lock.</summary>
    /// <param name="Session">The session's number within its daemon.</param>
    /// <param name="Request">The number that identifies this lock from now on. A session never reuses a number.</param>
    /// <param name="Name">The lock name, 1 to 255 bytes.</param>
    /// <param name="Mode">The requested mode.</param>
    /// <param name="Waits">False for a try-lock, which is refused if another session uses or waits for the lock.</param>
    /// <param name="IsCached">
    /// True if the client may cache the lock while not using it. When others want it, the client responds with <see cref="Release"/> or
    /// <see cref="Use"/>.
    /// </param>
    /// <param name="Slots">The number of exclusive holders allowed at once, at least 1. All of them must request multiple slots.</param>
    /// <param name="FirstRequestOfWorkUnit">
    /// An earlier request of the session whose holder also needs this lock; 0 if none. Deadlock detection treats such requests as one work
    /// unit.
    /// </param>
    public sealed record Acquire(
        uint Session,
        ulong Request,
        string Name,
        LockMode Mode,
        bool Waits,
        bool IsCached = false,
        ushort Slots = 1,
        ulong FirstRequestOfWorkUnit = 0) : LockOperation(Session);

    /// <summary>Requests several locks at one log position. Two such requests can never deadlock with each other.</summary>
    public sealed record AcquireBatch(uint Session, IReadOnlyList<Acquire> Locks) : LockOperation(Session);

    /// <summary>
    /// Requests a different mode for a held lock. The session keeps the old mode while it waits. Requesting the held mode cancels a pending
    /// conversion.
    /// </summary>
    public sealed record Convert(uint Session, ulong Request, LockMode Mode, bool Waits) : LockOperation(Session);

    /// <summary>Marks a cached lock as in use until it is released.</summary>
    public sealed record Use(uint Session, ulong Request) : LockOperation(Session);

    /// <summary>Stores a lock value for later holders. The session must hold the lock in ProtectedWrite or Exclusive mode.</summary>
    public sealed record Write(uint Session, ulong Request, byte[] Value) : LockOperation(Session);

    /// <summary>Releases a lock or cancels a waiting request.</summary>
    /// <param name="Session">The session's number within its daemon.</param>
    /// <param name="Request">The lock's request number.</param>
    /// <param name="IsReplay">
    /// True if this repeats an earlier release that this table missed. Another session may have acquired the lock since, so the release
    /// does not prove that it is free.
    /// </param>
    public sealed record Release(uint Session, ulong Request, bool IsReplay = false) : LockOperation(Session);

    /// <summary>Ends a session and releases all its locks.</summary>
    /// <param name="Session">The session's number within its daemon.</param>
    /// <param name="IsLost">True if the client did not close the session itself, so its lock values are in doubt.</param>
    public sealed record Close(uint Session, bool IsLost = false) : LockOperation(Session);

    /// <summary>Revokes a session of any node on an operator's request. That node stops renewing the session's lease.</summary>
    /// <param name="Session">The session's number within its daemon.</param>
    /// <param name="Node">The session's node.</param>
    /// <param name="Incarnation">
    /// The daemon's incarnation, so that a late revoke cannot hit a restarted daemon's session with the same number. 0 matches any
    /// incarnation.
    /// </param>
    public sealed record Revoke(uint Session, NodeId Node, ulong Incarnation = 0) : LockOperation(Session);

    /// <summary>
    /// Moves all locks and waiting requests of a client from its session on another member to this session. Must be this session's first
    /// operation.
    /// </summary>
    public sealed record Resume(uint Session, SessionId Former) : LockOperation(Session);

    /// <summary>
    /// A no-op that advances a sweep. Every operation advances it, so this one ensures progress when there is no other traffic.
    /// </summary>
    public sealed record Sweep() : LockOperation(0);

    /// <summary>Reserves the held locks of the sender's sessions under a restart lease, and cancels their waiting requests.</summary>
    public sealed record AnnounceRestart(uint Milliseconds, IReadOnlyList<uint> Sessions) : LockOperation(0);

    /// <summary>Reports that the sender's disk has the long leases as of a log position.</summary>
    public sealed record RestartLeasesStored(LogPosition Position) : LockOperation(0);

    /// <summary>Moves the locks that are reserved for an earlier session of the client to this session. They stay reserved.</summary>
    public sealed record Reclaim(uint Session, SessionId Former) : LockOperation(Session);

    /// <summary>Reports that a session's client no longer relies on a long lease.</summary>
    public sealed record EndReservation(uint Session) : LockOperation(Session);

    /// <summary>Reports that a daemon's restart lease has expired, or that the daemon gives it to no client.</summary>
    public sealed record EndRestartLease(DaemonRunId Daemon) : LockOperation(0);

    /// <summary>Names a session's client, and reserves its present and future locks under a lease of its choice.</summary>
    /// <param name="Session">The session's number within its daemon.</param>
    /// <param name="Profile">The client.</param>
    /// <param name="Milliseconds">The duration of the chosen lease, or 0 for none.</param>
    /// <param name="LeasesMax">The number of long leases in the cluster at which the session gets none.</param>
    public sealed record Describe(uint Session, ClientProfile Profile, uint Milliseconds, ushort LeasesMax) : LockOperation(Session);

    /// <summary>Ends a chosen lease, or one session's part of a restart lease.</summary>
    /// <param name="Lease">The session for which the locks are reserved.</param>
    /// <param name="Since">
    /// For an expiry, the position from which the sender has timed the lease. The default value if the client has exited or given it up.
    /// </param>
    public sealed record EndLease(SessionId Lease, LogPosition Since = default) : LockOperation(0);

    /// <summary>Enters the locks of a chosen lease into a table that has lost them, on the word of its client.</summary>
    /// <param name="Session">The client's new session.</param>
    /// <param name="Lease">The chosen lease.</param>
    /// <param name="View">The start of the view in which the client was asked. In any other view its answer may be outdated.</param>
    /// <param name="Profile">The client.</param>
    /// <param name="Locks">All locks that the client holds.</param>
    public sealed record Restore(uint Session, SessionId Lease, LogPosition View, ClientProfile Profile, IReadOnlyList<LockClaim> Locks)
        : LockOperation(Session)
    {
        /// <summary>The duration of the lease. It is not transmitted, because every member has it in its list.</summary>
        internal uint Milliseconds { get; init; }
    }

    /// <summary>Serializes the operation for the ring.</summary>
    public byte[] ToBytes()
    {
        var writer = new StateWriter();
        WriteTo(writer, this);
        return writer.ToArray();
    }

    /// <summary>Parses an operation. Returns null if it is malformed, which every member decides in the same way.</summary>
    internal static LockOperation? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var (kind, session) = (reader.ReadByte(), reader.ReadUInt32());
        LockOperation? operation = kind switch
        {
            1 => ReadAcquire(session, ref reader),
            2 => new Convert(session, reader.ReadUInt64(), (LockMode)reader.ReadByte(), reader.ReadBoolean()),
            3 => new Release(session, reader.ReadUInt64(), reader.ReadBoolean()),
            4 => new Close(session),
            5 => new Use(session, reader.ReadUInt64()),
            6 => ReadBatch(session, ref reader),
            7 => new Write(session, reader.ReadUInt64(), reader.ReadBlob().ToArray()),
            8 => new Revoke(session, reader.ReadNodeId()),
            9 => new Resume(session, ReadSession(ref reader)),
            10 => new Close(session, IsLost: true),
            11 => new Sweep(),
            12 => new Revoke(session, reader.ReadNodeId(), reader.ReadUInt64()),
            14 => ReadAnnouncement(ref reader),
            15 => new RestartLeasesStored(reader.ReadPosition()),
            16 => new Reclaim(session, ReadSession(ref reader)),
            17 => new EndReservation(session),
            18 => new EndRestartLease(new DaemonRunId(reader.ReadNodeId(), reader.ReadUInt64())),
            19 => new Describe(session, ClientProfile.Read(ref reader), reader.ReadUInt32(), reader.ReadUInt16()),
            20 => new EndLease(ReadSession(ref reader), reader.ReadPosition()),
            21 => new Restore(
                session, ReadSession(ref reader), reader.ReadPosition(), ClientProfile.Read(ref reader), LockClaim.ReadAll(ref reader)),
            _ => null,
        };
        return reader.IsComplete && operation is not (Convert { Mode: > LockMode.Exclusive } or Write { Value.Length: > ValueBytesMax })
            ? operation
            : null;
    }

    /// <summary>Returns true if the string is a valid lock name.</summary>
    public static bool IsValidName(string name) => name.Length > 0 && Encoding.UTF8.GetByteCount(name) <= NameBytesMax;

    private static void WriteTo(StateWriter writer, LockOperation operation)
    {
        void WriteHeader(byte kind)
        {
            writer.WriteByte(kind);
            writer.WriteUInt32(operation.Session);
        }

        switch (operation)
        {
            case Acquire acquire:
                WriteHeader(1);
                WriteAcquire(writer, acquire);
                break;
            case Convert convert:
                WriteHeader(2);
                writer.WriteUInt64(convert.Request);
                writer.WriteByte((byte)convert.Mode);
                writer.WriteBoolean(convert.Waits);
                break;
            case Release release:
                WriteHeader(3);
                writer.WriteUInt64(release.Request);
                writer.WriteBoolean(release.IsReplay);
                break;
            case Close close: WriteHeader((byte)(close.IsLost ? 10 : 4)); break;
            case Use use:
                WriteHeader(5);
                writer.WriteUInt64(use.Request);
                break;
            case AcquireBatch batch:
                WriteHeader(6);
                writer.WriteUInt16((ushort)batch.Locks.Count);
                foreach (var acquire in batch.Locks) WriteAcquire(writer, acquire);
                break;
            case Write write:
                WriteHeader(7);
                writer.WriteUInt64(write.Request);
                writer.WriteBlob(write.Value);
                break;
            case Revoke revoke:
                WriteHeader((byte)(revoke.Incarnation > 0 ? 12 : 8));
                writer.WriteNodeId(revoke.Node);
                if (revoke.Incarnation > 0) writer.WriteUInt64(revoke.Incarnation);
                break;
            case Resume resume:
                WriteHeader(9);
                WriteSession(writer, resume.Former);
                break;
            case Sweep: WriteHeader(11); break;
            case AnnounceRestart restart:
                WriteHeader(14);
                writer.WriteUInt32(restart.Milliseconds);
                writer.WriteUInt16((ushort)restart.Sessions.Count);
                foreach (var session in restart.Sessions) writer.WriteUInt32(session);
                break;
            case RestartLeasesStored stored:
                WriteHeader(15);
                writer.WritePosition(stored.Position);
                break;
            case Reclaim reclaim:
                WriteHeader(16);
                WriteSession(writer, reclaim.Former);
                break;
            case EndReservation: WriteHeader(17); break;
            case EndRestartLease end:
                WriteHeader(18);
                writer.WriteNodeId(end.Daemon.Node);
                writer.WriteUInt64(end.Daemon.Incarnation);
                break;
            case Describe describe:
                WriteHeader(19);
                describe.Profile.Write(writer);
                writer.WriteUInt32(describe.Milliseconds);
                writer.WriteUInt16(describe.LeasesMax);
                break;
            case EndLease end:
                WriteHeader(20);
                WriteSession(writer, end.Lease);
                writer.WritePosition(end.Since);
                break;
            case Restore restore:
                WriteHeader(21);
                WriteSession(writer, restore.Lease);
                writer.WritePosition(restore.View);
                restore.Profile.Write(writer);
                LockClaim.WriteAll(writer, restore.Locks);
                break;
            default: throw new System.Diagnostics.UnreachableException($"unknown operation {operation}");
        }
    }

    internal static void WriteSession(StateWriter writer, SessionId session)
    {
        writer.WriteNodeId(session.Node);
        writer.WriteUInt64(session.Incarnation);
        writer.WriteUInt32(session.Number);
    }

    internal static SessionId ReadSession(ref StateReader reader) => new(reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadUInt32());

    private static void WriteAcquire(StateWriter writer, Acquire acquire)
    {
        writer.WriteUInt64(acquire.Request);
        writer.WriteString(acquire.Name);
        writer.WriteByte((byte)acquire.Mode);
        writer.WriteBoolean(acquire.Waits);
        writer.WriteBoolean(acquire.IsCached);
        writer.WriteUInt16(acquire.Slots);
        writer.WriteUInt64(acquire.FirstRequestOfWorkUnit);
    }

    private static Acquire? ReadAcquire(uint session, ref StateReader reader)
    {
        var acquire = new Acquire(
            session, reader.ReadUInt64(), reader.ReadString(), (LockMode)reader.ReadByte(), reader.ReadBoolean(), reader.ReadBoolean(),
            reader.ReadUInt16(), reader.ReadUInt64());
        return IsValidName(acquire.Name) && acquire is { Mode: <= LockMode.Exclusive, Slots: > 0 } ? acquire : null;
    }

    private static AnnounceRestart ReadAnnouncement(ref StateReader reader)
    {
        var (milliseconds, sessions) = (reader.ReadUInt32(), new uint[reader.ReadCount(sizeof(uint))]);
        for (var index = 0; index < sessions.Length; index++) sessions[index] = reader.ReadUInt32();
        return new AnnounceRestart(milliseconds, sessions);
    }

    private static AcquireBatch? ReadBatch(uint session, ref StateReader reader)
    {
        var locks = new List<Acquire>();
        for (var left = reader.ReadUInt16(); left > 0 && !reader.HasFailed; left--)
        {
            if (ReadAcquire(session, ref reader) is not { } acquire) return null;
            locks.Add(acquire);
        }

        return new AcquireBatch(session, locks);
    }
}
