using System.Buffers.Binary;
using Membership.Checkpoints;
using Membership.Configuration;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Daemon.State;

/// <summary>Records that ring sequence numbers up to <paramref name="UpTo"/> may have been used.</summary>
internal sealed record RingSequenceReservation(ulong UpTo);

/// <summary>
/// A node's exclusively locked state directory. It holds the ring sequence reservation, the quorum record and the replicated tables.
/// </summary>
/// <remarks>
/// See docs/reference/state-directory.md for the format and for recovery. Each reservation is written to both copies in turn before it is
/// confirmed. Losing one file therefore never loses a confirmed number, however far the number jumped.
/// </remarks>
internal sealed class StateDirectory : INodeStateStore, IDisposable
{
    /// <summary>The number of ring sequence numbers to skip when one reservation file is lost.</summary>
    /// <remarks>It covers two of the largest blocks that any release has reserved.</remarks>
    public const ulong SequencesSkippedOnLostCopy = 2048;

    private const string FailureConsequenceText = "The node cannot continue, because ring sequence numbers must be saved before they "
        + "are used. "
        + "Fix: free disk space or repair the file system (df, dmesg), and check that the daemon's user owns the directory. "
        + "Then restart the daemon.";

    /// <summary>The format of the reservation file. Its content is the sequence number, 64-bit little-endian.</summary>
    public static readonly StateFileFormat<RingSequenceReservation> ReservationFileFormat = new(
        "MBRRING1", reservation => BitConverter.GetBytes(reservation.UpTo),
        bytes => bytes.Length == 8 ? new RingSequenceReservation(BinaryPrimitives.ReadUInt64LittleEndian(bytes)) : null);

    /// <summary>The format of the quorum file.</summary>
    public static readonly StateFileFormat<QuorumRecord> QuorumFileFormat =
        new("MBRQUOR1", record => record.Encode(), QuorumRecord.Decode) { BytesMax = 4 * 1024 * 1024 };

    /// <summary>The format of the tables file, large enough for 500 resources with long commands.</summary>
    public static readonly StateFileFormat<PersistedTableState> TablesFileFormat =
        new("MBRTABL1", record => record.Encode(), PersistedTableState.Decode) { BytesMax = 16 * 1024 * 1024 };

    private readonly DurableDirectory _directory;
    private readonly MirroredFile<RingSequenceReservation> _reservations;
    private readonly MirroredFile<QuorumRecord> _quorumRecordFiles;
    private readonly MirroredFile<PersistedTableState> _tables;
    private readonly PersistenceThread _thread;
    private readonly Action _onWriteFailed;
    private readonly LatestRecordWriter<QuorumRecord> _quorumRecordWriter;
    private readonly LatestRecordWriter<PersistedTableState> _tableWriter;
    private readonly CheckpointFile _checkpointFile;
    private CheckpointWriter? _checkpointWriter;
    private ulong _reservedUpTo;
    private ulong? _highestUsedSequence;
    private bool _isDisposed;

    private StateDirectory(DurableDirectory directory, bool acceptNewIdentity, TimeProvider time, Action onWriteFailed)
    {
        _onWriteFailed = onWriteFailed;
        _directory = directory;
        _reservations = new MirroredFile<RingSequenceReservation>(directory, "ring", ReservationFileFormat);
        _quorumRecordFiles = new MirroredFile<QuorumRecord>(directory, "quorum", QuorumFileFormat);
        _tables = new MirroredFile<PersistedTableState>(directory, "tables", TablesFileFormat);
        if ((File.GetUnixFileMode(directory.Path) & UnixFileMode.OtherWrite) != 0)
        {
            throw new StateDirectoryException(
                ExitCode.BadStateDirectory,
                $"{directory.Path}: the state directory is world-writable, so any user could roll back the ring sequence numbers. "
                    + $"The daemon does not start. Fix: chmod 700 {directory.Path}");
        }

        var restored = ReadRestoredTables();
        RingSequence = Math.Max(
            LoadRingSequence(acceptNewIdentity, time), restored is null ? 0 : FirstRingSequence.AfterRestore(restored, time.GetUtcNow()));
        // Repairs both files or fails the start; more is reserved only when a ring forms, so a crash loop uses up no numbers.
        PersistReservation(RingSequence);
        QuorumRecord = LoadQuorumRecord(acceptNewIdentity);
        Tables = LoadTables(acceptNewIdentity);
        if (restored is not null) Tables = TakeOver(restored, Tables);
        _checkpointFile = new CheckpointFile(directory.Path);
        (Checkpoints, AreCheckpointsDamaged) = LoadCheckpoints();
        _thread = new PersistenceThread(_onWriteFailed);
        (_quorumRecordWriter, _tableWriter) =
            (new LatestRecordWriter<QuorumRecord>(_thread, _quorumRecordFiles),
                new LatestRecordWriter<PersistedTableState>(_thread, _tables));
    }

