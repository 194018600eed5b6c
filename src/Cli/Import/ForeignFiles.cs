using Membership.Cli.Import.Corosync;
using Membership.Cli.Import.Heartbeat;
using Membership.Cli.Import.Routers;

namespace Membership.Cli.Import;

/// <summary>Reads the files of another product, and finds out which one it is: by their names, else by what stands in them.</summary>
internal static class ForeignFiles
{
    private const int BytesMax = CorosyncFile.BytesMax;
    private const string KeepalivedName = "keepalived.conf";
    private const string CorosyncName = "corosync.conf";
    private const string UcarpCommon = "vip-common.conf";
    private const string RouterKey = "that of VRRP and CARP is a password that everybody on the network can read or guess";

    /// <summary>Reads what was named: one file or folder, that of each machine, or a command line of ucarp.</summary>
    /// <exception cref="CliException">Nothing there can be read, or nobody knows its form.</exception>
    public static async Task<IForeignConfiguration> ReadAsync(string[] sources, ThisMachine machine, List<ImportNote> notes, CancellationToken cancellationToken)
    {
        var words = sources is [var line] && line.Contains(' ', StringComparison.Ordinal) && !File.Exists(line) ? [.. UcarpFile.ShellWords(line)] : sources;
        if (words.Length > 1 && Path.GetFileName(words[0]) == "ucarp")
            return new RouterConfiguration("the command line of ucarp", RouterKey, UcarpImport.Run("ucarp", [UcarpFile.Command("ucarp", 1, words[1..])], notes, machine));
        if (sources.Any(static source => File.Exists(Path.Combine(source, HeartbeatHost.Main)) || Path.GetFileName(source) is HeartbeatHost.Main or HeartbeatHost.Resources or HeartbeatHost.Secrets))
            return new HeartbeatConfiguration([.. await Task.WhenAll(HeartbeatSources(sources, notes)
                .Select(source => ReadHeartbeatAsync(source, cancellationToken)))]);

        var files = sources.Select(FileIn).ToList();
        var texts = await Task.WhenAll(files.Select(file => ReadAsync(file, cancellationToken)));
        var text = ForeignText.Decode(texts[0]);
        if (Path.GetFileName(files[0]) == KeepalivedName || KeepalivedFile.Is(text))
        {
            var machines = new List<RouterMachine>();
            foreach (var (file, bytes) in files.Zip(texts))
                machines.Add(KeepalivedImport.Run(file, KeepalivedFile.Read(await new KeepalivedIncludes(path => ReadAsync(path, cancellationToken), notes).ReadAsync(file, bytes), notes), machine, notes));
            return new RouterConfiguration(string.Join(" and ", files), RouterKey, machines);
        }
        if (UcarpFile.Is(text) && !PacemakerFile.Is(text))
        {
            var machines = new List<RouterMachine>();
            foreach (var (source, file, bytes) in sources.Zip(files, texts))
            {
                List<UcarpSettings> all = [.. await ReadUcarpAsync(file, bytes, cancellationToken)];
                foreach (var more in Directory.Exists(source) ? UcarpFilesIn(source).Where(other => other != file) : [])
                    all.AddRange(await ReadUcarpAsync(more, await ReadAsync(more, cancellationToken), cancellationToken));
                machines.AddRange(UcarpImport.Run(file, all, notes, machine));
            }
            return new RouterConfiguration(string.Join(" and ", files), RouterKey, machines);
        }
        return ReadCorosync(sources, files, texts, notes);
    }

    // One corosync.conf and at most one file of Pacemaker, in any order.
    private static CorosyncConfiguration ReadCorosync(string[] sources, List<string> files, byte[][] texts, List<ImportNote> notes)
    {
        static CliException Usage(string problem) =>
            new(ErrorCatalogue.CommandLine, ("problem", problem), ("help", "mbr config import --help"));

        var isPacemaker = Enumerable.Range(0, texts.Length).ToLookup(index => PacemakerFile.Is(ForeignText.Decode(texts[index])));
        var (own, manager) = (isPacemaker[false].ToList(), isPacemaker[true].ToList());
        if (own.Count == 0)
            throw Usage($"{sources[0]} comes from Pacemaker, which does not have the addresses of the nodes; name the corosync.conf too");
        if (own.Count > 1)
            throw Usage($"{sources[own[1]]} is one more file; a corosync.conf is the same on all nodes. "
                + $"For the fence devices of Pacemaker, {PacemakerFile.Export}");
        if (manager.Count > 1)
            throw Usage($"{sources[manager[1]]} is a second file of Pacemaker; {PacemakerFile.Export}");
        return new CorosyncConfiguration(sources[own[0]], CorosyncFile.Read(texts[own[0]], notes))
        {
            Pacemaker = manager is [var index] ? PacemakerFile.Read(files[index], ForeignText.Decode(texts[index]), notes) : null,
        };
    }

