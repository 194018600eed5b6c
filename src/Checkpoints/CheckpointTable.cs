using System.Text;
using Membership.Quorum;

namespace Membership.Checkpoints;

/// <summary>All checkpoints, sorted by name. Immutable, so that the host can encode and store it on another thread.</summary>
public sealed class CheckpointTable
{
    public const int BytesMax = 128 * 1024;

    /// <summary>Versions start from the era, like fencing tokens, so they rise even if all nodes lose their state.</summary>
    private const int EraShift = 22;

    /// <summary>A new branch skips the versions that the lost writes can have had.</summary>
    private const ulong VersionsSkippedOnLoss = 1UL << 40;

    private readonly CheckpointEntry[] _entries;

    private CheckpointTable(CheckpointHeader header, CheckpointEntry[] entries, int bytes) =>
        (Header, _entries, Bytes) = (header, entries, bytes);

    public IReadOnlyList<CheckpointEntry> Entries => _entries;

    public int Bytes { get; }

    internal CheckpointHeader Header { get; }

    /// <summary>Creates the table with which a restored node starts (C8). Returns null if no table can have these entries.</summary>
    /// <param name="backupNumber">Differs between backups, and is higher for a later one.</param>
    /// <param name="saved">The entries of the backup. Their tokens are dropped.</param>
    public static CheckpointTable? FromBackup(ulong backupNumber, IEnumerable<CheckpointEntry> saved)
    {
        CheckpointEntry[] entries = [.. saved.OrderBy(static entry => entry.Name, StringComparer.Ordinal)];
        if (!entries.All(IsValid) || CountBytes(entries) > BytesMax
            || entries.DistinctBy(static entry => entry.Name).Count() < entries.Length)
            return null;
        var lastVersion = entries.Select(static entry => entry.Version).DefaultIfEmpty().Max();
        var header = new CheckpointHeader(0, 0, backupNumber, 0, [], default, lastVersion) { IsRestored = true };
        return Create(header, entries);

        static bool IsValid(CheckpointEntry entry) => Encoding.UTF8.GetByteCount(entry.Name) is > 0 and <= CheckpointEntry.NameBytesMax
            && entry.Value.Length <= CheckpointEntry.ValueBytesMax && entry.Version <= long.MaxValue;
    }

    /// <param name="entries">Sorted by name.</param>
    internal static CheckpointTable Create(CheckpointHeader header, CheckpointEntry[] entries) => new(header, entries, CountBytes(entries));

    internal static CheckpointTable CreateEmpty(ulong era) => new(new CheckpointHeader(0, 0, 0, 0, [], default, era << EraShift), [], 0);

    internal CheckpointTable WithHeader(CheckpointHeader header) => new(header, _entries, Bytes);

    /// <summary>Begins a branch that outranks whatever the absent nodes have (C7).</summary>
    internal CheckpointTable AcceptLoss(ulong era, RecordVoters voters) =>
        MarkStale(Header with { Branch = Math.Max(Header.Branch + 1, era), Voters = [voters] });

    /// <summary>Takes a backup's table into use, with versions above those that the lost cluster can have issued (C8).</summary>
    internal CheckpointTable ResumeFromBackup(ulong era) =>
        MarkStale(Header with { Era = era, LastVersion = Math.Max(Header.LastVersion, era << EraShift) });

