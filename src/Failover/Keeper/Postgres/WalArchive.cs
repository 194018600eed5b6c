namespace Membership.Keeper.Postgres;

/// <summary>What the archive returns for a local file.</summary>
internal enum Archived
{
    Nothing,
    Same,
    Other,
}

/// <summary>The administrator's WAL archive, through the <c>archive_command</c> and <c>restore_command</c> of the copy.</summary>
internal sealed class WalArchive(DataDirectory data, PostgresPrograms programs)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    private enum Fetched
    {
        Nothing,

        /// <summary>The command has failed after some output, as for a truncated compressed file.</summary>
        Part,
        Whole,
    }

    /// <summary>Returns the <c>restore_command</c>, or null if there is none.</summary>
    public Task<string?> ReadRestoreCommandAsync(CancellationToken cancellationToken) => ReadAsync("restore_command", cancellationToken);

    /// <summary>Returns the <c>archive_command</c>, or null if archiving is off or uses a library.</summary>
    public Task<string?> ReadArchiveCommandAsync(CancellationToken cancellationToken) => ReadAsync("archive_command", cancellationToken);

    /// <summary>Archives a file of <c>pg_wal</c>, as the server would.</summary>
    /// <exception cref="ResourceException">The command has failed.</exception>
    public Task StoreAsync(string command, string name, CancellationToken cancellationToken) =>
        programs.RunShellCommandAsync("archive_command", Expand(command, name, $"pg_wal/{name}"), Timeout, cancellationToken);

    /// <summary>Returns the files of <c>pg_wal</c> that wait for the archiver, oldest first.</summary>
    public List<string> ListReady() =>
    [
        .. data.Files.List(data.GetPath("pg_wal/archive_status")).Where(static name => Path.GetExtension(name) == ".ready")
            .Select(static name => Path.GetFileNameWithoutExtension(name)).Where(name => data.Files.Exists(data.GetPath($"pg_wal/{name}")))
            .Order(StringComparer.Ordinal),
    ];

    /// <summary>Leaves the archiver only the oldest segment, on which it works, and the history files, which it takes first.</summary>
    public void PostponeBacklog()
    {
        var names = ListReady().FindAll(static name => Path.GetExtension(name) != ".history");
        foreach (var path in names.Skip(1).Reverse().Select(name => data.GetPath($"pg_wal/archive_status/{name}.ready")))
        {
            if (!data.Files.Exists(data.GetPath($"pg_wal/archive_status/{names[0]}.ready"))) return;
            data.Files.Run(() => File.Move(path, path + DataDirectory.PostponedSuffix, overwrite: true));
        }
    }

    public void MarkReady(string name) => Mark(name, "done", "ready");

    public void MarkDone(string name) => Mark(name, "ready", "done");

    /// <summary>Returns the text of an archived file, or null if the archive lacks it.</summary>
    /// <exception cref="ResourceException">The command gave no answer.</exception>
    public async Task<string?> ReadFileAsync(string command, string name, TimeSpan timeout, CancellationToken cancellationToken)
    {
        string? text = null;
        await FetchAsync(command, name, path => text = data.Files.Read(path), timeout, cancellationToken);
        return text;
    }

    /// <summary>Compares a local file with the one of its name in the archive. An interrupted command may have left half of it.</summary>
    public async Task<Archived> CompareAsync(string command, string path, CancellationToken cancellationToken)
    {
        try
        {
            var (own, isSame) = (data.Files.Hash(path), false);
            var outcome = await FetchAsync(
                command, Path.GetFileName(path), fetched => isSame = data.Files.Hash(fetched) == own, Timeout, cancellationToken);
            return outcome == Fetched.Nothing ? Archived.Nothing : isSame ? Archived.Same : Archived.Other;
        }
        catch (ResourceException)
        {
            return Archived.Nothing;   // The callers then keep or archive the file, and report a failure of that.
        }
    }

    /// <summary>Puts a segment into <c>pg_wal</c>, where a standby finds it. Returns false if the archive lacks it.</summary>
    /// <exception cref="ResourceException">The command gave no answer.</exception>
    public async Task<bool> RestoreAsync(string command, string name, CancellationToken cancellationToken)
    {
        return await FetchAsync(command, name, Install, Timeout, cancellationToken) == Fetched.Whole;

        void Install(string path)
        {
            MarkDone(name);
            data.Files.Install(path, data.GetPath($"pg_wal/{name}"));
        }
    }

    private void Mark(string name, string from, string to)
    {
        data.Files.Delete(data.GetPath($"pg_wal/archive_status/{name}.{from}"));
        data.Files.Write(data.GetPath($"pg_wal/archive_status/{name}.{to}"), "");
    }

    private async Task<Fetched> FetchAsync(
        string command, string name, Action<string> use, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var target = $"pg_wal/{DataDirectory.UncopiedPrefix}{name}";
        try
        {
            var isRestored = await programs.TryRestoreAsync(Expand(command, name, target), timeout, cancellationToken);
            var path = data.GetPath(target);
            if (!data.Files.Exists(path)) return Fetched.Nothing;
            if (!isRestored) return data.Files.Run(() => new FileInfo(path).Length) > 0 ? Fetched.Part : Fetched.Nothing;
            use(path);
            return Fetched.Whole;
        }
        finally
        {
            data.Files.Delete(data.GetPath(target));
        }
    }

    private async Task<string?> ReadAsync(string setting, CancellationToken cancellationToken) =>
        await programs.ReadSettingAsync(setting, cancellationToken) is not ("" or "(disabled)") and var command ? command : null;

    /// <summary>The value of <c>%r</c> lets a command clean up nothing.</summary>
    private static string Expand(string command, string name, string path) => string.Join(
        '%',
        command.Split("%%").Select(part => part.Replace("%r", new string('0', 24), StringComparison.Ordinal)
            .Replace("%f", name, StringComparison.Ordinal).Replace("%p", path, StringComparison.Ordinal)));
}
