using System.Collections.Concurrent;
using System.Diagnostics;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>
/// Simulated hosts that behave like production ones. Each boots its own systemd with the packaged units, has its own <c>/etc</c>,
/// <c>/var</c> and <c>/run</c>, and is operated through shell commands.
/// </summary>
/// <remarks>
/// The hosts are named n1, n2 and so on. Commands can also run on <see cref="ClientHostName"/>, a host outside the cluster, and on
/// <see cref="SwitchHostName"/>. Only one set of hosts may fence at a time: all hosts share a PID namespace, in which keepers tell their
/// fence agents apart by the host name.
/// </remarks>
internal sealed class SystemdHosts : IAsyncDisposable
{
    /// <summary>The name of the external host from which the service is used.</summary>
    public const string ClientHostName = "client";

    /// <summary>The name of the network switch. Its port for the first link of n3, for example, is <c>v3l0</c>.</summary>
    public const string SwitchHostName = "switch";

    private const string DiskSize = "64m";
    private static readonly TimeSpan CommandTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan BootTimeout = TimeSpan.FromSeconds(20);
    private static readonly string[] Units = ["membershipd", "membership-keeper", "membership-witness"];

    private readonly string _rootDirectory = Directory.CreateTempSubdirectory("membership-ways.").FullName;
    // A fence device may power hosts on or off while the test runs commands.
    private readonly ConcurrentDictionary<string, Process> _runningHosts = [];
    private readonly Action<string> _output;

    /// <param name="names">The host names.</param>
    /// <param name="links">The number of network links per host.</param>
    /// <param name="output">Receives the commands and their output.</param>
    public SystemdHosts(IReadOnlyList<string> names, int links, Action<string> output)
    {
        (Names, _output) = (names, output);
        Network = new VirtualNetwork(names.Count, links, externalHosts: 1);
        foreach (var name in names)
        {
            Directory.CreateDirectory(GetDiskDirectory(name));
            ExternalCommand.Run("mount", "-t", "tmpfs", "-o", $"size={DiskSize}", "tmpfs", GetDiskDirectory(name));
            foreach (var unit in Units) WriteFile(name, $"/etc/systemd/user/{unit}.service", ReadUnitFile(unit));
        }
    }

    /// <summary>The host names. The first host has the address 10.98.0.1, and so on.</summary>
    public IReadOnlyList<string> Names { get; }

    /// <summary>The virtual network that connects the hosts.</summary>
    public VirtualNetwork Network { get; }

    /// <summary>The earlier build whose daemon and keeper the hosts boot with; null for the current build.</summary>
    public string? EarlierBuild { get; set; }

    /// <summary>The directory that holds a subdirectory for each program under test.</summary>
    private static string CurrentBuild => Path.GetDirectoryName(Path.GetDirectoryName(ExecutablesUnderTest.DaemonPath))!;

    /// <summary>Returns true if the host is powered on.</summary>
    public bool IsPoweredOn(string hostName) => _runningHosts.ContainsKey(hostName);

    /// <summary>Powers a host on and waits until its systemd is ready.</summary>
    public async Task BootAsync(string hostName)
    {
        var host = GetHostNumber(hostName);
        Network.SetAllLinksPlugged(host, plugged: true);
        var daemon = EarlierBuild is null ? ExecutablesUnderTest.DaemonPath : Path.Combine(EarlierBuild, "membershipd/membershipd");
        var keeper = Path.Combine(EarlierBuild ?? CurrentBuild, "membership-keeper/membership-keeper");
        var start = new ProcessStartInfo(
            Path.Combine(ExecutablesUnderTest.RepositoryRoot, "tests/system/EndToEnd/Diagnosis/boot.sh"),
            [hostName, Network.GetNamespaceName(host), GetDiskDirectory(hostName), ExecutablesUnderTest.CliPath, daemon, keeper]);
        start.Environment["DOTNET_ROOT"] = ExecutablesUnderTest.DotnetRoot;
        var boot = Process.Start(start)!;
        _runningHosts[hostName] = boot;
        await Eventually.HoldsAsync($"systemd on {hostName}", BootTimeout, () =>
        {
            // The host was powered off again during the boot.
            if (!_runningHosts.TryGetValue(hostName, out var now) || now != boot) return true;
            return boot.HasExited
                ? throw new CommandFailedException($"{hostName} failed to boot: {ReadConsole(hostName)}")
                : File.Exists($"/proc/{boot.Id}/root/run/systemd/private");
        });
    }

    /// <summary>Installs the current daemon and keeper on a running host, until its next boot. Restarts nothing.</summary>
    public void InstallCurrentBuild(string hostName)
    {
        foreach (var program in (string[])["membershipd", "membership-keeper"])
            RunOrFail(
                hostName,
                $"cd /usr/sbin && mkdir .new-{program} && mount --bind '{CurrentBuild}/{program}' .new-{program} "
                + $"&& ln -sfn .new-{program}/{program} {program}");
    }

    /// <summary>Simulates a power loss. The content of the host's disk is preserved.</summary>
    public async Task PowerOffAsync(string hostName)
    {
        if (!_runningHosts.TryRemove(hostName, out var boot)) return;
        var host = GetHostNumber(hostName);
        await Eventually.HoldsAsync($"no process left on {hostName}", BootTimeout, () =>
        {
            Network.PowerOff(host);   // Repeated on each poll, in case a process has started meanwhile.
            return boot.HasExited && RemoveCgroups(Network.GetNamespaceName(host));
        });
        RemoveVirtualIps(host);
        boot.Dispose();
    }