    /// <summary>Executes a request by compare and swap (C1). Returns this table if nothing changes.</summary>
    internal (CheckpointTable Table, CheckpointResult Result) Apply(CheckpointRequest request)
    {
        if (request.Action == CheckpointAction.List)
            return Answer(CheckpointOutcome.Done, _entries.Where(entry => entry.Name.StartsWith(request.Name, StringComparison.Ordinal)));
        var index = _entries.AsSpan().BinarySearch(new NameKey(request.Name));
        var current = index < 0 ? null : _entries[index];
        CheckpointEntry[] found = current is null ? [] : [current];
        if (!AsksForChange(request, current)) return Answer(CheckpointOutcome.Done, found);
        if (request.Token < current?.Token) return Answer(CheckpointOutcome.Fenced, found);
        if (request.ExpectedVersion != (current?.Version ?? 0)) return Answer(CheckpointOutcome.Conflict, found);

        var header = Header with { Step = Header.Step + 1, LastVersion = Header.LastVersion + 1 };
        if (request.Action == CheckpointAction.Delete) header = header with { Deleted = Header.Deleted.After(request) };
        else if (current is not { Token: > 0 } && IsFencedByDeletion(request)) return Answer(CheckpointOutcome.Fenced, []);
        CheckpointEntry[] written = request.Action == CheckpointAction.Put
            ? [new CheckpointEntry(request.Name, request.Value, header.LastVersion, request.Token) { WriteId = request.WriteId }]
            : [];
        var bytes = Bytes - CountBytes(found) + CountBytes(written);
        if (request.CreationId is { } creation)
        {
            if (Header.Creations.Contains(creation)) return Answer(CheckpointOutcome.Conflict, found);
            header = header.WithCreation(creation);
        }

        if (bytes > BytesMax) return Answer(CheckpointOutcome.Full, found);
        var at = index < 0 ? ~index : index;
        var table = new CheckpointTable(header, [.. _entries.AsSpan(0, at), .. written, .. _entries.AsSpan(at + found.Length)], bytes);
        return (table, new CheckpointResult(CheckpointOutcome.Done, written));
    }

    /// <summary>Returns true if the write replaces an entry with a token, so that no deletion concerns it (C10).</summary>
    internal bool ReplacesToken(CheckpointRequest write) => _entries.AsSpan().BinarySearch(new NameKey(write.Name)) is >= 0 and var index
        && _entries[index].Token > 0 && _entries[index].Version == write.ExpectedVersion;

    internal bool IsFencedByDeletion(CheckpointRequest write) => Header.Deleted.Fences(write, Header.Era);

    internal void Write(StateWriter writer)
    {
        Header.Write(writer);
        writer.WriteUInt16((ushort)_entries.Length);
        foreach (var entry in _entries) entry.Write(writer);
    }

    internal static CheckpointTable Read(ref StateReader reader)
    {
        var header = CheckpointHeader.Read(ref reader);
        var entries = new CheckpointEntry[reader.ReadCount(3 * sizeof(ulong))];
        for (var i = 0; i < entries.Length; i++) entries[i] = CheckpointEntry.Read(ref reader);
        return Create(header, entries);
    }

    private static bool AsksForChange(CheckpointRequest request, CheckpointEntry? current) => request.Action switch
    {
        CheckpointAction.Put => current is null || !IsRepetition(request, current),
        CheckpointAction.Delete => current is not null || request.ExpectedVersion != 0,
        _ => false,
    };

    private static bool IsRepetition(CheckpointRequest request, CheckpointEntry current) =>
        request.WriteId != 0 && (request.WriteId, request.Token) == (current.WriteId, current.Token)
        && request.ExpectedVersion < current.Version && request.Value.AsSpan().SequenceEqual(current.Value);

    private static int CountBytes(CheckpointEntry[] entries) => entries.Sum(static entry => entry.Bytes);

    private CheckpointTable MarkStale(CheckpointHeader header)
    {
        var version = header.LastVersion + VersionsSkippedOnLoss;
        return new CheckpointTable(
            header with { LastVersion = version },
            [.. _entries.Select(entry => new CheckpointEntry(entry.Name, entry.Value, version, Token: 0) { MayBeStale = true })], Bytes);
    }

    private (CheckpointTable, CheckpointResult) Answer(CheckpointOutcome outcome, IEnumerable<CheckpointEntry> entries) =>
        (this, new CheckpointResult(outcome, [.. entries]));

    private readonly struct NameKey(string name) : IComparable<CheckpointEntry>
    {
        public int CompareTo(CheckpointEntry? other) => string.CompareOrdinal(name, other?.Name);
    }
}
