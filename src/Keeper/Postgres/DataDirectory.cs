using System.Buffers.Binary;
using System.Globalization;
using System.Text.Json;
using Membership.Keeper.Resources;

namespace Membership.Keeper.Postgres;

/// <summary>A PostgreSQL data directory: what it contains, its marker, and its replacement by a full copy.</summary>
internal sealed class DataDirectory(string path, OwnedFiles files, TimeProvider time)
{
    private const string MarkerName = "membership.json";
    private const string StandbySignal = "standby.signal";
    private const int TimelineDigits = 8;
    private const int SegmentNameLength = 24;

    /// <summary>Distinguishes the keeper's <c>standby.signal</c> from the empty one of a standby that someone else set up.</summary>
    private const string SignalText = "Written by membership-keeper, so that every start is a start as standby.\n";

    public string Path => path;

    /// <summary>The directory that a full copy or <c>initdb</c> fills before it replaces this one.</summary>
    public DataDirectory Staging => new($"{path}.membership-new", files, time);

    private string ReplacedPath => $"{path}.membership-old";

    public bool IsEmpty => files.Run(() => !Directory.Exists(path) || Directory.EnumerateFileSystemEntries(path).All(IsLostAndFound));

    public bool HasReplacedData => files.Run(() => Directory.Exists(ReplacedPath));

    /// <summary>The major version of the data, or null if this is not a data directory.</summary>
    public string? Version => files.Read(GetPath("PG_VERSION"))?.Trim();

    /// <summary>The database was a standby when the keeper first saw it.</summary>
    public bool WasReplica => files.Read(GetPath(StandbySignal)) is { } text && text != SignalText;

    /// <summary>PostgreSQL's system identifier, with which its control file begins; 0 if there is none.</summary>
    public ulong Database => files.Read(GetPath("global/pg_control")) is { Length: >= sizeof(ulong) } control
        ? BinaryPrimitives.ReadUInt64LittleEndian([.. control.Take(sizeof(ulong)).Select(static letter => (byte)letter)])
        : 0;

    /// <summary>The highest timeline of which the directory has WAL.</summary>
    public uint Timeline => ListWal().Where(static name => name.Length == SegmentNameLength).Select(ParseTimeline).DefaultIfEmpty().Max();

    /// <summary>A text that changes while WAL arrives or is replayed.</summary>
    public string WalProgress => files.Run(() => string.Create(
        CultureInfo.InvariantCulture,
        $"{new DirectoryInfo(GetPath("pg_wal")).EnumerateFiles().Append(new(GetPath("global/pg_control"))).Max(static file => file.LastWriteTimeUtc):O}"));

    public string GetPath(string name) => System.IO.Path.Join(path, name);

    /// <summary>Returns the marker, or null if there is none that belongs to this database.</summary>
    public CopyMarker? ReadMarker()
    {
        try
        {
            var marker = files.Read(GetPath(MarkerName)) is { } text
                ? JsonSerializer.Deserialize(text, SettingsJsonContext.Default.CopyMarker)
                : null;
            return marker?.Database == Database ? marker : null;
        }
        catch (JsonException)
        {
            return null;   // Damaged: the data then counts as foreign, which only an operator's rebuild touches.
        }
    }

    public void WriteMarker(CopyMarker marker) =>
        files.Write(GetPath(MarkerName), JsonSerializer.Serialize(marker, SettingsJsonContext.Default.CopyMarker) + "\n");

    /// <summary>Makes the next start a start as standby, whoever starts the server. A running primary ignores the file.</summary>
    public void RequireStandby()
    {
        if (files.Read(GetPath(StandbySignal)) is null) files.Write(GetPath(StandbySignal), SignalText);
    }

    /// <summary>Removes what must not outlast a stopped server.</summary>
    /// <remarks>
    /// Without slots, no secondary can stream from this copy before it is an open primary again. The history of a timeline of which there
    /// is no WAL was fetched from a primary that may never have opened.
    /// </remarks>
    public void PrepareForStart()
    {
        RequireStandby();
        var timeline = Timeline;
        var strayHistory = ListWal()
            .Where(name => name.EndsWith(".history", StringComparison.Ordinal) && timeline > 0 && ParseTimeline(name) > timeline);
        foreach (var name in strayHistory.Select(static name => $"pg_wal/{name}").Append("recovery.signal"))
            files.Run(() => File.Delete(GetPath(name)));
        var slots = GetPath("pg_replslot");
        foreach (var slot in files.Run(() => Directory.Exists(slots) ? Directory.GetDirectories(slots, $"{ReplicationNames.Prefix}*") : []))
            files.DeleteDirectory(slot);
    }

    /// <summary>Creates the staging directory anew.</summary>
    public DataDirectory BeginStaging()
    {
        if (files.Run(() => Directory.Exists(GetPath("lost+found"))))
            throw new ResourceException($"{path} is a mount point, which cannot be replaced by a copy. Use a directory below it");
        files.DeleteDirectory(Staging.Path);
        files.Run(() => Directory.CreateDirectory(Staging.Path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute));
        return Staging;
    }

    /// <summary>Puts the complete staging directory in the place of this one.</summary>
    /// <param name="keepsForGood">The old data is renamed for the operator. Otherwise it stays until the new data is in sync.</param>
    /// <returns>The new name of the old data, or null if none was kept.</returns>
    public string? CommitStaging(bool keepsForGood)
    {
        var now = time.GetUtcNow().ToString("yyyyMMdd-HHmmss", CultureInfo.InvariantCulture);
        var kept = IsEmpty ? null
            : keepsForGood ? $"{path}.replaced-{now}"
            : HasReplacedData && ReadMarker() is { IsIncomplete: true } ? null
            : ReplacedPath;
        if (kept == ReplacedPath) DiscardReplacedData();
        if (kept is null) files.DeleteDirectory(path);
        else files.MoveDirectory(path, kept);
        files.MoveDirectory(Staging.Path, path);
        return kept;
    }

    public void DiscardReplacedData() => files.DeleteDirectory(ReplacedPath);

    private string[] ListWal() => files.Run(() => Directory.Exists(GetPath("pg_wal"))
        ? Array.ConvertAll(Directory.GetFiles(GetPath("pg_wal")), static file => System.IO.Path.GetFileName(file))
        : []);

    private static uint ParseTimeline(string name) =>
        name.Length >= TimelineDigits && uint.TryParse(name.AsSpan(0, TimelineDigits), NumberStyles.HexNumber, null, out var timeline)
            ? timeline
            : 0;

    private static bool IsLostAndFound(string entry) => System.IO.Path.GetFileName(entry) == "lost+found";
}
