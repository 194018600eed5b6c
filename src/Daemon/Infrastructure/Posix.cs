using System.Runtime.InteropServices;
using System.Text;

namespace Membership.Daemon.Infrastructure;

/// <summary>File system calls for cases where .NET hides the exact errno, flags or durability: directory-relative opens that do not follow symbolic links, fsync of directories, and flock.</summary>
internal static unsafe partial class Posix
{
    public const int ReadOnly = 0;
    public const int WriteOnly = 1;
    public const int ReadWrite = 2;
    public const int Create = 0x40;
    public const int Exclusive = 0x80;
    public const int CloseOnExec = 0x80000;

    public const int Enoent = 2;
    public const int Eexist = 17;
    public const int Ewouldblock = 11;

    public const int LockExclusive = 2;
    public const int LockNonblocking = 4;
    public const int Unlock = 8;

    /// <summary>File mode 0600: only the owner may read and write.</summary>
    public const uint OwnerFile = 0b110_000_000;

    /// <summary>Directory mode 0700: only the owner has access.</summary>
    public const uint OwnerDirectory = 0b111_000_000;

    // The values of O_DIRECTORY and O_NOFOLLOW depend on the CPU architecture.
    private static readonly bool IsArm = RuntimeInformation.ProcessArchitecture is Architecture.Arm64;

    /// <summary>O_DIRECTORY: the open fails unless the path is a directory.</summary>
    public static int Directory => IsArm ? 0x4000 : 0x10000;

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

    /// <summary>Reads until <paramref name="bytes"/> is full or the file ends, and returns the byte count. On failure, returns -1 and leaves the cause in <see cref="Libc.Errno"/>.</summary>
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
    public static string ReadText(int descriptor)
    {
        Span<byte> bytes = stackalloc byte[64];
        var length = Read(descriptor, bytes);
        return length <= 0 ? "" : Encoding.ASCII.GetString(bytes[..length]).Trim();
    }

    [LibraryImport("libc", EntryPoint = "statvfs", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int StatFileSystem(string path, out FileSystemState state);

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

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    public static partial int Lock(int descriptor, int operation);

    [LibraryImport("libc", EntryPoint = "ftruncate", SetLastError = true)]
    public static partial int Truncate(int descriptor, long length);
}
