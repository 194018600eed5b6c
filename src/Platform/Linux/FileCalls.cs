using System.Runtime.InteropServices;
using System.Text;

namespace Membership.Linux;

/// <summary>
/// System calls on files and pipes, for cases where .NET hides the exact errno, flags, ownership or durability: directory-relative opens
/// that do not follow symbolic links, statx, fsync of directories, and flock.
/// </summary>
public static unsafe partial class FileCalls
{
    public const int ReadOnly = 0;
    public const int WriteOnly = 1;
    public const int ReadWrite = 2;
    public const int CreateFlag = 0x40;
    public const int ExclusiveFlag = 0x80;
    public const int Nonblocking = 0x800;
    public const int CloseOnExec = 0x80000;
    public const int PathOnly = 0x200000;
    public const uint MemoryFileCloseOnExec = 1;
    public const int UnmountLazily = 2;

    public const int LockExclusive = 2;
    public const int LockNonblocking = 4;
    public const int Unlock = 8;

    /// <summary>File mode 0600: only the owner may read and write.</summary>
    public const uint OwnerOnlyFileMode = 0b110_000_000;

    /// <summary>File mode 0440, with which container platforms mount a secret for a process that is not root.</summary>
    public const UnixFileMode MountedSecretMode = UnixFileMode.UserRead | UnixFileMode.GroupRead;

    /// <summary>Directory mode 0700: only the owner has access.</summary>
    public const uint OwnerOnlyDirectoryMode = 0b111_000_000;

    private const int SetDescriptorFlags = 2;
    private const int SetPipeSize = 1031;
    private const int CloseOnExecFlag = 1;
    public const int CurrentDirectory = -100;
    private const int PathBytesMax = 4096;
    private const int StatxBytes = 256;
    private const int StatxOwnerOffset = 20;
    private const int StatxGroupOffset = 24;
    private const int StatxModeOffset = 28;
    private const int StatxInodeOffset = 32;
    private const int StatxDeviceMajorOffset = 136;   // stx_dev_major; stx_dev_minor follows it.
    private const uint StatxGroupMask = 0x10;
    private const uint StatxInodeMask = 0x100;
    private const uint StatxTypeModeOwnerMask = 0x1 | 0x2 | 0x8;
    private const int FileTypeBits = 0xF000;
    private const int RegularFile = 0x8000;
    private const int AtEmptyPath = 0x1000;   // AT_EMPTY_PATH: statx(2) examines the descriptor itself.

    // The values of O_DIRECTORY and O_NOFOLLOW depend on the CPU architecture.
    private static readonly bool IsArm = RuntimeInformation.ProcessArchitecture is Architecture.Arm64;

    /// <summary>O_DIRECTORY: the open fails unless the path is a directory.</summary>
    public static int DirectoryOnlyFlag => IsArm ? 0x4000 : 0x10000;

    /// <summary>O_NOFOLLOW: the open fails if the last path component is a symbolic link.</summary>
    public static int NoFollow => IsArm ? 0x8000 : 0x20000;

