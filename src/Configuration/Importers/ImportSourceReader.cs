using System.IO.Enumeration;
using Membership.Import.Balancers;
using Membership.Import.Corosync;
using Membership.Import.Heartbeat;
using Membership.Import.Pacemaker;
using Membership.Import.Routers;
using Membership.Text;

namespace Membership.Import;

/// <summary>Reads the files to import and detects which product they belong to, first by file name and then by content.</summary>
public static class ImportSourceReader
{
    private const int BytesMax = CorosyncFile.BytesMax;
    private const string KeepalivedFileName = "keepalived.conf";
    private const string CorosyncFileName = "corosync.conf";
    private const string UcarpCommonFileName = "vip-common.conf";

    /// <summary>Reads the import sources: one file or directory, one per node, or a ucarp command line.</summary>
    /// <exception cref="ImportSourceException">A source cannot be read, or its format is not recognized.</exception>
    public static async Task<IImportableConfiguration> ReadAsync(
        string[] sources, List<ImportNote> notes, CancellationToken cancellationToken)
    {
        var words = sources is [var line] && line.Contains(' ', StringComparison.Ordinal) && !File.Exists(line)
            ? [.. UcarpFile.SplitShellWords(line)]
            : sources;
        if (words.Length > 1 && Path.GetFileName(words[0]) == "ucarp")
            return new UcarpConfiguration("the ucarp command line", [("ucarp", [UcarpFile.ParseCommandLine("ucarp", 1, words[1..])])]);
        if (sources.Any(static source =>
            File.Exists(Path.Combine(source, HeartbeatNodeFiles.MainFile))
            || Path.GetFileName(source) is HeartbeatNodeFiles.MainFile or HeartbeatNodeFiles.ResourcesFile or HeartbeatNodeFiles.KeysFile))
            return new HeartbeatConfiguration([.. await Task.WhenAll(HeartbeatSources(sources, notes)
                .Select(source => ReadHeartbeatAsync(source, cancellationToken)))]);

        var files = sources.Select(FindConfigurationFile).ToList();
        var texts = await Task.WhenAll(files.Select(file => ReadAsync(file, cancellationToken)));
        var text = TextFileDecoder.Decode(texts[0]);
        if (text.Split('\n').All(static line => line.TrimStart() is "" or ['#' or '!', ..]))
            throw new ImportSourceException(files[0], "the file is empty or has only comments, so there is nothing to import");
        if (Path.GetFileName(files[0]) == KeepalivedFileName || KeepalivedFile.Recognizes(text))
        {
            var machines = new List<(string, IReadOnlyList<ImportSourceLine>)>();
            foreach (var (file, bytes) in files.Zip(texts))
                machines.Add(
                    (file, await new KeepalivedIncludes(path => ReadAsync(path, cancellationToken), notes).ReadAsync(file, bytes)));
            return new KeepalivedConfiguration(machines);
        }
        if (Path.GetFileName(files[0]) == LdirectordFile.FileName || LdirectordFile.Recognizes(text))
            return new LdirectordConfiguration([.. files.Zip(texts, static (file, bytes) => (file, TextFileDecoder.Decode(bytes)))]);
        if (UcarpFile.Recognizes(text) && !PacemakerFile.Recognizes(text))
        {
            var machines = new List<(string, IReadOnlyList<UcarpSettings>)>();
            foreach (var (source, file, bytes) in sources.Zip(files, texts))
            {
                // With several sources, a script may be the copy of another node's, so this host's files do not apply to it.
                string? ReadInclude(string path) => Directory.Exists(source) ? ReadIncludeIn(source, path)
                    : sources.Length == 1 ? LocalHostFacts.ReadSmallFile(path) : null;
                List<UcarpSettings> all = [.. await ReadUcarpAsync(file, bytes, ReadInclude, cancellationToken)];
                foreach (var otherFile in Directory.Exists(source) ? UcarpFilesIn(source).Where(other => other != file) : [])
                    all.AddRange(
                        await ReadUcarpAsync(otherFile, await ReadAsync(otherFile, cancellationToken), ReadInclude, cancellationToken));
                machines.Add((file, all));
            }
            return new UcarpConfiguration(string.Join(" and ", files), machines);
        }
        return ReadCorosync(sources, files, texts, notes);
    }

