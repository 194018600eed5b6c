using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Looks for permissions that a running server ignores, but that prevent its next start or a rewind.</summary>
internal sealed class FileAudit(DataDirectory data)
{
    private const int OwnerWrite = 0b010_000_000, GroupRead = 0b100_000, GroupWrite = 0b010_000, GroupExecute = 0b001_000, Others = 0b111;

    public string? FindUnwritableDirectory() => FileStatus.Read(data.Path) is { } directory && (directory.Mode & OwnerWrite) == 0
        ? $"it could not be promoted, because {data.Path} needs mode 0700 or 0750"
        : null;

    /// <summary>Returns the first finding, or null.</summary>
    /// <param name="keyFile">The value of <c>ssl_key_file</c>, or empty without TLS.</param>
    public string? Run(string keyFile)
    {
        if (FileStatus.Read(data.Path) is not { } directory) return null;
        if ((directory.Mode & (GroupWrite | Others)) != 0) return $"it would not start again, because {data.Path} needs mode 0700 or 0750";

        // OwnedFiles lacks the supplementary groups, through which Debian's server reaches its key.
        if (keyFile.Length > 0 && !IsValidKey(FileStatus.Read(Path.Combine(data.Path, keyFile)), directory.Owner))
            return $"it would not start again, because the TLS key {keyFile} must be its own with mode 0600, or root's with 0640";
        return data.Files.Run(() => new DirectoryInfo(data.Path).GetFiles())
            .Where(file => file.LinkTarget is null && FileStatus.Read(file.FullName) is { } status && status.Owner != directory.Owner)
            .Select(static file => $"a rewind would fail, because {file.FullName} belongs to another user; use chown, or move it out")
            .FirstOrDefault();
    }

    private static bool IsValidKey(FileStatus? status, uint server) =>
        status is { } key && (key.Mode & (GroupWrite | GroupExecute | Others)) == 0
        && key.Owner == ((key.Mode & GroupRead) == 0 ? server : 0);
}
