namespace Membership.Linux;

/// <summary>The kind of crash that a replaced file survives.</summary>
public enum Durability
{
    /// <summary>A crash of the process. After a power loss, the file may have its earlier content or be empty.</summary>
    ProcessCrash,

    /// <summary>A power loss. The content and the directory entry are flushed to the disk.</summary>
    PowerLoss,
}

/// <summary>Replaces a file by renaming a temporary one, so that a reader sees either the old content or the new one.</summary>
/// <remarks>Only one writer at a time may use a temporary path.</remarks>
public sealed record AtomicFile(string Path, Durability Durability)
{
    public const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>The mode of the new file, which the umask restricts; null for 0666.</summary>
    public UnixFileMode? Mode { get; init; }

    /// <summary>The temporary file, which must be on the same file system. Whatever has that name is deleted.</summary>
    public string TemporaryPath { get; init; } = $"{Path}.new";

    /// <summary>Called with the written temporary file. An exception leaves the old file in place.</summary>
    public Action<FileStream>? BeforeRename { get; init; }

    /// <exception cref="IOException">The file cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission was denied.</exception>
    public void Write(ReadOnlySpan<byte> content)
    {
        File.Delete(TemporaryPath);
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = Mode, BufferSize = 0 };
        try
        {
            using var file = new FileStream(TemporaryPath, options);
            file.Write(content);
            BeforeRename?.Invoke(file);
            Rename(file);
        }
        catch when (File.Exists(TemporaryPath))
        {
            File.Delete(TemporaryPath);
            throw;
        }
    }

    /// <summary>Replaces the file with a temporary file that the caller has already written.</summary>
    public void Install()
    {
        using var file = new FileStream(TemporaryPath, FileMode.Open);
        Rename(file);
    }

    /// <summary>Makes the creation, renaming or deletion of a file survive a power loss.</summary>
    /// <exception cref="IOException">The directory cannot be flushed.</exception>
    public static void FlushParentDirectory(string path)
    {
        var parent = System.IO.Path.GetDirectoryName(System.IO.Path.GetFullPath(path)) ?? "/";
        var descriptor = FileCalls.Open(parent, FileCalls.ReadOnly | FileCalls.CloseOnExec, 0);
        var errno = descriptor >= 0 && FileCalls.Sync(descriptor) == 0 ? 0 : Libc.Errno;
        if (descriptor >= 0) _ = Libc.Close(descriptor);
        if (errno != 0) throw new IOException($"cannot flush {parent}: {Libc.Describe(errno)}");
    }

    private void Rename(FileStream temporary)
    {
        if (Durability == Durability.PowerLoss) temporary.Flush(flushToDisk: true);
        temporary.Dispose();
        File.Move(TemporaryPath, Path, overwrite: true);
        if (Durability == Durability.PowerLoss) FlushParentDirectory(Path);
    }
}
