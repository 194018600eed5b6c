using System.Buffers.Binary;
using System.Globalization;
using System.Text.Json;
using Membership.KeeperContract;
using Microsoft.Win32.SafeHandles;

namespace Membership.Keeper.Postgres;

/// <summary>A PostgreSQL data directory: what it contains, and its marker.</summary>
/// <param name="stateId">The id of the daemon's state directory, or 0 if it is not known.</param>
internal sealed class DataDirectory(string path, OwnedFiles files, ulong stateId)
{
    /// <summary>Backup programs, <c>pg_basebackup</c> and <c>pg_rewind</c> leave out the names that begin with this.</summary>
    public const string UncopiedPrefix = "pgsql_tmp.";

    /// <summary>The server's main configuration file, which includes the administrator's.</summary>
    public const string ManagedFile = $"{UncopiedPrefix}membership.conf";

    /// <summary>The resource's <c>parameters</c>, which <see cref="ManagedFile"/> includes.</summary>
    public const string ParametersFile = $"{UncopiedPrefix}membership.parameters.conf";

    /// <summary>Ends the name of a file in <c>archive_status</c> that is hidden from the archiver until the next start.</summary>
    public const string PostponedSuffix = ".postponed";

    private const int StateOffset = 16;
    private const string MarkerName = "membership.json";
    private const string StateIdName = "membership.state";
    private const string WrittenTimelineName = $"{UncopiedPrefix}membership.timeline";
    private const string StandbySignal = "standby.signal";

    /// <summary>Distinguishes the keeper's <c>standby.signal</c> from the empty one of a standby that someone else set up.</summary>
    private const string SignalText = "Written by membership-keeper, so that every start is a start as standby.\n";

    public string Path => path;

    public OwnedFiles Files => files;

    public bool IsEmpty => !files.List(path).Any(StorageArea.IsContent);

    public bool HasManagedFile => files.Exists(GetPath(ManagedFile));

    /// <summary>The major version of the data, or null if this is not a data directory.</summary>
    public string? Version => files.Read(GetPath("PG_VERSION"))?.Trim();

    /// <summary>The major version as a number, or 0.</summary>
    public int MajorVersion => int.TryParse(Version, CultureInfo.InvariantCulture, out var version) ? version : 0;

    /// <summary>The server can reserve connections for a role that is no superuser.</summary>
    public bool ReservesConnections => MajorVersion >= 16;

    /// <summary>No cluster has opened the database, and a start as standby would empty its unlogged tables.</summary>
    public bool HasUnloggedTablesToLose =>
        !files.Exists(GetPath(StandbySignal)) && ReadMarker() is null
        && files.Run(() => Directory.EnumerateFiles(path, "*_init", new EnumerationOptions { RecurseSubdirectories = true }).Any());

    /// <summary>PostgreSQL's system identifier, with which its control file begins; 0 if there is none.</summary>
    public ulong Database => files.Read(GetPath("global/pg_control")) is { Length: >= sizeof(ulong) } control
        ? BinaryPrimitives.ReadUInt64LittleEndian([.. control.Take(sizeof(ulong)).Select(static letter => (byte)letter)])
        : 0;

    /// <summary>The control file has the state "shut down", which a primary sets after its last checkpoint.</summary>
    public bool IsShutDown => files.Read(GetPath("global/pg_control")) is { Length: > StateOffset } control && control[StateOffset] == 1;

    public IEnumerable<string> Segments => files.List(GetPath("pg_wal")).Where(LogPositions.IsSegment);

    /// <summary>The size of the newest segment, which no checkpoint recycles meanwhile.</summary>
    /// <exception cref="IOException">There is no segment.</exception>
    public ulong SegmentBytes
    {
        get
        {
            var newest = GetPath($"pg_wal/{Segments.Max(StringComparer.Ordinal)}");
            return files.Run(() => (ulong)new FileInfo(newest).Length);
        }
    }

    /// <summary>The bytes that the WAL uses, and those that are free on its file system.</summary>
    public ulong WalCapacity => Segments.Count() is > 0 and var count
        ? ((ulong)count * SegmentBytes) + (ulong)files.Run(() => new DriveInfo(GetPath("pg_wal")).AvailableFreeSpace)
        : 0;

    /// <summary>The highest timeline of which the directory has WAL.</summary>
    public uint Timeline => Segments.Select(LogPositions.GetTimeline).DefaultIfEmpty().Max();

    /// <summary>The last timeline that this data has written as the primary, or 0. A rewind forgets it.</summary>
    public uint WrittenTimeline => (uint)LogPositions.Parse(files.Read(GetPath(WrittenTimelineName)));

    /// <summary>A text that changes while WAL arrives or is replayed.</summary>
    public string WalProgress => files.Run(() => new DirectoryInfo(GetPath("pg_wal")).EnumerateFiles()
        .Append(new(GetPath("global/pg_control"))).Max(static file => file.LastWriteTimeUtc).ToString("O", CultureInfo.InvariantCulture));

    private string StateIdText => string.Create(CultureInfo.InvariantCulture, $"{stateId}\n");

    public string GetPath(string name) => System.IO.Path.Join(path, name);

