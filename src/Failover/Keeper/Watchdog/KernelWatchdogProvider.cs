using Membership.Linux;

namespace Membership.Keeper.Watchdog;

/// <summary>Opens this host's watchdog devices (<c>/dev/watchdog*</c>).</summary>
internal sealed class KernelWatchdogProvider : IWatchdogProvider
{
    /// <summary>
    /// If this environment variable is set, no watchdog is opened, regardless of the configuration. Tests set it for themselves and every
    /// process they start.
    /// </summary>
    public const string DisableVariable = "MEMBERSHIP_NO_WATCHDOG";

    public IWatchdog Open(string path)
    {
        if (Environment.GetEnvironmentVariable(DisableVariable) is not null)
            throw new ResourceException($"{path} was not opened because {DisableVariable} is set in the keeper's environment");
        // SELinux lets systemd only write to a watchdog, so its descriptor store would drop a readable descriptor.
        var descriptor = FileCalls.Open(path, FileCalls.WriteOnly | FileCalls.CloseOnExec, 0);
        return descriptor >= 0
            ? KernelWatchdog.FromDescriptor(descriptor)
            : throw new ResourceException($"cannot open {path}: {DescribeOpenError(Libc.Errno)}");
    }

    public IWatchdog Adopt(int descriptor) => KernelWatchdog.FromDescriptor(descriptor);

    private static string DescribeOpenError(int errno) => errno switch
    {
        Libc.Ebusy => "the device is in use by another program, such as systemd (RuntimeWatchdogSec= in /etc/systemd/system.conf) or the "
            + "watchdog package. Disable it there, or configure another device",
        Libc.Enoent or Libc.Enodev or Libc.Enxio => "device not found. Load this host's watchdog driver at boot (/etc/modules-load.d)",
        _ => Libc.Describe(errno),
    };
}
