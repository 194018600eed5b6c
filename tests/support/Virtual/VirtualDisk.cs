namespace Membership.Virtual;

/// <summary>A node's simulated ring sequence file. It has two generations, and a crash can corrupt the one that is being written.</summary>
public sealed class VirtualDisk
{
    /// <summary>
    /// How many ring sequences a start skips if a generation is unreadable, because that generation may hold a reservation that was used.
    /// </summary>
    public const ulong SequencesSkippedIfUnreadable = 2 * 1024;

    private readonly ulong?[] _generations = [0, 0];
    private int _generationBeingWritten = -1;
    private ulong _pendingValue;

    /// <summary>Starts a write, which overwrites the older generation.</summary>
    public void BeginWrite(ulong upTo)
    {
        _generationBeingWritten = NewestGenerationIndex == 0 ? 1 : 0;
        _pendingValue = upTo;
    }

    /// <summary>Completes the pending write and returns the value written.</summary>
    public ulong CompleteWrite()
    {
        _generations[_generationBeingWritten] = _pendingValue;
        _generationBeingWritten = -1;
        return _pendingValue;
    }

    /// <summary>Simulates a daemon crash. A pending write is lost and optionally corrupts the generation that it was writing.</summary>
    public void Crash(bool isDamaged)
    {
        if (_generationBeingWritten >= 0 && isDamaged) _generations[_generationBeingWritten] = null;
        _generationBeingWritten = -1;
    }

    /// <summary>Replaces the disk with an empty one.</summary>
    public void ReplaceWithEmptyDisk()
    {
        _generations[0] = _generations[1] = 0;
        _generationBeingWritten = -1;
    }

    /// <summary>Returns a snapshot of the disk contents, so that a test can later roll the disk back.</summary>
    public IReadOnlyList<ulong?> TakeImage() => [.. _generations];

    /// <summary>Rolls the disk back to an earlier snapshot.</summary>
    public void Restore(IReadOnlyList<ulong?> image)
    {
        (_generations[0], _generations[1]) = (image[0], image[1]);
        _generationBeingWritten = -1;
    }

    /// <summary>Returns the highest ring sequence that an earlier daemon run may have used.</summary>
    public ulong ReadHighestRingSequence()
    {
        var newest = _generations[NewestGenerationIndex] ?? 0;
        return _generations[0] is null || _generations[1] is null ? newest + SequencesSkippedIfUnreadable : newest;
    }

    private int NewestGenerationIndex => _generations[1] is null || (_generations[0] is { } first && first >= _generations[1]) ? 0 : 1;
}
