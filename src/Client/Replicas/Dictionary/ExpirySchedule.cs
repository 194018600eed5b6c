namespace Membership.Client.Replicas;

/// <summary>When one write of a key expires, by the clock of one <see cref="ExpirySchedule"/>.</summary>
/// <param name="Stamp">Identifies the write, alike on all replicas.</param>
internal sealed record Expiry(string Key, long Stamp, TimeSpan Deadline);

/// <summary>Removes a key if its latest write has the stamp.</summary>
internal delegate void ExpireEntry(ReadOnlySpan<byte> key, long stamp);

/// <summary>The deadlines of a state's entries on this replica's monotonic clock. Guarded by the driver's lock.</summary>
/// <remarks>
/// Commands and snapshots carry durations, so no wall clock matters, and a replica that learns of a write late only lengthens its life.
/// Deadlines therefore differ between replicas, and <c>Apply</c> must not depend on them: the first listed replica writes the removals.
/// </remarks>
internal sealed class ExpirySchedule(TimeProvider time)
{
    /// <summary>Bounds the time for which one tick holds the lock.</summary>
    private const int CommandsPerTickMax = 64;

    private static readonly Comparer<Expiry> ByDeadline = Comparer<Expiry>.Create(static (left, right) =>
        left.Deadline != right.Deadline ? left.Deadline.CompareTo(right.Deadline) : string.CompareOrdinal(left.Key, right.Key));

    private readonly SortedSet<Expiry> _expiries = new(ByDeadline);
    private readonly long _origin = time.GetTimestamp();
    private TimeSpan _skipped;
    private Task _removal = Task.CompletedTask;

    /// <summary>The time on the scale of the deadlines. Any thread may read it.</summary>
    public TimeSpan Now => time.GetElapsedTime(_origin) + _skipped;

    /// <summary>How long ago the command that is being applied was committed. Zero unless the replica is catching up.</summary>
    public TimeSpan Age { get; set; }

    /// <summary>Applies a command of <see cref="RemoveExpired"/>.</summary>
    public static void ApplyRemovals(ReadOnlySpan<byte> command, ExpireEntry expire)
    {
        for (var reader = new CommandReader(command[1..]); !reader.Rest.IsEmpty;) expire(reader.Bytes(), reader.Number());
    }

    /// <summary>Converts a deadline for a snapshot. The result is negative if the deadline has passed.</summary>
    /// <param name="start">One instant for the whole snapshot, so that the time that it takes to write and read lengthens no life.</param>
    public static TimeSpan ToRemainder(TimeSpan deadline, TimeSpan start) => deadline == TimeSpan.MaxValue ? deadline : deadline - start;

    /// <summary>The inverse of <see cref="ToRemainder"/>.</summary>
    public static TimeSpan ToDeadline(TimeSpan remainder, TimeSpan start) =>
        (Int128)remainder.Ticks + start.Ticks < long.MaxValue && remainder != TimeSpan.MaxValue ? start + remainder : TimeSpan.MaxValue;

    /// <summary>Ages all entries by the time for which their snapshot was parked. Call it before any reader has the state.</summary>
    public void Skip(TimeSpan age) => _skipped += age;

    /// <summary>Converts a duration of a command. <see cref="TimeSpan.MaxValue"/> stands for never, in both.</summary>
    public TimeSpan ToDeadline(TimeSpan lifetime) => ToDeadline(lifetime, Now - Age);

    /// <summary>Notes a change of one key.</summary>
    public void Replace(Expiry? former, Expiry? next)
    {
        if (former is not null) _expiries.Remove(former);
        if (next is not null) _expiries.Add(next);
    }

    /// <summary>Writes the removal of the entries that expired at least a grace period ago, unless an earlier one is outstanding.</summary>
    /// <param name="action">The first byte of the commands.</param>
    public void RemoveExpired(byte action, TimeSpan grace, Func<byte[], Task> write)
    {
        var cutoff = Now - grace;
        if (_removal.IsCompleted && _expiries.Min?.Deadline <= cutoff)
            _removal = WriteAsync([.. EncodeRemovals(action, cutoff).Take(CommandsPerTickMax).Select(write)]);

        // The driver counts a failed write, and the next tick repeats it.
        static async Task WriteAsync(Task[] writes) => await Task.WhenAll(writes).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static byte[] Encode(byte action, List<Expiry> expiries, int size)
    {
        byte[] command = new byte[size];
        var writer = new CommandWriter(command);
        writer.Byte(action);
        foreach (var expiry in expiries)
        {
            writer.Key(expiry.Key);
            writer.Number(expiry.Stamp);
        }
        return command;
    }

    private IEnumerable<byte[]> EncodeRemovals(byte action, TimeSpan cutoff)
    {
        var (expired, size) = (new List<Expiry>(), 1);
        foreach (var expiry in _expiries.TakeWhile(expiry => expiry.Deadline <= cutoff))
        {
            int added = CommandWriter.GetSize(expiry.Key) + sizeof(long);
            if (size + added > ReplicaLimits.CommandBytesMax)
            {
                yield return Encode(action, expired, size);
                (expired, size) = ([], 1);
            }
            expired.Add(expiry);
            size += added;
        }
        yield return Encode(action, expired, size);
    }
}
