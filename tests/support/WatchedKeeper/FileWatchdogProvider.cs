using System.Runtime.InteropServices;
using Membership.Keeper.Watchdog;
using Membership.Linux;
using Membership.ResourceTypes;

namespace Membership.WatchedKeeper;

/// <summary>
/// Provides fake watchdogs that never reset the host. Each is a file that describes the driver and logs all operations (see
/// <see cref="FileWatchdog"/>).
/// </summary>
internal sealed partial class FileWatchdogProvider : IWatchdogProvider
{
    private const int OpenAppendFlag = 0x400;
    private const int SetLockNonBlocking = 37;   // F_OFD_SETLK: the lock belongs to the open file description, not to a process.

    /// <summary>Opens the watchdog file exclusively. Like a real device, it can be open only once across all processes.</summary>
    public unsafe IWatchdog Open(string path)
    {
        var descriptor = FileCalls.Open(path, FileCalls.ReadWrite | FileCalls.CloseOnExec | OpenAppendFlag, 0);
        if (descriptor < 0) throw new ResourceException($"{path} cannot be opened: {Libc.Describe(Libc.Errno)}");
        var wholeFileLock = new FileLock { Type = 1 };
        if (Fcntl(descriptor, SetLockNonBlocking, &wholeFileLock) == 0) return new FileWatchdog(descriptor);
        _ = Libc.Close(descriptor);
        throw new ResourceException($"{path} cannot be opened: the device is in use by another program");
    }

    /// <inheritdoc/>
    public IWatchdog Adopt(int descriptor) => new FileWatchdog(descriptor);

    /// <summary>Mirrors <c>struct flock</c> on 64-bit Linux.</summary>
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
    private static unsafe partial int Fcntl(int descriptor, int command, FileLock* argument);
}
