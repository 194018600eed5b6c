using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Membership.Configuration;
using Membership.Linux;

namespace Membership.Cli.Checks;

/// <summary>
/// Host checks of <c>mbr doctor</c> that need no daemon: addresses and ports, the state directory, the clock source and timer latency.
/// </summary>
internal static class HostChecks
{
    /// <summary>The number of timer delays sampled to detect scheduling stalls.</summary>
    public const int StallSampleCount = 50;

    /// <summary>The minimum free space for the state directory, in bytes.</summary>
    public const long FreeBytesMin = 16 * 1024 * 1024;

    private static readonly TimeSpan StallSampleInterval = TimeSpan.FromMilliseconds(10);
    private static readonly string[] SlowClockSources = ["hpet", "acpi_pm", "jiffies", "refined-jiffies", "pit"];

    /// <summary>
    /// Checks for each link of the node that this host has its address, and that its port is free or bound by the running daemon.
    /// </summary>
    public static IEnumerable<DoctorFinding> CheckPorts(
        NodeConfiguration node, IReadOnlyDictionary<string, HostLookup> lookups, bool isDaemonRunning)
    {
        foreach (var (index, link) in node.Links.Index())
        {
            var name = $"link {(char)('A' + index)} {link}";
            if ((link.Address ?? HostNameChecks.FindLocalAddress(lookups[link.Host])) is { } address)
                yield return CheckPort(name, new IPEndPoint(address, link.Port), isDaemonRunning);
            else yield return DoctorFinding.Skipped("port", $"{name} does not resolve to exactly one network address of this host");
        }
    }

    /// <summary>Checks that the state directory is accessible only to its owner and has enough free space.</summary>
    public static DoctorFinding CheckStateDirectory(string path, bool isDaemonRunning)
    {
        try
        {
            if (!Directory.Exists(path))
                return isDaemonRunning
                    ? DoctorFinding.Skipped(
                        "state", $"{path} does not exist, so the running daemon uses a different directory (use --state-dir)")
                    : DoctorFinding.Ok("state", $"{path} does not exist yet; the daemon creates it at its first start");
            var mode = File.GetUnixFileMode(path);
            const UnixFileMode GroupAndOtherPermissions = UnixFileMode.GroupRead | UnixFileMode.GroupWrite | UnixFileMode.GroupExecute
                | UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;
            if ((mode & GroupAndOtherPermissions) != 0)
                return DoctorFinding.Warning(
                    "state", $"{path} has mode {Convert.ToString((int)mode, 8)}, so other users can access it", $"chmod 0700 {path}");
            var free = new DriveInfo(path).AvailableFreeSpace;
            return free < FreeBytesMin
                ? DoctorFinding.Critical(
                    "state", $"{path} has only {free / 1024} KiB free; the daemon exits if it cannot write",
                    "free up space on that file system")
                : DoctorFinding.Ok("state", $"{path} is not accessible to other users and has enough free space");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return DoctorFinding.Skipped("state", $"cannot inspect {path}: {error.Message}");
        }
    }

    /// <summary>Checks the kernel's clock source. With a slow source, every clock read costs a system call.</summary>
    public static DoctorFinding CheckClockSource(string file = "/sys/devices/system/clocksource/clocksource0/current_clocksource")
    {
        try
        {
            var source = File.ReadAllText(file).Trim();
            return SlowClockSources.Contains(source)
                ? DoctorFinding.Warning(
                    "clock", $"the clock source is {source}, which is slow",
                    "find out why the kernel does not use tsc (dmesg | grep -i clocksource), and check the hypervisor settings")
                : DoctorFinding.Ok("clock", $"the clock source is {source}");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return DoctorFinding.Skipped("clock", $"the clock source cannot be read: {error.Message}");
        }
    }

    /// <summary>Measures for half a second how late timers fire on this host, to detect scheduling stalls.</summary>
    public static async Task<DoctorFinding> MeasureSchedulingStallsAsync(
        TimeProvider time, double linkDownMs, CancellationToken cancellationToken)
    {
        var worstDelay = TimeSpan.Zero;
        for (var sample = 0; sample < StallSampleCount; sample++)
        {
            var started = time.GetTimestamp();
            await Task.Delay(StallSampleInterval, time, cancellationToken);
            var delay = time.GetElapsedTime(started) - StallSampleInterval;
            worstDelay = delay > worstDelay ? delay : worstDelay;
        }
        return EvaluateSchedulingStalls(worstDelay, linkDownMs);
    }

    /// <summary>Compares the worst timer delay with the timeout after which a silent node is considered lost.</summary>
    public static DoctorFinding EvaluateSchedulingStalls(TimeSpan worstDelay, double linkDownMs)
    {
        var limit = linkDownMs > 0 ? linkDownMs : 600; // The default of the lan timing profile.
        var text = string.Create(
            CultureInfo.InvariantCulture,
            $"the worst delay of {StallSampleCount} timers was {worstDelay.TotalMilliseconds:0.0} ms; "
            + $"a node is considered lost after {limit:0} ms of silence");
        return worstDelay.TotalMilliseconds >= limit / 4
            ? DoctorFinding.Warning(
                "stalls", text,
                "check for high load, swapping or a paused virtual machine (uptime; vmstat 1), or configure longer timeouts")
            : DoctorFinding.Ok("stalls", text);
    }

    private static DoctorFinding CheckPort(string name, IPEndPoint address, bool isDaemonRunning)
    {
        try
        {
            using var udpSocket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            udpSocket.Bind(address);
            using var tcpSocket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            tcpSocket.Bind(address);
            return isDaemonRunning
                ? DoctorFinding.Warning(
                    "port", $"{name} is free, but the running daemon should be bound to it",
                    "the file and the running daemon have different addresses; "
                    + "mbr config diff shows whether a reload or a restart is needed")
                : DoctorFinding.Ok("port", $"{name} is free");
        }
        catch (SocketException inUse) when (inUse.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return isDaemonRunning
                ? DoctorFinding.Ok("port", $"{name} is bound")
                : DoctorFinding.Critical(
                    "port", $"{name} is in use by another program",
                    $"find it with ss -lntup | grep :{address.Port}, or choose another port on all nodes");
        }
        catch (SocketException missing) when (missing.SocketErrorCode == SocketError.AddressNotAvailable)
        {
            return DoctorFinding.Critical(
                "port", $"{name}: this host does not have that address", "check the output of ip address and the value of --node");
        }
        catch (SocketException other)
        {
            return DoctorFinding.Skipped("port", $"{name}: {other.Message}");
        }
    }
}
