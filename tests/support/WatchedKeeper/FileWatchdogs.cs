using System.Runtime.InteropServices;
using Membership.Keeper;
using Membership.Keeper.Watchdog;

namespace Membership.WatchedKeeper;

/// <summary>Watchdogs that reset nothing. Each is a file: its first line says what the driver is like (see <see cref="FileWatchdog"/>), and what is done to it is written below.</summary>
internal sealed partial class FileWatchdogs : IWatchdogProvider
{
    private const int Append = 0x400;
    private const int LockAtOnce = 37;   // F_OFD_SETLK: of the open file, whoever has it

    /// <summary>Like a device it can be open once, also if that is in another process.</summary>
    public unsafe IWatchdog Open(string path)
    {
        var descriptor = Posix.Open(path, Posix.ReadWrite | Posix.CloseOnExec | Append, 0);
        if (descriptor < 0) throw new ResourceException($"{path} cannot be opened: {Posix.Describe(Posix.Errno)}");
        var whole = new FileLock { Type = 1 };
        if (Control(descriptor, LockAtOnce, &whole) == 0) return new FileWatchdog(descriptor);
        _ = Posix.Close(descriptor);
        throw new ResourceException($"{path} cannot be opened: another program has it");
    }

    /// <inheritdoc/>
    public IWatchdog Adopt(int descriptor) => new FileWatchdog(descriptor);

    /// <summary>As <c>struct flock</c> of 64-bit Linux.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct FileLock
    {
        public short Type;
        public short Whence;
        public long Start;
        public long Length;
        public int Process;
    }

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static unsafe partial int Control(int descriptor, int command, FileLock* argument);
}
