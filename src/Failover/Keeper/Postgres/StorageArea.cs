using System.Runtime.InteropServices;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>One directory that a full copy replaces, without leaving its file system: the data, the WAL or a tablespace.</summary>
/// <remarks>
/// The new and the old content lie beside the directory. If it is a mount point, or its parent is not writable, they lie inside it.
/// </remarks>
/// <param name="path">The directory, which is no symbolic link.</param>
/// <param name="isShared">Other databases may have files in the directory, so only the entries that the copy brings are replaced.</param>
internal sealed class StorageArea(string path, OwnedFiles files, bool isShared = false)
{
    private const string StagingSuffix = "membership-new";

    /// <summary>Without this file a directory is no data directory, so it leaves first and arrives last.</summary>
    private const string VersionFile = "PG_VERSION";

    private bool _isInside;

    public string Path => path;

    public string Staging => GetHome(StagingSuffix, _isInside);

    public static bool IsContent(string name) =>
        name != "lost+found" && !name.StartsWith(DataDirectory.UncopiedPrefix, StringComparison.Ordinal);

    public bool Has(string suffix) => files.Exists(GetHome(suffix, isInside: false)) || files.Exists(GetHome(suffix, isInside: true));

    public void Discard(string suffix)
    {
        files.DeleteDirectory(GetHome(suffix, isInside: false));
        files.DeleteDirectory(GetHome(suffix, isInside: true));
    }

    /// <summary>Creates an empty staging directory.</summary>
    public void BeginStaging()
    {
        Discard(StagingSuffix);
        _isInside = isShared || MountTable.Read().FindAt(FileCalls.ResolvePath(path) ?? path) is not null;
        try
        {
            files.CreateDirectory(Staging);
        }
        catch (UnauthorizedAccessException) when (!_isInside && files.Exists(path))
        {
            _isInside = true;
            files.CreateDirectory(Staging);
        }

        if (!_isInside && files.List(path).Any(IsContent)) CheckRename();
    }

    /// <summary>Puts the staged content in place. Returns the directory that has the old content, or null if there was none.</summary>
    public string? Commit(string keptSuffix)
    {
        var (kept, arriving) = (GetHome(keptSuffix, _isInside), files.List(Staging));
        var leaving = files.List(path).Where(name => isShared ? arriving.Contains(name) : IsContent(name)).ToList();
        if (_isInside)
        {
            if (leaving.Count > 0) files.CreateDirectory(kept);
            foreach (var name in leaving.OrderBy(static name => name != VersionFile)) files.Move($"{path}/{name}", $"{kept}/{name}");
            foreach (var name in arriving.OrderBy(static name => name == VersionFile)) files.Move($"{Staging}/{name}", $"{path}/{name}");
            if (!isShared) files.Run(() => File.SetUnixFileMode(path, File.GetUnixFileMode(Staging)));
            files.DeleteDirectory(Staging);
        }
        else
        {
            if (leaving.Count > 0) files.Move(path, kept);
            else files.DeleteDirectory(path);
            files.Move(Staging, path);
        }

        return leaving.Count > 0 ? kept : null;
    }

    /// <summary>A rename onto a directory with content always fails, and its error shows whether the real one would.</summary>
    private void CheckRename()
    {
        const int NotEmpty = 39, Exists = 17;
        files.CreateDirectory($"{Staging}/probe");
        var error = files.Run(() => FileCalls.RenameAt(FileCalls.CurrentDirectory, path, FileCalls.CurrentDirectory, Staging) == 0
            ? 0
            : Libc.Errno);
        files.DeleteDirectory($"{Staging}/probe");
        if (error is not (NotEmpty or Exists))
            throw new ResourceException(
                $"a full copy has to rename {path}, which fails: {Marshal.GetPInvokeErrorMessage(error)}. "
                + "If it lies in an image's layer, put it on a volume");
    }

    private string GetHome(string suffix, bool isInside) =>
        isInside ? $"{path}/{DataDirectory.UncopiedPrefix}{suffix}" : $"{path}.{suffix}";
}