    /// <summary>Runs a shell command on a host and returns its output. The test fails if the command fails.</summary>
    public string RunOrFail(string hostName, string line)
    {
        var (code, stdout, error) = Execute(hostName, line);
        _output($"{hostName}# {line}\n{stdout}{error}");
        Assert.True(code == 0, $"{hostName}# {line}\nexited with code {code}\n{stdout}{error}");
        return stdout;
    }

    /// <summary>Runs a shell command on a host and returns its exit code and output, even if it fails.</summary>
    public (int Code, string Output, string Error) Execute(string hostName, string line) => hostName switch
    {
        SwitchHostName => ExternalCommand.Execute("ip", CommandTimeout, "netns", "exec", Network.BridgeNamespace, "bash", "-c", line),
        ClientHostName => ExternalCommand.Execute(
            "ip", CommandTimeout, "netns", "exec", Network.GetNamespaceName(VirtualNetwork.FirstExternalHost), "bash", "-c", line),
        _ => ExternalCommand.Execute(
            "nsenter", CommandTimeout, "--target", $"{_runningHosts[hostName].Id}", "--mount", "--uts", "--net", "--wd=/root",
            "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LANG=C.UTF-8",
            $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}", "bash", "-c", line),
    };

    /// <summary>Writes a file to the disk of a host that has not booted yet.</summary>
    public void WriteFile(
        string hostName,
        string path,
        string text,
        UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute | UnixFileMode.GroupRead
            | UnixFileMode.OtherRead)
    {
        var file = GetPathOnDisk(hostName, path);
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        File.WriteAllText(file, text);
        File.SetUnixFileMode(file, mode);
    }

    /// <summary>Enables a systemd unit, so that it starts when the host boots.</summary>
    public void EnableUnit(string hostName, string unit)
    {
        Directory.CreateDirectory(GetPathOnDisk(hostName, "/etc/systemd/user/default.target.wants"));
        File.CreateSymbolicLink(GetPathOnDisk(hostName, $"/etc/systemd/user/default.target.wants/{unit}.service"), $"../{unit}.service");
    }

    /// <summary>Returns the name of the host that has the given name or IP address.</summary>
    public string ResolveHost(string nameOrAddress) =>
        Names.First(name => nameOrAddress == name || nameOrAddress == $"{VirtualNetwork.Address(GetHostNumber(name))}");

    private int GetHostNumber(string hostName) => Names.ToList().IndexOf(hostName) + 1;

    /// <summary>Creates a directory that all hosts can write to. It is deleted after they have been powered off.</summary>
    public string CreateSharedDirectory(string name) => Directory.CreateDirectory(Path.Combine(_rootDirectory, name)).FullName;

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        List<string> log = [];
        foreach (var name in Names)
        {
            await PowerOffAsync(name);
            log.AddRange(ReadConsole(name).Split('\n'));
            _output($"---- {name} ----\n{ReadConsole(name)}");
            ExternalCommand.Run("umount", GetDiskDirectory(name));
        }

        Network.Dispose();
        Directory.Delete(_rootDirectory, recursive: true);
        UnexpectedErrorCollector.ThrowIfAnyIn(log);
    }

    /// <summary>Removes a host's virtual IPs in any subnet, as a real reboot would.</summary>
    private void RemoveVirtualIps(int host)
    {
        for (var link = 0; link < Network.LinkCount; link++)
        {
            var interfaceName = $"l{link}";
            var added = ExternalCommand.Run("ip", "-n", Network.GetNamespaceName(host), "-o", "-4", "address", "show", "dev", interfaceName)
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[3])
                .Where(address => !address.StartsWith($"{VirtualNetwork.Address(host, link)}/", StringComparison.Ordinal));
            foreach (var address in added)
                ExternalCommand.Run("ip", "-n", Network.GetNamespaceName(host), "address", "delete", address, "dev", interfaceName);
        }
    }

    /// <summary>
    /// Removes a host's cgroups, which the kernel allows only after their last process has exited. A host that lost power right after
    /// power-on has none yet.
    /// </summary>
    private static bool RemoveCgroups(string hostName) =>
        ExternalCommand.Execute(
            "unshare", "--mount", "sh", "-ec",
            $"mount -t cgroup2 cgroup2 /sys/fs/cgroup; [ ! -e /sys/fs/cgroup/{hostName} ] || find /sys/fs/cgroup/{hostName} -depth -type d "
            + $"-exec rmdir {{}} +").Code == 0;

    private string GetDiskDirectory(string hostName) => Path.Combine(_rootDirectory, hostName);

    private string GetPathOnDisk(string hostName, string path) => Path.Combine(GetDiskDirectory(hostName), "changes", path.TrimStart('/'));

    /// <summary>Returns the console output of a host's units.</summary>
    private string ReadConsole(string hostName) =>
        File.Exists(GetPathOnDisk(hostName, "/var/console")) ? File.ReadAllText(GetPathOnDisk(hostName, "/var/console")) : "";

    /// <summary>
    /// Returns a packaged unit file, adapted to a systemd user instance, which has a different boot target, no journal and no other users.
    /// </summary>
    private static string ReadUnitFile(string name) =>
        File.ReadAllText(Path.Combine(ExecutablesUnderTest.RepositoryRoot, $"packaging/systemd/{name}.service"))
            .Replace("DynamicUser=yes\nCapabilityBoundingSet=\n", "", StringComparison.Ordinal)
            .Replace("multi-user.target", "default.target", StringComparison.Ordinal)
            .Replace(
                "[Service]\n", "[Service]\nStandardOutput=append:/var/console\nStandardError=append:/var/console\n",
                StringComparison.Ordinal);
}
