using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>
/// Passes file descriptors to another process over a Unix socket (unix(7), SCM_RIGHTS). The kernel keeps each file open until the last
/// process closes it.
/// </summary>
public static unsafe partial class DescriptorPassing
{
    /// <summary>The maximum number of descriptors in one message.</summary>
    public const int DescriptorsPerMessageMax = 16;

    private const int SocketLevel = 1;
    private const int ScmRights = 1;
    private const int CloseOnExecOfReceived = 0x40000000;
    private const int NoSignal = 0x4000;

    /// <summary>The size of a <c>cmsghdr</c> without its data. The data is padded to a multiple of eight bytes.</summary>
    private const int HeaderBytes = 16;

    /// <summary>The layout of <c>struct msghdr</c> on 64-bit Linux.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Message
    {
        public void* Name;
        public ulong NameLength;
        public IoVector* Parts;
        public ulong PartCount;
        public byte* Control;
        public ulong ControlLength;
        public long Flags;
    }

    [StructLayout(LayoutKind.Sequential)]
    private struct IoVector
    {
        public void* Start;
        public ulong Length;
    }

    /// <summary>
    /// Sends at least one byte, together with duplicates of the first <see cref="DescriptorsPerMessageMax"/> descriptors.
    /// </summary>
    /// <exception cref="IOException">The message could not be sent.</exception>
    public static void Send(int socket, ReadOnlySpan<byte> bytes, IReadOnlyList<int> descriptors)
    {
        var count = Math.Min(descriptors.Count, DescriptorsPerMessageMax);
        var control = stackalloc byte[HeaderBytes + DescriptorsPerMessageMax * sizeof(int)];
        (*(ulong*)control, *(int*)(control + 8), *(int*)(control + 12)) =
            ((ulong)(HeaderBytes + count * sizeof(int)), SocketLevel, ScmRights);
        for (var i = 0; i < count; i++) ((int*)(control + HeaderBytes))[i] = descriptors[i];
        fixed (byte* start = bytes)
        {
            var part = new IoVector { Start = start, Length = (ulong)bytes.Length };
            var message = new Message
            {
                Parts = &part,
                PartCount = 1,
                Control = control,
                ControlLength = (ulong)((HeaderBytes + count * sizeof(int) + 7) & ~7),
            };
            if (SendMessage(socket, &message, NoSignal) != bytes.Length) throw new IOException(Libc.Describe(Libc.Errno));
        }
    }

    /// <summary>Blocks until a message from <see cref="Send"/> arrives. The received descriptors are close-on-exec.</summary>
    /// <param name="bytes">Receives the message bytes.</param>
    /// <param name="descriptors">Receives the descriptors. The caller must close them.</param>
    /// <returns>The number of bytes received, or 0 if the connection was closed or failed.</returns>
    public static int Receive(int socket, Span<byte> bytes, List<int> descriptors)
    {
        var control = stackalloc byte[HeaderBytes + DescriptorsPerMessageMax * sizeof(int)];
        fixed (byte* start = bytes)
        {
            var part = new IoVector { Start = start, Length = (ulong)bytes.Length };
            Message message;
            nint read;
            do
            {
                message = new Message
                {
                    Parts = &part,
                    PartCount = 1,
                    Control = control,
                    ControlLength = HeaderBytes + DescriptorsPerMessageMax * sizeof(int),
                };
                read = ReceiveMessage(socket, &message, CloseOnExecOfReceived);
            }
            while (read < 0 && Libc.Errno == Libc.Eintr);

            if (read <= 0) return 0;
            var hasRights = message.ControlLength >= HeaderBytes && *(int*)(control + 8) == SocketLevel
                && *(int*)(control + 12) == ScmRights;
            for (var at = HeaderBytes; hasRights && at < (int)*(ulong*)control; at += sizeof(int)) descriptors.Add(*(int*)(control + at));
            return (int)read;
        }
    }

    [LibraryImport("libc", EntryPoint = "sendmsg", SetLastError = true)]
    private static partial nint SendMessage(int socket, Message* message, int flags);

    [LibraryImport("libc", EntryPoint = "recvmsg", SetLastError = true)]
    private static partial nint ReceiveMessage(int socket, Message* message, int flags);
}
