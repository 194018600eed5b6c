using System.Runtime.InteropServices;
using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Watchdog;

/// <summary>A Linux watchdog device (Documentation/watchdog/watchdog-api.rst). This is the only class that accesses one.</summary>
internal sealed unsafe class KernelWatchdog : IWatchdog
{
    private const nuint GetSupportIoctl = 0x80285700;
    private const nuint SetTimeoutIoctl = 0xC0045706;
    private const nuint GetTimeoutIoctl = 0x80045707;
    private const nuint SetPretimeoutIoctl = 0xC0045708;
    private const nuint GetPretimeoutIoctl = 0x80045709;

    private const int IdentityBytes = 32;

    /// <summary>The "magic close" byte: closing the device right after writing it stops the watchdog. Any other byte feeds it.</summary>
    private const byte MagicCloseByte = (byte)'V';
    private const byte KeepAliveByte = 0;

    private KernelWatchdog(int descriptor, WatchdogTraits traits) => (Descriptor, Traits) = (descriptor, traits);

    public int Descriptor { get; }

    public WatchdogTraits Traits { get; }

    public TimeSpan? Timeout
    {
        get
        {
            int seconds;
            return FileCalls.Ioctl(Descriptor, GetTimeoutIoctl, &seconds) == 0 ? TimeSpan.FromSeconds(seconds) : null;
        }
    }

    public TimeSpan Pretimeout
    {
        get
        {
            int seconds;
            return TimeSpan.FromSeconds(FileCalls.Ioctl(Descriptor, GetPretimeoutIoctl, &seconds) == 0 ? Math.Max(seconds, 0) : 0);
        }
    }

    /// <summary>Wraps an open watchdog descriptor and takes ownership of it.</summary>
    /// <exception cref="ResourceException">The descriptor is not a watchdog. It has been closed.</exception>
    public static KernelWatchdog FromDescriptor(int descriptor)
    {
        var path = new FileInfo($"/proc/self/fd/{descriptor}").LinkTarget ?? "?";
        DriverCapabilities support;
        if (FileCalls.Ioctl(descriptor, GetSupportIoctl, &support) == 0) return new KernelWatchdog(descriptor, ReadTraits(support, path));
        var errno = Libc.Errno;
        _ = Libc.Close(descriptor);
        throw new ResourceException($"{path} is not a watchdog device: {Libc.Describe(errno)}");
    }

    public bool TrySetTimeout(TimeSpan timeout)
    {
        var seconds = (int)timeout.TotalSeconds;
        return FileCalls.Ioctl(Descriptor, SetTimeoutIoctl, &seconds) == 0;
    }

    public void DisablePretimeout()
    {
        var seconds = 0;
        _ = FileCalls.Ioctl(Descriptor, SetPretimeoutIoctl, &seconds);
    }

    public bool Feed() => Write(KeepAliveByte);

    public void Disarm()
    {
        _ = Write(MagicCloseByte);
        _ = Libc.Close(Descriptor);
    }

    private static WatchdogTraits ReadTraits(DriverCapabilities support, string path)
    {
        var identity = new ReadOnlySpan<byte>(support.Identity, IdentityBytes);
        var end = identity.IndexOf((byte)0);
        return new WatchdogDrivers("/sys")
            .GetTraits(Encoding.Latin1.GetString(end < 0 ? identity : identity[..end]), support.Options, path);
    }

    private bool Write(byte value) => Libc.Write(Descriptor, &value, 1) == 1;

    /// <summary>The layout of <c>struct watchdog_info</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct DriverCapabilities
    {
        public uint Options;
        public uint FirmwareVersion;
        public fixed byte Identity[IdentityBytes];
    }
}
