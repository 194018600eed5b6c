using Membership.Linux;
using Membership.Settings;
using Microsoft.Win32.SafeHandles;

namespace Membership.Keeper.Installation;

/// <summary>The new content of one file.</summary>
/// <param name="KeepsPermissions">
/// The file keeps its present owner and group, and their permissions. Otherwise it is the keeper's, with mode 0600.
/// </param>
internal sealed record FileReplacement(string Name, byte[] Content, bool KeepsPermissions = false);

/// <summary>A configuration directory that only root or the keeper's user can change, and in which one of them put the marker.</summary>
/// <remarks>
/// All access goes through one descriptor, so the directory that was checked is the one that is written. No link in it is followed.
/// </remarks>
internal sealed class TrustedDirectory : IDisposable
{
    /// <summary>The prefix of the names of temporary files.</summary>
    public const string TemporaryPrefix = ".install-";

    private const int ReadBytesMax = 16 << 20;
    private const int WriteAccess = 2;   // W_OK

    /// <summary>The permissions that a new file never inherits.</summary>
    private const UnixFileMode DroppedMode = UnixFileMode.SetUser | UnixFileMode.SetGroup | PrivateFile.OthersAccess;

    /// <summary>The number of files for which <see cref="RequireRoom"/> allows an inode and a partly used block.</summary>
    private const ulong SpareFiles = 16;

    private readonly SafeFileHandle _handle;

    private TrustedDirectory(string location, SafeFileHandle handle) => (Location, _handle) = (location, handle);

    public string Location { get; }

    private int Descriptor => DescriptorOf(_handle);

    private string DescriptorPath => $"/proc/self/fd/{Descriptor}";

    /// <exception cref="ResourceException">The directory cannot be opened, is not managed, or is open to other users.</exception>
    public static TrustedDirectory Open(string location)
    {
        var descriptor = FileCalls.Open(location, FileCalls.ReadOnly | FileCalls.DirectoryOnlyFlag | FileCalls.CloseOnExec, 0);
        if (descriptor < 0) throw CreateError(Libc.Errno, "open", location);
        var directory = new TrustedDirectory(location, new SafeFileHandle(descriptor, ownsHandle: true));
        try
        {
            directory.RequireTrust();
            return directory;
        }
        catch
        {
            directory.Dispose();
            throw;
        }
    }

    /// <summary>Returns the content of a regular file, or null if the name does not exist.</summary>
    public byte[]? Read(string name)
    {
        using var file = OpenRegularFile(name);
        if (file is null) return null;
        var size = RandomAccess.GetLength(file);
        if (size > ReadBytesMax) throw new ResourceException($"{PathOf(name)} is larger than {ReadBytesMax >> 20} MiB. Move it away.");
        var content = new byte[size];
        var length = FileCalls.Read(DescriptorOf(file), content);
        return length < 0 ? throw CreateError(Libc.Errno, "read", PathOf(name)) : content[..length];
    }

    /// <summary>Throws unless the directory is writable and its file system has room for new files of this total size.</summary>
    public void RequireRoom(long sizeBytes)
    {
        if (FileCalls.CheckAccessAt(Descriptor, ".", WriteAccess, 0) != 0) throw CreateError(Libc.Errno, "write to", Location);
        if (FileCalls.StatFileSystem(DescriptorPath, out var disk) != 0) throw CreateError(Libc.Errno, "examine", Location);
        if (disk.BlocksAvailable * disk.BlockBytes < (ulong)sizeBytes + (SpareFiles * disk.BlockBytes)
            || (disk.TotalInodes > 0 && disk.InodesAvailable < SpareFiles))
            throw new ResourceException($"the file system of {Location} has no room for the new files. Free some space.");
    }

    /// <summary>
    /// Replaces the files in order, each atomically and durably. All content is on disk before the first rename, so a disk without room
    /// for it changes nothing.
    /// </summary>
    public void Replace(IReadOnlyList<FileReplacement> files, Action? afterOperation)
    {
        RemoveTemporaryFiles();   // a keeper that was killed leaves them behind
        try
        {
            foreach (var (index, file) in files.Index()) WriteTemporaryFile($"{TemporaryPrefix}{index}", file, afterOperation);
            foreach (var (index, file) in files.Index())
            {
                if (FileCalls.RenameAt(Descriptor, $"{TemporaryPrefix}{index}", Descriptor, file.Name) != 0)
                    throw CreateError(Libc.Errno, "replace", PathOf(file.Name));
                if (FileCalls.Sync(Descriptor) != 0) throw CreateError(Libc.Errno, "sync", Location);
                afterOperation?.Invoke();
            }
        }
        catch (Exception failure) when (failure is ResourceException or IOException or UnauthorizedAccessException)
        {
            RemoveTemporaryFiles();
            throw;
        }
    }