    /// <summary>The highest ring sequence number that an earlier run may have used, for <c>NodeStartOptions.RingSequence</c>.</summary>
    public ulong RingSequence { get; }

    /// <summary>The quorum record of the previous run, for <c>NodeStartOptions.QuorumRecord</c>; null on the first start.</summary>
    public QuorumRecord? QuorumRecord { get; }

    /// <summary>The replicated tables of the previous run, for <c>NodeStartOptions.Tables</c>; null on the first start.</summary>
    public PersistedTableState? Tables { get; }

    /// <summary>The checkpoints of the previous run; null if there are none, or if they are damaged.</summary>
    public StoredCheckpoints? Checkpoints { get; }

    public bool AreCheckpointsDamaged { get; }

    /// <summary>A warning for the operator about loading the state, such as an unreadable copy; null if there is none.</summary>
    public string? LoadWarning { get; private set; }

    /// <summary>Creates (mode 0700) or opens the directory, locks it and loads the newest state.</summary>
    /// <param name="onWriteFailed">Called for each failed write, usually on the persistence thread. Must not throw or block.</param>
    /// <exception cref="StateDirectoryException">
    /// The directory is locked by another daemon or unreadable (exit code 65), or not writable (74). The message gives the path, the cause
    /// and the fix.
    /// </exception>
    public static StateDirectory Open(string path, bool acceptNewIdentity, TimeProvider? time = null, Action? onWriteFailed = null)
    {
        path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        var directory = DurableDirectory.Open(path, "ring.new", FailureConsequenceText, out var owner)
            ?? throw new StateDirectoryException(
                ExitCode.BadStateDirectory,
                $"{path}: the state directory is in use by another membershipd (process {owner}). This daemon does not start. "
                    + "Fix: stop the other daemon, or give each daemon its own --state-dir.");
        try
        {
            return new StateDirectory(directory, acceptNewIdentity, time ?? TimeProvider.System, onWriteFailed ?? (static () => { }));
        }
        catch (StateDirectoryException)
        {
            directory.Dispose();
            throw;
        }
    }

    public void Request(ulong upTo, IPersistenceResultSink sink) => _thread.Enqueue(() => ReserveAndNotify(upTo, sink), sink);

    public void Persist(QuorumRecord record, IPersistenceResultSink sink) => _quorumRecordWriter.Write(record, sink.QuorumPersisted, sink);

    public void Persist(PersistedTableState record, IPersistenceResultSink sink) => _tableWriter.Write(record, sink.TablesPersisted, sink);

    public void Persist(StoredCheckpoints stored, IPersistenceResultSink sink) =>
        (_checkpointWriter ??= new CheckpointWriter(_checkpointFile, sink)).Write(stored);

    /// <summary>
    /// Returns the unused part of the reservation after the ring has stopped; the next run continues after <paramref name="used"/>. This
    /// keeps restarts from pushing the sequence ahead of the clock, which seeds it if the directory is lost.
    /// </summary>
    public void ReleaseUnusedSequences(ulong used) => _highestUsedSequence = used;

    /// <summary>Completes pending writes, stops the persistence thread and releases the lock.</summary>
    public void Dispose()
    {
        if (_isDisposed) return;
        _isDisposed = true;
        _thread.Dispose();
        _checkpointWriter?.Dispose();
        if (_highestUsedSequence < _reservedUpTo) WriteHighestUsedSequence(_highestUsedSequence.Value);
        _directory.Dispose();
    }

    private RestoredTables? ReadRestoredTables()
    {
        try
        {
            return new RestoredTablesFile(_directory.Path).Read();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new StateDirectoryException(
                ExitCode.BadStateDirectory,
                $"{failure.Message.TrimEnd('.')}. The daemon does not start, because it could start a resource that an operator stopped. "
                    + $"Fix: delete {_directory.Path}, and repeat mbr cluster restore.");
        }
    }

    /// <summary>Stores the tables of a backup, unless an earlier run has done so.</summary>
    private PersistedTableState TakeOver(RestoredTables restored, PersistedTableState? own)
    {
        if (own is null) _tables.Write(restored.Tables);
        try
        {
            new RestoredTablesFile(_directory.Path).Delete();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            AddWarning($"{failure.Message}. Delete that file by hand.");
        }

        return own ?? restored.Tables;
    }

    private ulong LoadRingSequence(bool acceptNewIdentity, TimeProvider time)
    {
        var newest = Load(
            _reservations, acceptNewIdentity, "the ring sequence numbers that this node has used are unknown", "it could reuse one",
            "both reservation files were unreadable; starting as a new node as requested (--accept-new-identity). "
            + "The old files are kept as *.unreadable.");
        if (newest is null) return FirstRingSequence.FromClock(time.GetUtcNow());
        if (_reservations.LostCopyName is { } lost)
        {
            AddWarning($"{_directory.Path}/{lost} was missing or unreadable. "
                + $"The other copy is used, and {SequencesSkippedOnLostCopy} ring sequence numbers are "
                + "skipped for safety. Both files have been rewritten. If this happens again, check the disk.");
        }

        return _reservations.AreBothValid ? newest.UpTo : newest.UpTo + SequencesSkippedOnLostCopy;
    }

