using System.Globalization;

namespace Membership.Keeper.Postgres;

/// <summary>Saves the WAL that a rewind or a full copy would discard.</summary>
internal sealed class KeptWal(string copyName, DataDirectory data, WalArchive archive, Action<string> log, TimeProvider time)
{
    private const string UnarchivedName = "unarchived";
    private const string LostSlotsName = "lost-slots";
    private const string RewoundPrefix = "rewound-";
    private const int RewindsKept = 3;

    /// <summary>It lies outside the data directory, because a rewind deletes there what the primary lacks.</summary>
    private string Home => data.Files.Exists(InAccountHome) ? InAccountHome : $"{data.Path}.membership-wal";

    private string InAccountHome => Path.Join(data.Files.Home, $"membership-wal-{copyName}");

    public string Unarchived => Path.Join(Home, UnarchivedName);

    /// <summary>Names the replication slots that a failover has removed, until the operator has taken note. Otherwise null.</summary>
    public string? LostSlots => data.Files.List(Path.Join(Home, LostSlotsName)) is [_, ..] names
        ? $"a failover has removed the replication slots {string.Join(", ", names.Order(StringComparer.Ordinal))}; "
            + $"set their clients up again, and delete {Path.Join(Home, LostSlotsName)}"
        : null;

    public void KeepSlotNames(List<string> names)
    {
        CreateDirectory(LostSlotsName);
        foreach (var name in names) data.Files.Write(Path.Join(Home, LostSlotsName, name), "");
    }

    /// <summary>A standby archives nothing, so these segments would leave a gap in the archive.</summary>
    public void KeepUnarchived(List<string> names)
    {
        Keep(names.FindAll(name => !data.Files.Exists(Path.Join(Unarchived, name))), UnarchivedName);
        names.ForEach(archive.MarkDone);
    }

    public List<string> ListUnarchived() =>
        [.. data.Files.List(Unarchived).Where(static name => Path.GetExtension(name) != ".new").Order(StringComparer.Ordinal)];

    /// <summary>Puts a kept file back into <c>pg_wal</c>, where the server's archiver ignores it.</summary>
    public void Return(string name)
    {
        var target = data.GetPath($"pg_wal/{name}");
        archive.MarkDone(name);
        if (!data.Files.Exists(target)) data.Files.Copy(Path.Join(Unarchived, name), target);
    }

    public void Discard(string name) => data.Files.Delete(Path.Join(Unarchived, name));

    /// <summary>Keeps the segments with the writes that the new primary lacks. No client was told that those were committed.</summary>
    public void KeepDiverged(ulong fork, ulong end)
    {
        var (segmentBytes, range) = (data.SegmentBytes, string.Create(CultureInfo.InvariantCulture, $"from-{fork:X}-to-{end:X}"));

        // A repeated attempt must not push out what earlier rewinds have kept.
        if (end <= fork || data.Files.List(Home).Any(name => data.Files.Exists(Path.Join(Home, name, range)))) return;
        var target = string.Create(CultureInfo.InvariantCulture, $"{RewoundPrefix}{time.GetUtcNow():yyyyMMdd-HHmmss}");
        var diverged = data.Segments
            .Where(name => LogPositions.GetStart(name, segmentBytes) is var at && at < end && at + segmentBytes > fork);
        CreateDirectory(target);
        Keep([.. diverged], target);
        data.Files.Write(Path.Join(Home, target, range), "");
        log($"{end - fork} bytes of WAL that the primary does not have are kept in {Home}/{target}");
        var earlier = data.Files.List(Home).Where(static name => name.StartsWith(RewoundPrefix, StringComparison.Ordinal));
        foreach (var name in earlier.Order(StringComparer.Ordinal).SkipLast(RewindsKept)) data.Files.DeleteDirectory(Path.Join(Home, name));
    }

    private void Keep(List<string> names, string target)
    {
        if (names.Count == 0) return;
        CreateDirectory(target);
        foreach (var name in names) data.Files.Copy(data.GetPath($"pg_wal/{name}"), Path.Join(Home, target, name));
    }

    private void CreateDirectory(string target)
    {
        try
        {
            data.Files.CreateDirectory(Path.Join(Home, target));
        }
        catch (UnauthorizedAccessException)
        {
            data.Files.CreateDirectory(Path.Join(InAccountHome, target));
        }
    }
}