    /// <summary>Deletes a regular file whose content has this digest. Returns false if the name is anything else, or missing.</summary>
    public bool DeleteIfUnchanged(string name, string digest)
    {
        if (new FileInfo(Path.Join(DescriptorPath, name)) is not { Exists: true, LinkTarget: null, Length: > 0 and <= ReadBytesMax }
            || Read(name) is not { } content || InstalledVersion.DigestOf(content) != digest)
            return false;
        return FileCalls.UnlinkAt(Descriptor, name, 0) == 0 ? true : throw CreateError(Libc.Errno, "remove", PathOf(name));
    }

    public void Dispose() => _handle.Dispose();

    private void RequireTrust()
    {
        var markerPath = PathOf(ManagedDirectory.MarkerName);
        using var marker = OpenRegularFile(ManagedDirectory.MarkerName)
            ?? throw new ResourceException($"the node is not managed: {markerPath} does not exist. Run `mbr cluster manage` on it.");
        RequireTrustedOwner(FileCalls.GetOwnerAndMode(DescriptorOf(marker))?.Owner, markerPath);
        RequireTrustedOwner(FileStatus.Read(DescriptorPath)?.Owner, Location);
        // A user who can write to the directory could rename one of root's files to the marker.
        if ((File.GetUnixFileMode(_handle) & (UnixFileMode.GroupWrite | UnixFileMode.OtherWrite)) != 0)
            throw new ResourceException($"other users can write to {Location}. Run `chmod go-w {Location}`.");
    }

    private static void RequireTrustedOwner(uint? owner, string path)
    {
        if (owner != 0 && owner != ProcessCalls.GetEffectiveUserId())
            throw new ResourceException($"{path} must be owned by root or by the keeper's user, but is owned by user {owner}.");
    }

    private SafeFileHandle? OpenRegularFile(string name)
    {
        // Open without blocking, in case the name is a named pipe.
        var descriptor = FileCalls.OpenAt(
            Descriptor, name, FileCalls.ReadOnly | FileCalls.NoFollow | FileCalls.Nonblocking | FileCalls.CloseOnExec, 0);
        if (descriptor < 0)
        {
            return Libc.Errno switch
            {
                Libc.Enoent => null,
                Libc.Eloop => throw new ResourceException($"{PathOf(name)} is a symbolic link. Replace it with a regular file."),
                var errno => throw CreateError(errno, "open", PathOf(name)),
            };
        }

        if (FileCalls.GetOwnerAndMode(descriptor) is not null) return new SafeFileHandle(descriptor, ownsHandle: true);
        _ = Libc.Close(descriptor);
        throw new ResourceException($"{PathOf(name)} is not a regular file.");
    }

    private void WriteTemporaryFile(string temporary, FileReplacement file, Action? afterOperation)
    {
        using var present = OpenRegularFile(file.Name);
        var descriptor = FileCalls.OpenAt(
            Descriptor, temporary, FileCalls.WriteOnly | FileCalls.CreateFlag | FileCalls.ExclusiveFlag | FileCalls.CloseOnExec,
            FileCalls.OwnerOnlyFileMode);
        if (descriptor < 0) throw CreateError(Libc.Errno, "write", PathOf(file.Name));
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        afterOperation?.Invoke();
        // An unprivileged keeper may be unable to set the group. The mode then stays 0600, so that no other group gains access.
        if (file.KeepsPermissions && present is not null && FileCalls.TryCopyOwnership(DescriptorOf(present), descriptor))
            File.SetUnixFileMode(handle, File.GetUnixFileMode(present) & ~DroppedMode);
        if (!FileCalls.TryWrite(descriptor, file.Content) || FileCalls.Sync(descriptor) != 0)
            throw CreateError(Libc.Errno, "write", PathOf(file.Name));
        afterOperation?.Invoke();
    }

    private void RemoveTemporaryFiles()
    {
        foreach (var path in Directory.GetFileSystemEntries(DescriptorPath, TemporaryPrefix + "*"))
        {
            var name = Path.GetFileName(path);
            if (FileCalls.UnlinkAt(Descriptor, name, 0) != 0) throw CreateError(Libc.Errno, "remove", PathOf(name));
        }
    }

    private string PathOf(string name) => Path.Join(Location, name);

    private static int DescriptorOf(SafeFileHandle handle) => (int)handle.DangerousGetHandle();

    private static ResourceException CreateError(int errno, string action, string path) =>
        new($"cannot {action} {path}: {Libc.Describe(errno)}.");
}
