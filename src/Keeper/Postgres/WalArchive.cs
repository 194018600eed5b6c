namespace Membership.Keeper.Postgres;

/// <summary>The administrator's WAL archive, through the <c>archive_command</c> and <c>restore_command</c> of the copy.</summary>
internal sealed class WalArchive(DataDirectory data, OwnedFiles files, PostgresPrograms programs)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <summary>Returns the <c>restore_command</c>, or null if there is none.</summary>
    public Task<string?> ReadRestoreCommandAsync(CancellationToken cancellationToken) => ReadAsync("restore_command", cancellationToken);

    /// <summary>Returns the <c>archive_command</c>, or null if archiving is off or uses a library.</summary>
    public Task<string?> ReadArchiveCommandAsync(CancellationToken cancellationToken) => ReadAsync("archive_command", cancellationToken);

    /// <exception cref="ResourceException">The command has failed.</exception>
    public Task StoreAsync(string command, string path, CancellationToken cancellationToken) =>
        programs.RunShellCommandAsync("archive_command", Expand(command, Path.GetFileName(path), path), Timeout, cancellationToken);

    /// <summary>Returns true if the file is known to be in the archive.</summary>
    public async Task<bool> ContainsAsync(string command, string name, CancellationToken cancellationToken)
    {
        try
        {
            return await FetchAsync(command, name, files.Delete, cancellationToken);
        }
        catch (ResourceException)
        {
            return false;   // The callers then keep or archive the file, and report a failure of that.
        }
    }

    /// <summary>Puts a segment into <c>pg_wal</c>, where a standby finds it. Returns false if the archive lacks it.</summary>
    /// <exception cref="ResourceException">The command gave no answer.</exception>
    public Task<bool> RestoreAsync(string command, string name, CancellationToken cancellationToken) => FetchAsync(command, name, path =>
    {
        files.Write(data.GetPath($"pg_wal/archive_status/{name}.done"), "");
        files.Install(path, data.GetPath($"pg_wal/{name}"));
    }, cancellationToken);

    private async Task<bool> FetchAsync(string command, string name, Action<string> use, CancellationToken cancellationToken)
    {
        var target = $"pg_wal/{DataDirectory.UncopiedPrefix}{name}";
        try
        {
            var isRestored = await programs.TryRestoreAsync(Expand(command, name, target), Timeout, cancellationToken);
            if (!isRestored || !files.Exists(data.GetPath(target))) return false;
            use(data.GetPath(target));
            return true;
        }
        finally
        {
            files.Delete(data.GetPath(target));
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
