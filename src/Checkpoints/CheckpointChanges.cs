using Membership.Quorum;

namespace Membership.Checkpoints;

/// <summary>Encodes what distinguishes a table from an earlier one, so that a disk need not store the unchanged entries again.</summary>
public static class CheckpointChanges
{
    /// <summary>Returns the header, the mark, the deleted names and the written entries.</summary>
    public static byte[] Encode(CheckpointTable previous, StoredCheckpoints next)
    {
        var (before, after) = (previous.Entries, next.Table.Entries);
        List<string> deleted = [];
        List<CheckpointEntry> written = [];
        for (var (old, current) = (0, 0); old < before.Count || current < after.Count;)
        {
            var order = old == before.Count ? 1
                : current == after.Count ? -1
                : string.CompareOrdinal(before[old].Name, after[current].Name);
            if (order < 0) deleted.Add(before[old].Name);
            else if (order > 0 || !ReferenceEquals(before[old], after[current])) written.Add(after[current]);
            if (order <= 0) old++;
            if (order >= 0) current++;
        }

        var writer = new StateWriter();
        new StoredCheckpoints(CheckpointTable.Create(next.Table.Header, [.. written]), next.IsMarked).Write(writer);
        writer.WriteStrings(deleted);
        return writer.ToArray();
    }

    /// <summary>Returns the later table, or null if the bytes are malformed.</summary>
    public static StoredCheckpoints? Apply(CheckpointTable previous, ReadOnlySpan<byte> changes)
    {
        var reader = new StateReader(changes);
        var written = StoredCheckpoints.Read(ref reader);
        HashSet<string> replaced = [.. reader.ReadStrings(), .. written.Table.Entries.Select(static entry => entry.Name)];
        if (!reader.IsComplete) return null;
        var entries = previous.Entries.Where(entry => !replaced.Contains(entry.Name)).Concat(written.Table.Entries)
            .OrderBy(static entry => entry.Name, StringComparer.Ordinal);
        return written with { Table = CheckpointTable.Create(written.Table.Header, [.. entries]) };
    }
}