    /// <summary>Writes all bytes. On failure, returns false and leaves the cause in <see cref="Libc.Errno"/>.</summary>
    public static bool TryWrite(int descriptor, ReadOnlySpan<byte> bytes)
    {
        fixed (byte* start = bytes)
        {
            for (var done = 0; done < bytes.Length;)
            {
                var written = Libc.Write(descriptor, start + done, (nuint)(bytes.Length - done));
                if (written >= 0) done += (int)written;
                else if (Libc.Errno != Libc.Eintr) return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Reads until <paramref name="bytes"/> is full or the file ends, and returns the byte count. On failure, returns -1 and leaves the
    /// cause in <see cref="Libc.Errno"/>.
    /// </summary>
    public static int Read(int descriptor, Span<byte> bytes)
    {
        var done = 0;
        fixed (byte* start = bytes)
        {
            while (done < bytes.Length)
            {
                var read = Libc.Read(descriptor, start + done, (nuint)(bytes.Length - done));
                if (read == 0) break;
                if (read > 0) done += (int)read;
                else if (Libc.Errno != Libc.Eintr) return -1;
            }
        }

        return done;
    }

    /// <summary>Reads up to 64 bytes of a file as text. Returns an empty string on failure.</summary>
    public static string ReadShortText(int descriptor)
    {
        Span<byte> bytes = stackalloc byte[64];
        var length = Read(descriptor, bytes);
        return length <= 0 ? "" : Encoding.ASCII.GetString(bytes[..length]).Trim();
    }

    /// <summary>
    /// Returns a directory's device and inode numbers as a string. It is unique on this host, across mount namespaces, while the directory
    /// exists.
    /// </summary>
    /// <exception cref="IOException">The directory does not exist.</exception>
    public static string GetDirectoryId(string directory)
    {
        var buffer = stackalloc byte[StatxBytes];
        if (Statx(CurrentDirectory, directory, 0, StatxInodeMask, buffer) != 0)
            throw new IOException($"{directory}: {Libc.Describe(Libc.Errno)}");
        return $"{*(uint*)(buffer + StatxDeviceMajorOffset):x}_{*(uint*)(buffer + StatxDeviceMajorOffset + sizeof(uint)):x}_{*(ulong*)(buffer + StatxInodeOffset):x}";
    }

    /// <summary>Returns the owner and permissions of an open file, or null if it is not a regular file.</summary>
    public static (uint Owner, UnixFileMode Mode)? GetOwnerAndMode(int descriptor)
    {
        var buffer = stackalloc byte[StatxBytes];
        if (Statx(descriptor, "", AtEmptyPath, StatxTypeModeOwnerMask, buffer) != 0) return null;
        var mode = *(ushort*)(buffer + StatxModeOffset);
        return (mode & FileTypeBits) == RegularFile ? (*(uint*)(buffer + StatxOwnerOffset), (UnixFileMode)(mode & ~FileTypeBits)) : null;
    }

    /// <summary>
    /// Gives an open file the owner and group of another. On failure, returns false and leaves the cause in <see cref="Libc.Errno"/>.
    /// </summary>
    public static bool TryCopyOwnership(int from, int to)
    {
        var buffer = stackalloc byte[StatxBytes];
        return Statx(from, "", AtEmptyPath, StatxTypeModeOwnerMask | StatxGroupMask, buffer) == 0
            && ChangeOwner(to, *(uint*)(buffer + StatxOwnerOffset), *(uint*)(buffer + StatxGroupOffset)) == 0;
    }

    /// <summary>
    /// Returns a path with all symbolic links resolved. On failure, returns null and leaves the cause in <see cref="Libc.Errno"/>.
    /// </summary>
    public static string? ResolvePath(string path)
    {
        var buffer = stackalloc byte[PathBytesMax];
        return Marshal.PtrToStringUTF8(RealPath(path, buffer));
    }

    /// <summary>Returns the target of a symbolic link without accessing the target, or null on failure.</summary>
    public static string? ReadLink(string path)
    {
        var buffer = stackalloc byte[PathBytesMax];
        var length = (int)ReadLink(path, buffer, PathBytesMax);
        return length < 0 ? null : Encoding.UTF8.GetString(buffer, length);
    }

    /// <summary>Marks a file descriptor close-on-exec, so that child processes do not inherit it.</summary>
    public static void SetCloseOnExec(int descriptor) => _ = Fcntl(descriptor, SetDescriptorFlags, CloseOnExecFlag);

    /// <summary>Returns whether another process holds an fcntl(2) write lock on a file. False if the file cannot be opened.</summary>
    public static bool HasRecordLock(string path)
    {
        const int GetLock = 5;   // F_GETLK
        const short WriteLock = 1;   // F_WRLCK
        var descriptor = Open(path, ReadOnly | CloseOnExec, 0);
        if (descriptor < 0) return false;
        var request = stackalloc long[] { 0, 0, 0, 0 };   // struct flock, which begins with its type: a read lock on the whole file
        var isLocked = Fcntl(descriptor, GetLock, (nint)request) == 0 && *(short*)request == WriteLock;
        _ = Libc.Close(descriptor);
        return isLocked;
    }

    /// <summary>Creates a close-on-exec pipe. Returns false on failure.</summary>
    public static bool TryMakePipe(out int reading, out int writing)
    {
        var ends = stackalloc int[2];
        var isMade = Pipe(ends, CloseOnExec) == 0;
        (reading, writing) = (ends[0], ends[1]);
        return isMade;
    }

    /// <summary>Sets a pipe's capacity in bytes. The capacity stays unchanged if the kernel refuses.</summary>
    public static void SetPipeCapacity(int pipe, int bytes) => _ = Fcntl(pipe, SetPipeSize, bytes);

    [LibraryImport("libc", EntryPoint = "statvfs", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int StatFileSystem(string path, out FileSystemState state);

    [LibraryImport("libc", EntryPoint = "umount2", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Unmount(string path, int flags);

    [LibraryImport("libc", EntryPoint = "openat", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int OpenAt(int directory, string path, int flags, uint mode);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Open(string path, int flags, uint mode);

    [LibraryImport("libc", EntryPoint = "mkdir", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int MakeDirectory(string path, uint mode);

    [LibraryImport("libc", EntryPoint = "renameat", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int RenameAt(int oldDirectory, string oldPath, int newDirectory, string newPath);

    [LibraryImport("libc", EntryPoint = "unlinkat", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int UnlinkAt(int directory, string path, int flags);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    public static partial int Sync(int descriptor);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    public static partial int SyncData(int descriptor);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    public static partial int Lock(int descriptor, int operation);

    [LibraryImport("libc", EntryPoint = "ftruncate", SetLastError = true)]
    public static partial int Truncate(int descriptor, long length);

    [LibraryImport("libc", EntryPoint = "mkfifo", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int MakeFifo(string path, uint mode);

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Statx(int directory, string path, int flags, uint mask, void* buffer);

    [LibraryImport("libc", EntryPoint = "realpath", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint RealPath(string path, byte* resolved);

    [LibraryImport("libc", EntryPoint = "readlink", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint ReadLink(string path, byte* target, nuint length);

    [LibraryImport("libc", EntryPoint = "memfd_create", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int CreateMemoryFile(string name, uint flags);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    public static partial int Ioctl(int descriptor, nuint request, void* argument);

    [LibraryImport("libc", EntryPoint = "pipe2", SetLastError = true)]
    private static partial int Pipe(int* ends, int flags);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Fcntl(int descriptor, int command, nint value);

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Statx(int directory, string path, int flags, uint mask, Span<byte> buffer);

    [LibraryImport("libc", EntryPoint = "chown", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int ChangeOwner(string path, uint user, uint group);

    [LibraryImport("libc", EntryPoint = "fchown", SetLastError = true)]
    private static partial int ChangeOwner(int descriptor, uint user, uint group);

    [LibraryImport("libc", EntryPoint = "faccessat", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int CheckAccessAt(int directory, string path, int mode, int flags);
}