    // Accepts one corosync.conf and at most one Pacemaker configuration, in either order.
    private static CorosyncConfiguration ReadCorosync(string[] sources, List<string> files, byte[][] texts, List<ImportNote> notes)
    {
        static ImportSourceException Usage(string problem) => new(file: null, problem);

        var isPacemaker = Enumerable.Range(0, texts.Length)
            .ToLookup(index => PacemakerFile.Recognizes(TextFileDecoder.Decode(texts[index])));
        var (corosyncIndexes, pacemakerIndexes) = (isPacemaker[false].ToList(), isPacemaker[true].ToList());
        if (corosyncIndexes.Count == 0)
            throw Usage(
                $"{sources[0]} is a Pacemaker configuration, which does not contain the node addresses; specify the corosync.conf too");
        if (corosyncIndexes.Count > 1
            && corosyncIndexes.FindIndex(index => texts[index].AsSpan().IndexOf("totem"u8) < 0) is >= 0 and var odd)
            throw Usage(
                $"{sources[corosyncIndexes[odd]]} is "
                + (string.IsNullOrWhiteSpace(TextFileDecoder.Decode(texts[corosyncIndexes[odd]]))
                    ? "empty" : "neither a corosync.conf nor a Pacemaker configuration")
                + $". To import Pacemaker's resources and fence devices, {PacemakerFile.ExportHint}");
        if (corosyncIndexes.Count > 1)
            throw Usage(
                $"{sources[corosyncIndexes[1]]} is an extra file; specify only one corosync.conf, because it is the same on all nodes. "
                    + $"To import Pacemaker's resources and fence devices, {PacemakerFile.ExportHint}");
        if (pacemakerIndexes.Count > 1)
            throw Usage($"{sources[pacemakerIndexes[1]]} is a second Pacemaker configuration; {PacemakerFile.ExportHint}");
        return new CorosyncConfiguration(sources[corosyncIndexes[0]], CorosyncFile.Read(texts[corosyncIndexes[0]], notes))
        {
            Pacemaker = pacemakerIndexes is [var index]
                ? PacemakerFile.Read(files[index], TextFileDecoder.Decode(texts[index]), notes)
                : null,
        };
    }

    private static IEnumerable<string> HeartbeatSources(string[] sources, List<ImportNote> notes)
    {
        var others = sources.Where(static source => File.Exists(source)
            && Path.GetFileName(source) is not (HeartbeatNodeFiles.MainFile or HeartbeatNodeFiles.ResourcesFile
                or HeartbeatNodeFiles.KeysFile)).ToList();
        const string NotImportedMessage = "not imported: the heartbeat importer reads only ha.cf, haresources and authkeys";
        notes.AddRange(others.Select(static other => new ImportNote(0, ImportNoteSeverity.Decision, NotImportedMessage) { File = other }));
        return sources.Where(source => !others.Contains(source));
    }

    // Without vip-*.conf files, any file may start ucarp. A script and the settings that it reads define the same instance.
    private static List<string> UcarpFilesIn(string folder)
    {
        var files = Directory.EnumerateFiles(folder).Order(StringComparer.Ordinal).ToList();
        var numbered = files.FindAll(static file =>
            Path.GetFileName(file) is not UcarpCommonFileName and var name
            && FileSystemName.MatchesSimpleExpression("vip-*.conf", name, false));
        if (numbered.Count > 0) return numbered;
        var texts = files.ConvertAll(static file => (File: file, Text: LocalHostFacts.ReadSmallFile(file) ?? ""));
        var scripts =
            texts.FindAll(each => UcarpFile.ReadCommandLines(each.File, each.Text, path => ReadIncludeIn(folder, path)).Count > 0);
        return (scripts.Count > 0 ? scripts : texts.FindAll(static each => UcarpFile.Read(each.File, each.Text).Count > 0))
            .ConvertAll(static each => each.File);
    }

    private static string? ReadIncludeIn(string folder, string path) =>
        LocalHostFacts.ReadSmallFile(Path.Join(folder, Path.GetFileName(path)));

