using System.Globalization;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Replaces the data of a copy by a new database or a full copy, and keeps its links, mount points and tablespaces.</summary>
internal sealed class DataReplacement
{
    /// <summary>Names the replaced data, which stays until the new data is in sync.</summary>
    private const string ReplacedSuffix = "membership-old";

    /// <summary>Names replaced data that is of no use.</summary>
    private const string DiscardedSuffix = "membership-discarded";

    private readonly DataDirectory _data;
    private readonly OwnedFiles _files;
    private readonly StorageArea _main;

    /// <summary>The areas to which the data directory links, by the names of those links.</summary>
    private readonly Dictionary<string, StorageArea> _linked = [];

    /// <summary>Creates the staging directories.</summary>
    /// <param name="tablespaces">The locations of the primary's tablespaces, by their ids.</param>
    /// <exception cref="ResourceException">The layout cannot be kept.</exception>
    public DataReplacement(DataDirectory data, Dictionary<string, string> tablespaces)
    {
        var files = data.Files;
        (_data, _files, _main) = (data, files, new StorageArea(files.FollowLink(data.Path) ?? data.Path, files));
        if (files.Exists(data.GetPath("lost+found")))
            throw new ResourceException($"{data.Path} contains lost+found, which PostgreSQL cannot copy. Use a directory below it");
        if (files.FollowLink(data.GetPath("pg_wal")) is { } wal) _linked["pg_wal"] = new StorageArea(wal, files);
        foreach (var (id, location) in tablespaces) _linked[$"pg_tblspc/{id}"] = new StorageArea(location, files, isShared: true);
        if (_linked.Values.FirstOrDefault(area => MountTable.IsWithin(area.Path, _main.Path)) is { } nested)
            throw new ResourceException($"{nested.Path} lies inside the data directory, which a full copy replaces. Move it elsewhere");
        foreach (var area in _linked.Values.Prepend(_main)) area.BeginStaging();
    }

    public DataDirectory Staging => _data.At(_main.Staging);

    /// <summary>The arguments with which <c>pg_basebackup</c> fills the staging directories.</summary>
    public IEnumerable<string> Arguments =>
    [
        "-D", _main.Staging,
        .. _linked.Select(static each => each.Key == "pg_wal"
            ? $"--waldir={each.Value.Staging}"
            : $"--tablespace-mapping={Escape(each.Value.Path)}={Escape(each.Value.Staging)}"),
    ];

    public static bool HasReplacedData(DataDirectory data) =>
        new StorageArea(FileCalls.ResolvePath(data.Path) ?? data.Path, data.Files).Has(ReplacedSuffix);

    public static void DiscardReplacedData(DataDirectory data)
    {
        var files = data.Files;
        var links = files.List(data.GetPath("pg_tblspc")).Select(static id => $"pg_tblspc/{id}").Append("pg_wal").Select(data.GetPath);
        foreach (var path in links.Append(data.Path).Select(FileCalls.ResolvePath).OfType<string>())
            new StorageArea(path, files).Discard(ReplacedSuffix);
    }

    /// <summary>Puts the complete staging directories in place, and returns the directories in which old data was kept.</summary>
    /// <param name="keepsForGood">The old data is renamed for the operator. Otherwise it stays until the new data is in sync.</param>
    public List<string> Commit(bool keepsForGood, DateTimeOffset now)
    {
        // The tablespaces of a data directory that is gone may belong to one that the operator has set aside.
        var marker = _data.ReadMarker();
        var suffix = keepsForGood || _data.IsEmpty ? string.Create(CultureInfo.InvariantCulture, $"replaced-{now:yyyyMMdd-HHmmss}")
            : marker is { IsIncomplete: true } && _main.Has(ReplacedSuffix) ? DiscardedSuffix
            : ReplacedSuffix;
        foreach (var area in _linked.Values.Append(_main)) area.Discard(suffix);

        // After a crash between two areas, the data directory must not be started on the new content of the others.
        if (_linked.Count > 0 && marker is not null) _data.WriteMarker(marker with { IsIncomplete = true });
        List<string> kept = [];
        foreach (var (link, area) in _linked)
        {
            var old = area.Commit(suffix);
            _files.ReplaceLink(Staging.GetPath(link), area.Path);
            if (old is not null && _files.Exists(_data.GetPath(link))) _files.ReplaceLink(_data.GetPath(link), old);
            if (old is not null) kept.Add(old);
        }

        if (_main.Commit(suffix) is { } main) kept.Insert(0, main);
        foreach (var area in _linked.Values.Append(_main)) area.Discard(DiscardedSuffix);
        return suffix == DiscardedSuffix ? [] : kept;
    }

    private static string Escape(string path) => path.Replace("=", "\\=", StringComparison.Ordinal);
}
