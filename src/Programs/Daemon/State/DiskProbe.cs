namespace Membership.Daemon.State;

/// <summary>Finds a state disk that hangs, by timing a small write. An idle node would otherwise notice only during a failover.</summary>
/// <param name="write">Begins a write. At most one is in progress.</param>
/// <param name="time">The clock.</param>
internal sealed class DiskProbe(Func<Task> write, TimeProvider time)
{
    /// <summary>The time between writes, and the time that one may take. A disk that is merely busy must not move resources.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    private const string FileName = "write-test";

    private Task? _write;
    private long _beganAt = time.GetTimestamp();
    private int _pollsWhileWriting;

    /// <summary>A write has exceeded the limit, and none has been faster since. Any thread may read this.</summary>
    public bool IsHung
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    public static DiskProbe Create(string directory, Action onWriteFailed) =>
        new(() => Task.Run(() => Write(directory, onWriteFailed)), TimeProvider.System);

    /// <summary>Judges the write in progress, or begins the next one if that is due. Never waits for the disk.</summary>
    public async Task PollAsync()
    {
        var isLate = time.GetElapsedTime(_beganAt) >= Limit;
        if (_write is null)
        {
            if (isLate) (_beganAt, _pollsWhileWriting, _write) = (time.GetTimestamp(), 0, write());
        }
        else if (_write.IsCompleted)
        {
            await _write;
            (_write, IsHung) = (null, IsHung && isLate);
        }
        else
        {
            // One late poll may only show that the host was paused.
            IsHung |= ++_pollsWhileWriting > 1 && isLate;
        }
    }

    private static void Write(string directory, Action onWriteFailed)
    {
        try
        {
            using var file = File.OpenHandle(Path.Combine(directory, FileName), FileMode.OpenOrCreate, FileAccess.Write);
            RandomAccess.Write(file, "\n"u8, 0);
            RandomAccess.FlushToDisk(file);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            onWriteFailed();
        }
    }
}