    // If the source is a directory, returns the configuration file in it.
    private static string FindConfigurationFile(string source)
    {
        if (!Directory.Exists(source))
            return source;
        var known = new[] { KeepalivedFileName, CorosyncFileName }.Select(name => Path.Combine(source, name)).FirstOrDefault(File.Exists)
            ?? UcarpFilesIn(source).FirstOrDefault();
        return known
            ?? throw new ImportSourceException(
                source,
                $"the directory contains none of {HeartbeatNodeFiles.MainFile}, {KeepalivedFileName}, "
                + $"{CorosyncFileName} and vip-001.conf, and no script that starts ucarp");
    }

    // Settings shared by all virtual IPs of a node are in vip-common.conf. They apply unless the vip-*.conf file overrides them.
    private static async Task<IReadOnlyList<UcarpSettings>> ReadUcarpAsync(
        string file, byte[] bytes, Func<string, string?> readInclude, CancellationToken cancellationToken)
    {
        // The full path of a file always has a directory.
        var common = Path.Combine(Path.GetDirectoryName(Path.GetFullPath(file))!, UcarpCommonFileName);
        var text = TextFileDecoder.Decode(bytes);
        if (Path.GetFileName(file).StartsWith("vip-", StringComparison.Ordinal) && File.Exists(common))
            text += "\n"
                + string.Join(
                    '\n',
                    TextFileDecoder.Decode(await ReadAsync(common, cancellationToken))
                        .Split('\n')
                        .Where(line =>
                            line.Split('=') is not [var key, _, ..] || !$"\n{text}".Contains($"\n{key}=", StringComparison.Ordinal)));
        return UcarpFile.Read(file, text, readInclude);
    }

    private static async Task<HeartbeatNodeFiles> ReadHeartbeatAsync(string source, CancellationToken cancellationToken)
    {
        // The full path of a file always has a directory.
        var folder = Directory.Exists(source) ? source : Path.GetDirectoryName(Path.GetFullPath(source))!;
        string PathOf(string file) => Path.Combine(folder, file);
        async Task<byte[]?> TryReadAsync(string file) =>
            File.Exists(PathOf(file)) ? await ReadAsync(PathOf(file), cancellationToken) : null;

        var directives = await ReadAsync(PathOf(HeartbeatNodeFiles.MainFile), cancellationToken);
        var (groups, keys) = (await TryReadAsync(HeartbeatNodeFiles.ResourcesFile), await TryReadAsync(HeartbeatNodeFiles.KeysFile));
        return new HeartbeatNodeFiles(
            folder,
            HeartbeatFile.ReadDirectives(PathOf(HeartbeatNodeFiles.MainFile), directives),
            groups is null ? null : HeartbeatFile.ReadHaresources(PathOf(HeartbeatNodeFiles.ResourcesFile), groups),
            keys is null ? null : HeartbeatFile.ReadAuthkeys(PathOf(HeartbeatNodeFiles.KeysFile), keys),
            keys is null ? UnixFileMode.None : File.GetUnixFileMode(PathOf(HeartbeatNodeFiles.KeysFile)));
    }

    private static async Task<byte[]> ReadAsync(string file, CancellationToken cancellationToken)
    {
        try
        {
            await using var stream = File.OpenRead(file);
            var bytes = new byte[BytesMax + 1];
            var length = await stream.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, cancellationToken);
            if (length > BytesMax && PacemakerFile.IsXml(TextFileDecoder.Decode(bytes)))
            {
                Array.Resize(ref bytes, PacemakerFile.BytesMax + 1);
                length += await stream.ReadAtLeastAsync(bytes.AsMemory(length), bytes.Length - length, false, cancellationToken);
            }
            if (length < bytes.Length)
                return bytes[..length];
            throw new ImportSourceException(
                file,
                length > PacemakerFile.BytesMax
                    ? $"it is larger than {PacemakerFile.BytesMax} bytes, the limit for a CIB; "
                        + "export it without the status: cibadmin --query --scope configuration"
                    : $"it is larger than {BytesMax} bytes, the limit for a configuration file");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new ImportSourceException(file, error.Message, error);
        }
    }
}
