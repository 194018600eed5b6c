using System.Diagnostics;
using System.Globalization;
using Membership.Bench.Addresses;
using Membership.Namespaces;

namespace Membership.Bench.Failover;

/// <summary>
/// An emulated machine. It always has its own network namespace, and while powered on also its own process, mount and hostname namespaces.
/// </summary>
/// <remarks>
/// The machine's init process is a shell that starts the services and then sleeps. When that shell is killed, the kernel kills all
/// processes of the machine at once.
/// </remarks>
internal sealed class EmulatedMachine : IDisposable
{
    /// <summary>
    /// The init script. System directories that some programs have hard-coded are replaced with per-machine copies, which survive a power
    /// loss like a disk. /run and shared memory are empty at each boot.
    /// </summary>
    private const string InitScript = """
        mount --make-rprivate /
        hostname "$1"
        for folder in /etc/ha.d /etc/corosync /var/lib/heartbeat /var/lib/corosync /var/lib/pacemaker /var/log; do
            [ -d $folder ] || continue
            if [ ! -d "$2$folder" ]; then
                mkdir -p "$2$folder"
                [ $folder = /var/log ] || cp -a $folder/. "$2$folder"
            fi
            mount --bind "$2$folder" $folder
        done
        mount -t tmpfs -o mode=755 tmpfs /run
        mount -t tmpfs tmpfs /dev/shm
        mount -t cgroup2 none /sys/fs/cgroup && mkdir -p "/sys/fs/cgroup/$4/$1" && echo 0 > "/sys/fs/cgroup/$4/$1/cgroup.procs"
        ip address replace "$3/24" dev l0
        . "$2/boot"
        while :; do sleep 3600; done
        """;

    /// <summary>The fence agent that reports and sets the power state of a machine, with <c>state_dir</c> set to its disk.</summary>
    public static readonly string FenceAgentPath =
        Path.Combine(ExecutablesUnderTest.RepositoryRoot, "tests/support/StandIns/fence_standin");

    /// <summary>The file from which the fake fence device (tests/support/StandIns) reads the machine's power state.</summary>
    private const string PowerStateFile = "/power.1";

    private readonly FailoverTestBed _bed;
    private Process? _launcher;

    public EmulatedMachine(FailoverTestBed bed, int host)
    {
        (_bed, HostNumber) = (bed, host);
        DiskDirectory = Directory.CreateDirectory(Path.Combine(bed.Folder, Name)).FullName;
        MacAddress = NamespaceInterface.ReadMacAddress(new NamespaceInterface(bed.Network.GetNamespaceName(host), "l0").MacAddress);
    }

    /// <summary>The machine's host number in the virtual network, starting at 1.</summary>
    public int HostNumber { get; }

    public string Name => $"n{HostNumber}";

    /// <summary>The directory that serves as the machine's disk.</summary>
    public string DiskDirectory { get; }

    /// <summary>The MAC address of the machine's network interface.</summary>
    public ulong MacAddress { get; }

    /// <summary>The <see cref="Stopwatch"/> timestamp of the last power-on.</summary>
    public long PoweredOnAt { get; private set; }

    /// <summary>Whether the machine is running although its fence device has been told to switch it off.</summary>
    public bool IsOrderedOff => _launcher is not null && TryReadFile(DiskDirectory + PowerStateFile)?.Trim() == "off";

    /// <summary>Writes a file to the machine's disk.</summary>
    public void WriteFile(string path, string text, UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite)
    {
        var full = DiskDirectory + path;
        Directory.CreateDirectory(Path.GetDirectoryName(full) ?? DiskDirectory);
        File.WriteAllText(full, text);
        File.SetUnixFileMode(full, mode);
    }

