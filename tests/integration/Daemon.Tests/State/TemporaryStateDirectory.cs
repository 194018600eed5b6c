using Membership.Daemon.State;
using Membership.Quorum;
using Membership.Replication;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.State;

/// <summary>
/// A state directory inside a new temporary directory. It is placed in /dev/shm if possible, because tests write thousands of damaged files
/// and each write would wait for the disk.
/// </summary>
internal sealed class TemporaryStateDirectory : IDisposable
{
    private const string SharedMemoryDirectory = "/dev/shm";

    private readonly DirectoryInfo _root =
        Directory.CreateDirectory(
            System.IO.Path.Combine(
                Directory.Exists(SharedMemoryDirectory) ? SharedMemoryDirectory : System.IO.Path.GetTempPath(),
                $"membership-state-{Guid.NewGuid():N}"));

    public string Path => System.IO.Path.Combine(_root.FullName, "state");

    public string GetFilePath(string name) => System.IO.Path.Combine(Path, name);

    public StateDirectory Open(bool acceptNewIdentity = false, int year = 1970) =>
        StateDirectory.Open(Path, acceptNewIdentity, new FakeTimeProvider(new DateTimeOffset(year, 1, 1, 0, 0, 0, TimeSpan.Zero)));

    /// <summary>Opens the state directory, reserves ring sequence numbers up to the given one, and closes it.</summary>
    public void ReserveRingSequences(ulong upTo)
    {
        using var state = Open();
        var sink = new RecordingReservationSink();
        state.Request(upTo, sink);
        state.Dispose();
        Assert.Null(sink.Failure);
        Assert.Equal(upTo, sink.Reserved);
    }

    /// <summary>Returns the ring sequence number from which a daemon would continue if it started now.</summary>
    public ulong GetRingSequenceAfterRestart()
    {
        using var state = Open();
        return state.RingSequence;
    }

    public void Dispose() => _root.Delete(recursive: true);
}

/// <summary>Records the results that the persistence thread reports. Read them after disposing the state directory.</summary>
internal sealed class RecordingReservationSink : IPersistenceResultSink
{
    private readonly TaskCompletionSource<string> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ulong? Reserved { get; private set; }

    public string? Failure => _failed.Task.IsCompleted ? _failed.Task.Result : null;

    /// <summary>Completes with the error message when a write fails.</summary>
    public Task<string> Failed => _failed.Task;

    void IPersistenceResultSink.Reserved(ulong upTo) => Reserved = upTo;

    public QuorumRecord? PersistedQuorumRecord { get; private set; }

    void IPersistenceResultSink.QuorumPersisted(QuorumRecord record) => PersistedQuorumRecord = record;

    public PersistedTableState? PersistedTables { get; private set; }

    void IPersistenceResultSink.TablesPersisted(PersistedTableState record) => PersistedTables = record;

    public TaskCompletionSource CheckpointsStored { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public TaskCompletionSource<string> CheckpointFailure { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    void IPersistenceResultSink.CheckpointsPersisted() => CheckpointsStored.TrySetResult();

    void IPersistenceResultSink.CheckpointWriteFailed(string message) => CheckpointFailure.TrySetResult(message);

    void IPersistenceResultSink.ReservationFailed(string message) => _failed.TrySetResult(message);
}
