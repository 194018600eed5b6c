using System.Diagnostics;
using System.Net;
using Membership.Bench.Addresses;
using Membership.Namespaces;

namespace Membership.Bench.Failover;

/// <summary>Emulated machines on one virtual switch, plus a client that pings the virtual IPs and a host that probes them by ARP.</summary>
internal sealed class FailoverTestBed : IDisposable
{
    /// <summary>The host number of the client.</summary>
    public const int ClientHost = 201;

    private const int ArpProberHost = 202, FirstAddress = 100;

    private static readonly TimeSpan PingInterval = TimeSpan.FromMilliseconds(10), ManyAddressesPingInterval = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The polling interval for conditions that start a process to check. Faster polling would slow down the measurements that run in
    /// parallel.
    /// </summary>
    public static readonly TimeSpan SlowPollInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>Creates the test bed with all machines powered off.</summary>
    /// <param name="addresses">The number of virtual IPs that the machines share.</param>
    /// <param name="links">The number of networks between the machines.</param>
    public FailoverTestBed(int machines, int addresses, int links = 1)
    {
        var hasOwnNetwork = FirstAddress + addresses > ClientHost;
        VirtualIps =
        [
            .. Enumerable.Range(0, addresses).Select(i => hasOwnNetwork ? $"10.99.{i / 250}.{i % 250 + 1}" : $"10.98.0.{FirstAddress + i}"),
        ];
        Folder = Directory.CreateTempSubdirectory("membership-failover.").FullName;
        Network = new VirtualNetwork(machines, links, externalHosts: 2);
        try
        {
            Machines = [.. Enumerable.Range(1, machines).Select(host => new EmulatedMachine(this, host))];
            if (hasOwnNetwork)
                ExternalCommand.Run("ip", "-n", Network.GetNamespaceName(ClientHost), "route", "add", "10.99.0.0/16", "dev", "l0");
            IpMonitor = new VirtualIpMonitor(
                Network, ClientHost, ArpProberHost, [.. VirtualIps.Select(IPAddress.Parse)],
                addresses == 1 ? PingInterval : ManyAddressesPingInterval);
        }
        catch
        {
            Network.Dispose();
            Directory.Delete(Folder, recursive: true);
            throw;
        }
    }

    /// <summary>The virtual IPs that fail over between the machines.</summary>
    public IReadOnlyList<string> VirtualIps { get; }

    public VirtualNetwork Network { get; }

    public string Folder { get; }

    /// <summary>The cgroup that contains one for each machine.</summary>
    public string ControlGroup => Path.GetFileName(Folder);

    public IReadOnlyList<EmulatedMachine> Machines { get; }

    public VirtualIpMonitor IpMonitor { get; }

    /// <summary>The disk that all machines share, or null if there is none.</summary>
    public SharedDisk? Disk { get; private set; }

    public void AttachSharedDisk() => Disk = new SharedDisk(Folder, Machines.Count);

    /// <summary>
    /// Returns the machine that was the only responder for all virtual IPs during the most recent period, or null if there is none.
    /// </summary>
    public EmulatedMachine? FindSoleOwner(TimeSpan period) =>
        IpMonitor.GetResultsSince(Stopwatch.GetTimestamp() - StopwatchTicks.FromTimeSpan(period)).FindSoleOwner() is { } mac
            ? Machines.FirstOrDefault(machine => machine.MacAddress == mac)
            : null;

    /// <summary>Partitions a machine from the other machines. The client and the ARP prober can still reach all of them.</summary>
    /// <remarks>
    /// The switch drops the packets, because some systems read raw frames from the interface and so bypass their own machine's packet
    /// filter.
    /// </remarks>
    public void Isolate(EmulatedMachine machine)
    {
        var others = string.Join(", ", Machines.Where(other => other != machine).Select(other => $"\"v{other.HostNumber}l0\""));
        RunNftOnSwitch("add table bridge faults; add chain bridge faults cut { type filter hook forward priority 0; }; "
            + $"add rule bridge faults cut iifname \"v{machine.HostNumber}l0\" oifname {{ {others} }} drop; "
            + $"add rule bridge faults cut iifname {{ {others} }} oifname \"v{machine.HostNumber}l0\" drop");
    }

    /// <summary>Ends the partition that <see cref="Isolate"/> created.</summary>
    public void HealPartition() => RunNftOnSwitch("add table bridge faults; delete table bridge faults");

    /// <summary>Polls until a condition holds.</summary>
    /// <exception cref="TimeoutException">The condition did not hold within the time limit.</exception>
    public static async Task WaitUntilAsync(
        string description, TimeSpan timeout, Func<bool> condition, CancellationToken cancellationToken, TimeSpan? pollInterval = null)
    {
        var started = Stopwatch.GetTimestamp();
        while (!condition())
        {
            if (Stopwatch.GetElapsedTime(started) > timeout)
                throw new TimeoutException($"timed out after {timeout.TotalSeconds:0} s waiting for {description}");
            await Task.Delay(pollInterval ?? PollInterval, cancellationToken);
        }
    }

    /// <summary>Copies the console output and logs of all machines to a directory.</summary>
    public void CopyLogs(string folder)
    {
        foreach (var machine in Machines)
        {
            var target = Directory.CreateDirectory(Path.Combine(folder, machine.Name)).FullName;
            ExternalCommand.Execute("cp", "-r", $"{machine.DiskDirectory}/console", $"{machine.DiskDirectory}/var/log/.", target);
        }
    }

    /// <summary>Kills all machines and removes their network and files.</summary>
    public void Dispose()
    {
        foreach (var machine in Machines) machine.Dispose();
        ExternalCommand.Execute(
            "unshare", "--mount", "sh", "-c",
            "mount -t cgroup2 none /sys/fs/cgroup && find \"/sys/fs/cgroup/$0\" -depth -type d -exec rmdir {} +", ControlGroup);
        Disk?.Dispose();
        IpMonitor.Dispose();
        Network.Dispose();
        Directory.Delete(Folder, recursive: true);
    }

    public void RunNftOnSwitch(string commands) => ExternalCommand.Run("ip", "netns", "exec", Network.BridgeNamespace, "nft", commands);
}