    private static IEnumerable<string> HeartbeatSources(string[] sources, List<ImportNote> notes)
    {
        var others = sources.Where(static source => File.Exists(source)
            && Path.GetFileName(source) is not (HeartbeatHost.Main or HeartbeatHost.Resources or HeartbeatHost.Secrets)).ToList();
        const string Unread = "not imported: with heartbeat only ha.cf, haresources and authkeys are read";
        notes.AddRange(others.Select(static other => new ImportNote(0, NoteKind.Decision, Unread) { File = other }));
        return sources.Where(source => !others.Contains(source));
    }

    private static IEnumerable<string> UcarpFilesIn(string folder) =>
        Directory.EnumerateFiles(folder, "vip-*.conf").Where(static file => Path.GetFileName(file) != UcarpCommon)
            .Order(StringComparer.Ordinal);

    // A folder stands for the configuration in it.
    private static string FileIn(string source)
    {
        if (!Directory.Exists(source))
            return source;
        var known = new[] { KeepalivedName, CorosyncName }.Select(name => Path.Combine(source, name)).FirstOrDefault(File.Exists)
            ?? UcarpFilesIn(source).FirstOrDefault();
        return known ?? throw new CliException(ErrorCatalogue.CannotRead, ("file", source), ("detail", $"it has neither {HeartbeatHost.Main} nor {KeepalivedName}, {CorosyncName} or vip-001.conf"));
    }

    // What all addresses of a machine have in common stands in a file of its own.
    private static async Task<IReadOnlyList<UcarpSettings>> ReadUcarpAsync(string file, byte[] bytes, CancellationToken cancellationToken)
    {
        var common = Path.Combine(Path.GetDirectoryName(Path.GetFullPath(file))!, UcarpCommon); // a file has a folder
        var text = ForeignText.Decode(bytes);
        if (Path.GetFileName(file).StartsWith("vip-", StringComparison.Ordinal) && File.Exists(common))
            text += "\n" + string.Join('\n', ForeignText.Decode(await ReadAsync(common, cancellationToken)).Split('\n').Where(line => line.Split('=') is not [var key, _, ..] || !$"\n{text}".Contains($"\n{key}=", StringComparison.Ordinal)));
        return UcarpFile.Read(file, text);
    }

    private static async Task<HeartbeatHost> ReadHeartbeatAsync(string source, CancellationToken cancellationToken)
    {
        var folder = Directory.Exists(source) ? source : Path.GetDirectoryName(Path.GetFullPath(source))!; // a file has a folder
        string PathOf(string file) => Path.Combine(folder, file);
        async Task<byte[]?> TryReadAsync(string file) => File.Exists(PathOf(file)) ? await ReadAsync(PathOf(file), cancellationToken) : null;

        var directives = await ReadAsync(PathOf(HeartbeatHost.Main), cancellationToken);
        var (groups, keys) = (await TryReadAsync(HeartbeatHost.Resources), await TryReadAsync(HeartbeatHost.Secrets));
        return new HeartbeatHost(
            folder,
            HeartbeatFile.ReadDirectives(PathOf(HeartbeatHost.Main), directives),
            groups is null ? null : HeartbeatFile.ReadGroups(PathOf(HeartbeatHost.Resources), groups),
            keys is null ? null : HeartbeatFile.ReadKeys(PathOf(HeartbeatHost.Secrets), keys),
            keys is null ? UnixFileMode.None : File.GetUnixFileMode(PathOf(HeartbeatHost.Secrets)));
    }

    private static async Task<byte[]> ReadAsync(string file, CancellationToken cancellationToken)
    {
        try
        {
            await using var stream = File.OpenRead(file);
            var bytes = new byte[BytesMax + 1];
            var length = await stream.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, cancellationToken);
            return length <= BytesMax
                ? bytes[..length]
                : throw new CliException(ErrorCatalogue.CannotRead, ("file", file), ("detail", $"it has more than {BytesMax} bytes, which no configuration has"));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotRead, error, ("file", file), ("detail", error.Message));
        }
    }
}
