using System.Globalization;
using System.Text;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.State;

/// <summary>A directory that one process locks exclusively, and whose files are replaced atomically and durably.</summary>
internal sealed class DurableDirectory : IDisposable
{
    private const string LockName = "lock";

    private readonly int _directoryDescriptor;
    private readonly string _temporaryName;
    private readonly string _failureConsequenceText;
    private readonly SpaceReserve _reserve;
    private int _lockDescriptor = -1;
    private int _lastErrno;

    private DurableDirectory(string path, string temporary, string consequence)
    {
        (Path, _temporaryName, _failureConsequenceText) = (path, temporary, consequence);
        _reserve = new SpaceReserve(path);
        Create(path);
        _directoryDescriptor = FileCalls.Open(path, FileCalls.ReadOnly | FileCalls.DirectoryOnlyFlag | FileCalls.CloseOnExec, 0);
        if (_directoryDescriptor < 0) throw CreateError("open the state directory", path);
    }

    /// <summary>The directory's absolute path.</summary>
    public string Path { get; }

    /// <summary>Creates (mode 0700) or opens the directory and locks it. Returns null if another process holds the lock.</summary>
    /// <param name="path">The absolute path.</param>
    /// <param name="temporary">The name of the temporary file that is written and then renamed over its target.</param>
    /// <param name="consequence">The text appended to every error message, stating the consequence and the fix.</param>
    /// <param name="owner">The id of the process that holds the lock, if it is held.</param>
    /// <exception cref="StateDirectoryException">The directory cannot be used (exit code 74).</exception>
    public static DurableDirectory? Open(string path, string temporary, string consequence, out string owner)
    {
        var directory = new DurableDirectory(path, temporary, consequence);
        try
        {
            if (directory.TryLock(out owner)) return directory;
        }
        catch (StateDirectoryException)
        {
            directory.Dispose();
            throw;
        }

        directory.Dispose();
        return null;
    }

    /// <summary>Reads up to <paramref name="bytesMax"/> bytes of a file. Returns null if the file does not exist.</summary>
    /// <exception cref="StateDirectoryException">The file cannot be read (exit code 74).</exception>
    public byte[]? Read(string name, int bytesMax)
    {
        var file = FileCalls.OpenAt(_directoryDescriptor, name, FileCalls.ReadOnly | FileCalls.NoFollow | FileCalls.CloseOnExec, 0);
        if (file < 0) return Libc.Errno == Libc.Enoent ? null : throw CreateError("open", $"{Path}/{name}");
        using var handle = new SafeFileHandle(file, ownsHandle: true);
        var bytes = new byte[Math.Min(bytesMax, RandomAccess.GetLength(handle))];
        var length = FileCalls.Read(file, bytes);
        return length < 0 ? throw CreateError("read", $"{Path}/{name}") : bytes[..length];
    }

    /// <summary>Replaces a file atomically, and returns once the new content is durable.</summary>
    /// <exception cref="StateDirectoryException">The content could not be made durable (exit code 74).</exception>
    public void Write(string name, ReadOnlySpan<byte> bytes)
    {
        try
        {
            Replace(name, bytes);
            _reserve.Take();
        }
        catch (StateDirectoryException) when (_lastErrno == Libc.Enospc && _reserve.Release())
        {
            Replace(name, bytes);
        }
    }

    private void Replace(string name, ReadOnlySpan<byte> bytes)
    {
        var temporary = $"{Path}/{_temporaryName}";
        if (FileCalls.UnlinkAt(_directoryDescriptor, _temporaryName, 0) != 0 && Libc.Errno != Libc.Enoent)
            throw CreateError("remove", temporary);
        var file = FileCalls.OpenAt(
            _directoryDescriptor, _temporaryName,
            FileCalls.WriteOnly | FileCalls.CreateFlag | FileCalls.ExclusiveFlag | FileCalls.NoFollow | FileCalls.CloseOnExec,
            FileCalls.OwnerOnlyFileMode);
        if (file < 0) throw CreateError("create", temporary);
        var errno = FileCalls.TryWrite(file, bytes) && FileCalls.Sync(file) == 0 ? 0 : Libc.Errno;
        if (Libc.Close(file) != 0 && errno == 0) errno = Libc.Errno;
        if (errno != 0)
        {
            _ = FileCalls.UnlinkAt(_directoryDescriptor, _temporaryName, 0);
            throw CreateError("write", temporary, errno);
        }

        if (FileCalls.RenameAt(_directoryDescriptor, _temporaryName, _directoryDescriptor, name) != 0)
            throw CreateError("rename to", $"{Path}/{name}");
        if (FileCalls.Sync(_directoryDescriptor) != 0) throw CreateError("sync", Path);
    }

    /// <summary>Renames a corrupt file to NAME.unreadable, so that it is kept but no longer used.</summary>
    public void QuarantineCorruptFile(string name)
    {
        if (FileCalls.RenameAt(_directoryDescriptor, name, _directoryDescriptor, $"{name}.unreadable") != 0 && Libc.Errno != Libc.Enoent)
            throw CreateError("rename", $"{Path}/{name}");
    }

    /// <summary>Releases the lock.</summary>
    public void Dispose()
    {
        _reserve.Dispose();
        if (_lockDescriptor >= 0)
        {
            // Unlock explicitly, because a forked child shares the descriptor until it calls exec.
            _ = FileCalls.Lock(_lockDescriptor, FileCalls.Unlock);
            _ = Libc.Close(_lockDescriptor);
        }

        _ = Libc.Close(_directoryDescriptor);
    }

    private void Create(string path)
    {
        if (FileCalls.MakeDirectory(path, FileCalls.OwnerOnlyDirectoryMode) == 0 || Libc.Errno == Libc.Eexist) return;
        var errno = Libc.Errno;
        var parent = System.IO.Path.GetDirectoryName(path);
        if (errno != Libc.Enoent || string.IsNullOrEmpty(parent)) throw CreateError("create the state directory", path, errno);
        Create(parent);
        if (FileCalls.MakeDirectory(path, FileCalls.OwnerOnlyDirectoryMode) != 0 && Libc.Errno != Libc.Eexist)
            throw CreateError("create the state directory", path);
    }

    private bool TryLock(out string owner)
    {
        owner = "";
        _lockDescriptor = FileCalls.OpenAt(
            _directoryDescriptor, LockName, FileCalls.ReadWrite | FileCalls.CreateFlag | FileCalls.NoFollow | FileCalls.CloseOnExec,
            FileCalls.OwnerOnlyFileMode);
        if (_lockDescriptor < 0) throw CreateError("open the lock file", $"{Path}/{LockName}");
        if (FileCalls.Lock(_lockDescriptor, FileCalls.LockExclusive | FileCalls.LockNonblocking) != 0)
        {
            if (Libc.Errno != Libc.Ewouldblock) throw CreateError("lock", $"{Path}/{LockName}");
            owner = FileCalls.ReadShortText(_lockDescriptor);
            return false;
        }

        var text = Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{Environment.ProcessId}\n"));
        return FileCalls.Truncate(_lockDescriptor, 0) == 0 && FileCalls.TryWrite(_lockDescriptor, text)
            ? true
            : throw CreateError("write the lock file", $"{Path}/{LockName}");
    }

    private StateDirectoryException CreateError(string action, string path) => CreateError(action, path, Libc.Errno);

    private StateDirectoryException CreateError(string action, string path, int errno) =>
        new(ExitCode.InputOutput, $"cannot {action} {path}: {Libc.Describe(_lastErrno = errno)}. {_failureConsequenceText}");
}
