using Membership.Links;

namespace Membership.Checkpoints;

/// <summary>This node's table in memory and on disk. One write is in progress at a time, and takes all changes since the last.</summary>
internal sealed class CheckpointCopy(StoredCheckpoints? stored, bool isFileDamaged)
{
    private StoredCheckpoints? _writing;

    public CheckpointTable? Table { get; set; } = stored?.Table;

    /// <summary>Whether the disk should carry the mark of a lone survivor (C6).</summary>
    public bool WantsMark { get; set; } = stored is { IsMarked: true };

    /// <summary>The mark has been on the disk since the last report to another node.</summary>
    public bool WasMarked { get; set; } = stored is { IsMarked: true };

    /// <summary>This run of the daemon has adopted a table.</summary>
    public bool HasAdopted { get; set; }

    /// <summary>The other nodes may already count this node as off.</summary>
    public bool IsDeparting { get; set; }

    public StoredCheckpoints? OnDisk { get; private set; } = stored;

    public bool IsDamaged => isFileDamaged && Table is null;

    public bool MayBeMarked => OnDisk is { IsMarked: true } || _writing is { IsMarked: true };

    public Instant? WritingSince { get; private set; }

    public long WriteCount { get; private set; }

    /// <summary>Returns what the host must store now, or null. A new era counts as a change (C4).</summary>
    public StoredCheckpoints? BeginWrite(Instant now)
    {
        if (_writing is not null || Table is null || (OnDisk?.Table == Table && OnDisk.IsMarked == WantsMark)) return null;
        WritingSince = now;
        return _writing = new StoredCheckpoints(Table, WantsMark);
    }

    public void EndWrite()
    {
        Invariant.Holds(_writing is not null, "CHECKPOINT-1", $"after {WriteCount} writes");
        (OnDisk, _writing, WritingSince) = (_writing, null, null);
        WasMarked |= MayBeMarked;
        WriteCount++;
    }
}
