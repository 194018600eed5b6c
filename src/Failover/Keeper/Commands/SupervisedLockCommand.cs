using System.Net.Sockets;
using System.Text;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Keeper.Commands;

/// <summary>
/// Supervises one <c>mbr lock run</c> command, given its cgroup, the <c>cgroup.kill</c> file that its user opened, and its deadline.
/// </summary>
internal sealed unsafe class SupervisedLockCommand : IDisposable
{
    /// <summary>The maximum length of a cgroup name in bytes.</summary>
    private const int NameBytesMax = 4096;

    private const int AtEmptyPath = 0x1000;
    private const uint StatxInodeMask = 0x100;
    private const int StatxBytes = 256;
    private const int InodeOffset = 32;
    private const int DeviceOffset = 136;

    private static readonly TimeSpan KillRetryInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RegistrationTimeout = TimeSpan.FromSeconds(2);

    private readonly Socket _socket;
    private readonly List<int> _passedDescriptors;
    private readonly ControlGroup _cgroup;

    private SupervisedLockCommand(Socket socket, List<int> passed, ControlGroup group) =>
        (_socket, _passedDescriptors, _cgroup) = (socket, passed, group);

    /// <summary>
    /// Receives the registration from <c>mbr</c>: the kill file, the deadline file, and connections to keep open until the cgroup is empty.
    /// Returns null if the message is invalid.
    /// </summary>
    public static SupervisedLockCommand? ReceiveRegistration(Socket socket)
    {
        socket.ReceiveTimeout = (int)RegistrationTimeout.TotalMilliseconds;
        var passed = new List<int>();
        Span<byte> name = stackalloc byte[NameBytesMax];
        var length = DescriptorPassing.Receive((int)socket.Handle, name, passed);
        // Only a user who may kill the cgroup can open its kill file for writing. The keeper never writes to any other passed file.
        if (passed.Count >= 2 && ControlGroup.FindByName(Encoding.UTF8.GetString(name[..length])) is { } group
            && IsSameFile(passed[0], group.KillFilePath))
            return new SupervisedLockCommand(socket, passed, group);
        CloseDescriptors(passed);
        return null;
    }

    /// <summary>Waits until <c>mbr</c> closes the connection or the deadline passes, then kills whatever is left in the cgroup.</summary>
    /// <param name="time">A clock with the timestamps of <see cref="CommandDeadline"/>, in which <c>mbr</c> writes the deadline.</param>
    public void WaitAndKill(KeeperLog log, TimeProvider time)
    {
        using var deadline = new CommandDeadline(new SafeFileHandle(_passedDescriptors[1], ownsHandle: false));
        TimeSpan TimeUntil(long timestamp) => time.GetElapsedTime(time.GetTimestamp(), timestamp);
        var remaining = TimeSpan.Zero;
        while ((remaining = TimeUntil(ReadDeadline(deadline))) > TimeSpan.Zero
            && !_socket.Poll(remaining, SelectMode.SelectRead))
            ;
        if (HasProcesses()) Kill(log, remaining);
        _cgroup.Remove();   // If mbr and its guard process were killed, nothing else removes the cgroup.
    }

    public void Dispose() => CloseDescriptors(_passedDescriptors);

    private void Kill(KeeperLog log, TimeSpan remaining)
    {
        log.WriteLine(
            $"killing an mbr lock run command because "
            + $"{(remaining > TimeSpan.Zero ? "its mbr process has exited" : "its deadline has passed")}: {_cgroup.Path}");
        while (HasProcesses() && TryKillCgroup()) Thread.Sleep(KillRetryInterval);
    }

    private static void CloseDescriptors(List<int> descriptors)
    {
        foreach (var descriptor in descriptors) _ = Libc.Close(descriptor);
    }

    /// <summary>Reads the deadline. An unreadable deadline counts as already passed.</summary>
    private static long ReadDeadline(CommandDeadline deadline)
    {
        try
        {
            return deadline.Read();
        }
        catch (Exception e) when (e is IOException or NotSupportedException or UnauthorizedAccessException)
        {
            return 0;
        }
    }

    private bool HasProcesses()
    {
        try
        {
            return _cgroup.IsPopulated;
        }
        catch (IOException)
        {
            return false;   // The cgroup was removed, so it was empty.
        }
    }

    /// <summary>Kills the cgroup through the file that the user opened, and therefore with the user's own permission.</summary>
    private bool TryKillCgroup()
    {
        var one = (byte)'1';
        return Libc.Write(_passedDescriptors[0], &one, 1) == 1;
    }

    /// <summary>Returns whether the descriptor and the path refer to the same file, by comparing device and inode.</summary>
    private static bool IsSameFile(int descriptor, string path)
    {
        byte* one = stackalloc byte[StatxBytes], other = stackalloc byte[StatxBytes];
        return FileCalls.Statx(descriptor, "", AtEmptyPath, StatxInodeMask, one) == 0
            && FileCalls.Statx(-1, path, 0, StatxInodeMask, other) == 0
            && *(long*)(one + InodeOffset) == *(long*)(other + InodeOffset)
            && *(long*)(one + DeviceOffset) == *(long*)(other + DeviceOffset);
    }
}