    /// <summary>
    /// Powers the machine on and runs <paramref name="bootScript"/>, a shell script that starts the services in the background.
    /// </summary>
    public void PowerOn(string bootScript)
    {
        WriteFile("/boot", bootScript + "\n");
        _bed.Network.SetAllLinksPlugged(HostNumber, plugged: true);
        var start = new ProcessStartInfo("sh") { RedirectStandardInput = true };
        // Drop CAP_SYS_BOOT and CAP_SYS_TIME. Some of these programs reboot a machine that they consider broken, or set its clock, and that
        // would hit the real host.
        string[] arguments =
        [
            "-c", $"exec \"$@\" > '{DiskDirectory}/console' 2>&1", "sh",
            "setpriv", "--bounding-set=-sys_boot,-sys_time", "ip", "netns", "exec", _bed.Network.GetNamespaceName(HostNumber),
            "unshare", "--mount", "--pid", "--fork", "--kill-child", "--uts", "--ipc", "--mount-proc",
            "sh", "-c", InitScript, "sh", Name, DiskDirectory, VirtualNetwork.Address(HostNumber).ToString(), _bed.ControlGroup,
        ];
        foreach (var argument in arguments) start.ArgumentList.Add(argument);
        WriteFile(PowerStateFile, "on\n");
        _launcher = Process.Start(start) ?? throw new CommandFailedException("cannot start sh");
        PoweredOnAt = Stopwatch.GetTimestamp();
    }

    /// <summary>Emulates a power loss, which the fence device reports.</summary>
    public void PowerOff() => Halt(isPowerLost: true);

    /// <summary>Emulates a kernel panic. The fence device still reports that the power is on.</summary>
    public void Crash() => Halt(isPowerLost: false);

    /// <summary>
    /// Disconnects the network, then kills all processes. In the opposite order, peers would see the killed processes close their
    /// connections.
    /// </summary>
    private void Halt(bool isPowerLost)
    {
        _bed.Network.SetAllLinksPlugged(HostNumber, plugged: false);
        Dispose();
        if (isPowerLost) WriteFile(PowerStateFile, "off\n");
        // The network namespace survives, so clear the addresses and packet filters that a real power loss would erase.
        ExternalCommand.Run("ip", "-n", _bed.Network.GetNamespaceName(HostNumber), "-4", "address", "flush", "dev", "l0");
        ExternalCommand.Run("ip", "netns", "exec", _bed.Network.GetNamespaceName(HostNumber), "nft", "flush", "ruleset");
    }

    /// <summary>Runs a shell command on the machine and returns its output, regardless of the exit code.</summary>
    public string RunShellCommand(string line) => InitProcessId is { } initId
        ? ExternalCommand.Execute(
            "nsenter", "--target", $"{initId}", "--mount", "--pid", "--uts", "--ipc", "--net", "sh", "-c", line).Output
        : "";

    /// <summary>
    /// Returns the ids of the machine's processes, except those that emulate the machine itself. If a name is given, returns only processes
    /// with that name.
    /// </summary>
    public IReadOnlyList<int> ListProcesses(string? name = null)
    {
        string[] infrastructure = ["sleep", "unshare"];
        var initId = InitProcessId;
        return
        [
            .. ExternalCommand.Run("ip", "netns", "pids", _bed.Network.GetNamespaceName(HostNumber))
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(id => int.Parse(id, CultureInfo.InvariantCulture))
                .Where(id =>
                    id != initId && GetProcessName(id) is { } found && (name is null ? !infrastructure.Contains(found) : found == name))];
    }

    /// <summary>Kills all processes of the machine.</summary>
    public void Dispose()
    {
        if (_launcher is null) return;
        if (InitProcessId is { } initId) LinuxSystemCalls.Signal(initId, LinuxSystemCalls.SignalKill);
        else LinuxSystemCalls.Signal(_launcher.Id, LinuxSystemCalls.SignalKill);
        _launcher.WaitForExit();
        _launcher.Dispose();
        _launcher = null;
    }

    /// <summary>The id of the machine's init process, in the PID namespace of the real host.</summary>
    private int? InitProcessId =>
        _launcher is not null && TryReadFile($"/proc/{_launcher.Id}/task/{_launcher.Id}/children") is { Length: > 0 } child
            ? int.Parse(child.Split(' ')[0], CultureInfo.InvariantCulture)
            : null;

    private static string? GetProcessName(int process) => TryReadFile($"/proc/{process}/comm")?.TrimEnd();

    private static string? TryReadFile(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (IOException)
        {
            return null;   // The process has exited.
        }
    }
}