    private QuorumRecord? LoadQuorumRecord(bool acceptNewIdentity)
    {
        var newest = Load(
            _quorumRecordFiles, acceptNewIdentity, "the voting configuration that this node agreed to is unknown",
            "it could help form a second quorate partition (split brain)",
            "both quorum files were unreadable; starting without them as requested (--accept-new-identity). "
            + "They are kept as *.unreadable.");
        WarnIfCopyLost(_quorumRecordFiles);
        EnsureSupported(newest?.Voting.ProtocolVersion ?? 0);
        return newest;
    }

    private PersistedTableState? LoadTables(bool acceptNewIdentity)
    {
        var newest = Load(
            _tables, acceptNewIdentity, "earlier operator commands for resources are unknown",
            "it could start a resource that an operator stopped",
            "both resource state files were unreadable; starting without them as requested (--accept-new-identity). "
            + "They are kept as *.unreadable.");
        WarnIfCopyLost(_tables);
        EnsureSupported(newest?.ProtocolVersion ?? 0);
        return newest;
    }

    private (StoredCheckpoints? Stored, bool IsDamaged) LoadCheckpoints()
    {
        StoredCheckpoints? stored = null;
        try
        {
            var restored = new RestoredCheckpointsFile(_directory.Path);
            if ((stored = _checkpointFile.Read()) is null && restored.Read() is { } fromBackup)
            {
                _checkpointFile.Write(fromBackup);
                stored = fromBackup;
            }

            restored.Delete();
            return (stored, false);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException && stored is not null)
        {
            AddWarning($"{failure.Message}. Delete that file by hand.");
            return (stored, false);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            AddWarning($"{failure.Message}. The node starts without checkpoints, and takes them from the other nodes. Check the disk.");
            return (null, true);
        }
    }

    private void EnsureSupported(uint protocolVersion)
    {
        if (protocolVersion <= ProtocolVersions.Newest) return;
        throw new StateDirectoryException(
            ExitCode.BadStateDirectory,
            $"{_directory.Path}: the cluster uses protocol version {protocolVersion}, "
            + $"but this release supports only versions up to {ProtocolVersions.Newest}. "
            + "The daemon does not start, because it could not take part in the cluster. Fix: reinstall the newer release.");
    }

    private void WarnIfCopyLost<T>(MirroredFile<T> files)
        where T : class
    {
        if (files.LostCopyName is null) return;
        AddWarning($"{_directory.Path}: one of {files.Name}.0 and {files.Name}.1 was missing or unreadable. The other copy is used. "
            + $"If this happens again, check the disk.");
    }

    /// <summary>
    /// Loads the newer of the two copies. Returns null on the first start, or if neither is readable and the operator passed
    /// --accept-new-identity.
    /// </summary>
    private T? Load<T>(MirroredFile<T> files, bool acceptNewIdentity, string unknown, string danger, string acceptedWarning)
        where T : class
    {
        if (files.Read() is { } newest) return newest;
        if (files.UnreadableFileNames.Count == 0) return null;
        if (!acceptNewIdentity)
        {
            throw new StateDirectoryException(
                ExitCode.BadStateDirectory, $"{_directory.Path}: neither {files.Name}.0 nor {files.Name}.1 is readable, so {unknown}. "
                    + $"The daemon does not start, because {danger}. Fix: make the files readable again. "
                    + $"If their content is lost, start once with "
                    + "--accept-new-identity (the files are then kept as *.unreadable).");
        }

        files.Quarantine();
        AddWarning($"{_directory.Path}: {acceptedWarning}");
        return null;
    }

    private void AddWarning(string warning) => LoadWarning = LoadWarning is null ? warning : $"{LoadWarning} {warning}";

    private void WriteHighestUsedSequence(ulong used)
    {
        try
        {
            _reservations.Write(new RingSequenceReservation(used));
        }
        catch (StateDirectoryException)
        {
            _onWriteFailed();   // the larger reservation stays valid, and the next run continues after it
        }
    }

    private void ReserveAndNotify(ulong upTo, IPersistenceResultSink sink)
    {
        PersistReservation(upTo);
        sink.Reserved(upTo);
    }

    /// <summary>Persists a reservation. It never lowers the current one.</summary>
    private void PersistReservation(ulong upTo)
    {
        _reservedUpTo = Math.Max(upTo, _reservedUpTo);
        _reservations.Write(new RingSequenceReservation(_reservedUpTo));
    }
}
