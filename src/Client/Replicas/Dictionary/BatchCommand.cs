namespace Membership.Client.Replicas;

/// <summary>What a <see cref="BatchStep"/> does to its key.</summary>
internal enum StepKind : byte { Require, Set, Remove }

/// <summary>The condition and the change of one key in a <see cref="BatchCommand"/>.</summary>
internal readonly record struct BatchStep(StepKind Kind, string Key, EntryVersion? Expected, byte[] Value, TimeSpan? TimeToLive)
{
    public void Validate()
    {
        ArgumentNullException.ThrowIfNull(Key, "key");
        if (TimeToLive is { } timeToLive) ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeToLive, TimeSpan.Zero);
    }
}

/// <summary>Reads the command for all writes with versions or times to live: the action, a random stamp, and the steps.</summary>
/// <remarks>A step has its kind, the key, the expected version, the time to live in ticks or 0, and the value.</remarks>
internal ref struct BatchCommand
{
    private const byte ConditionFlag = 0x80;
    private const int HeaderBytes = 1 + sizeof(long);
    private const int StepBytes = 1 + (2 * sizeof(long)) + (2 * CommandWriter.LengthBytes);

    private CommandReader _reader;

    public BatchCommand(ReadOnlySpan<byte> command)
    {
        _reader = new CommandReader(command[1..]);
        Stamp = _reader.Number();
    }

    /// <summary>The state counts its writes on from this positive number, so that no two generations expire the same stamp.</summary>
    public long Stamp { get; }

    public StepKind Kind { get; private set; }

    public ReadOnlySpan<byte> Key { get; private set; }

    public EntryVersion? Expected { get; private set; }

    public TimeSpan? TimeToLive { get; private set; }

    public ReadOnlySpan<byte> Value { get; private set; }

    /// <exception cref="ReplicatedWriteException">An entry or the batch is too large.</exception>
    public static byte[] Encode(ReadOnlySpan<BatchStep> steps)
    {
        long size = HeaderBytes;
        foreach (var step in steps) size += StepBytes + DictionaryCommand.MeasureEntry(step.Key, step.Value);
        if (size > ReplicaLimits.CommandBytesMax)
        {
            throw ReplicatedWriteException.NotApplied(
                MembershipReason.LimitReached, $"The batch has {size} bytes; the limit is {ReplicaLimits.CommandBytesMax}.");
        }

        byte[] command = new byte[size];
        var writer = new CommandWriter(command);
        writer.Byte((byte)DictionaryAction.Batch);
        writer.Number(Random.Shared.NextInt64(1, long.MaxValue / 2));
        foreach (var step in steps)
        {
            writer.Byte((byte)((byte)step.Kind | (step.Expected is null ? 0 : ConditionFlag)));
            writer.Key(step.Key);
            writer.Number(step.Expected.GetValueOrDefault().Value);
            writer.Number(step.TimeToLive.GetValueOrDefault().Ticks);
            writer.Bytes(step.Value);
        }
        return command;
    }

    public bool MoveToNextStep()
    {
        if (_reader.Rest.IsEmpty) return false;
        byte kind = _reader.Byte();
        Kind = (StepKind)(kind & ~ConditionFlag);
        Key = _reader.Bytes();
        var (expected, timeToLive) = (new EntryVersion(_reader.Number()), new TimeSpan(_reader.Number()));
        Expected = (kind & ConditionFlag) == 0 ? null : expected;
        TimeToLive = timeToLive == TimeSpan.Zero ? null : timeToLive;
        Value = _reader.Bytes();
        return true;
    }
}