    /// <summary>Returns the history of a timeline, whose end is left at 0.</summary>
    public WalHistory ReadHistory(uint timeline) =>
        WalHistory.Parse(Database, (files.Read(GetHistoryPath(timeline)) ?? "").Split('\n'), timeline, end: 0);

    public string GetHistoryPath(uint timeline) => GetPath($"pg_wal/{LogPositions.GetHistoryFile(timeline)}");

    /// <summary>Returns the names that the segment with a position has on a timeline and on its ancestors, newest first.</summary>
    public IEnumerable<string> ListSegmentNames(uint timeline, ulong position)
    {
        var bytes = SegmentBytes;
        return ReadHistory(timeline).Timelines.Reverse().Select(each => LogPositions.GetSegment(each.Id, position, bytes));
    }

    /// <summary>Returns the name of the segment that has a position of this data's history, or null if there is no such file.</summary>
    public string? FindSegment(ulong position) =>
        ListSegmentNames(Timeline, position).FirstOrDefault(name => files.Exists(GetPath($"pg_wal/{name}")));

    public SafeFileHandle OpenSegment(string name, FileAccess access = FileAccess.Read) =>
        files.Run(() => File.OpenHandle(GetPath($"pg_wal/{name}"), access: access, share: FileShare.ReadWrite));

    /// <summary>Describes the end of the WAL. Data without a marker is a prefix if it was a standby when the keeper first saw it.</summary>
    public CopyLogPosition Describe(ulong end) => new(
        Database, Timeline, end,
        ReadMarker() is { } marker
            ? marker is { Branch: not 0, IsPromoting: false }
            : files.Read(GetPath(StandbySignal)) is { } text && text != SignalText);

    /// <summary>Returns the data directory at another path, with the same owner.</summary>
    public DataDirectory At(string otherPath) => new(otherPath, files, stateId);

    /// <summary>Returns the marker, or null if there is none that belongs to this database.</summary>
    public CopyMarker? ReadMarker()
    {
        try
        {
            var marker = files.Read(GetPath(MarkerName)) is { } text
                ? JsonSerializer.Deserialize(text, MarkerJsonContext.Default.CopyMarker)
                : null;
            return marker?.Database == Database ? marker : null;
        }
        catch (JsonException)
        {
            return null;   // Damaged: the data then counts as foreign, which only an operator's rebuild touches.
        }
    }

    public void WriteMarker(CopyMarker marker)
    {
        files.Write(GetPath(MarkerName), JsonSerializer.Serialize(marker, MarkerJsonContext.Default.CopyMarker) + "\n");
        if (stateId != 0) files.Write(GetPath(StateIdName), StateIdText);
        else files.Delete(GetPath(StateIdName));
    }

    /// <summary>Assigns the data to a branch, under a new identity.</summary>
    public void JoinBranch(uint node, ulong branch) =>
        WriteMarker(new CopyMarker(node, Database, branch, CopyMarker.CreateIdentity(), ReadMarker() is { IsPromoting: true }));

    /// <summary>Gives the data a new identity if it was marked under another state directory. Returns true in that case.</summary>
    public bool RenewIdentityIfStateWasLost()
    {
        if (stateId == 0 || ReadMarker() is not { } marker) return false;
        var isLost = files.Read(GetPath(StateIdName)) is { } known && known != StateIdText;
        WriteMarker(isLost ? marker with { Identity = CopyMarker.CreateIdentity() } : marker);
        return isLost;
    }

    /// <summary>Makes the next start a start as standby, whoever starts the server.</summary>
    public void RequireStandby()
    {
        if (files.Read(GetPath(StandbySignal)) is null) files.Write(GetPath(StandbySignal), SignalText);
    }

    public void RecordWrittenTimeline() => files.Write(GetPath(WrittenTimelineName), Timeline.ToString(CultureInfo.InvariantCulture));

    public void ForgetWrittenTimeline() => files.Delete(GetPath(WrittenTimelineName));

    /// <summary>Removes what must not outlast a stopped server.</summary>
    /// <remarks>
    /// Without slots, no secondary can stream from this copy before it is an open primary again. The history of a timeline of which there
    /// is no WAL was fetched from a primary that may never have opened.
    /// </remarks>
    public void PrepareForStart(bool asPrimary)
    {
        if (asPrimary) files.Delete(GetPath(StandbySignal));
        else RequireStandby();
        var status = GetPath("pg_wal/archive_status");
        foreach (var name in files.List(status).Where(static name => name.EndsWith(PostponedSuffix, StringComparison.Ordinal)))
            files.Run(() => File.Move($"{status}/{name}", $"{status}/{name[..^PostponedSuffix.Length]}", overwrite: true));
        var timeline = Timeline;
        var strayHistory = files.List(GetPath("pg_wal"))
            .Where(static name => name.EndsWith(".history", StringComparison.Ordinal))
            .Where(name => timeline > 0 && LogPositions.GetTimeline(name) > timeline);
        foreach (var name in strayHistory.Select(static name => $"pg_wal/{name}").Append("recovery.signal")) files.Delete(GetPath(name));
        foreach (var slot in files.List(GetPath("pg_replslot")))
        {
            if (slot.StartsWith(ReplicationNames.Prefix, StringComparison.Ordinal)) files.DeleteDirectory(GetPath($"pg_replslot/{slot}"));
        }
    }
}
