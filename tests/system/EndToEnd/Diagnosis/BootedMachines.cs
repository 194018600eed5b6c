using System.Collections.Concurrent;
using System.Diagnostics;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Simulated hosts that behave like production ones. Each boots its own systemd with the packaged units, has its own <c>/etc</c>, <c>/var</c> and <c>/run</c>, and is operated through shell commands.</summary>
/// <remarks>The hosts are named n1, n2 and so on. Commands can also run on <see cref="Client"/>, a host outside the cluster, and on <see cref="Switch"/>.</remarks>
internal sealed class BootedMachines : IAsyncDisposable
{
    /// <summary>The name of the external host from which the service is used.</summary>
    public const string Client = "client";

    /// <summary>The name of the network switch. Its port for the first link of n3, for example, is <c>v3l0</c>.</summary>
    public const string Switch = "switch";

    private const string DiskSize = "64m";
    private static readonly TimeSpan CommandLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan BootLimit = TimeSpan.FromSeconds(20);
    private static readonly string[] Units = ["membershipd", "membership-keeper", "membership-witness"];

    private readonly string _top = Directory.CreateTempSubdirectory("membership-ways.").FullName;
    private readonly ConcurrentDictionary<string, Process> _running = [];   // A fence device may power hosts on or off while the test runs commands.
    private readonly Action<string> _output;

    /// <param name="names">The host names.</param>
    /// <param name="links">The number of network links per host.</param>
    /// <param name="output">Receives the commands and their output.</param>
    public BootedMachines(IReadOnlyList<string> names, int links, Action<string> output)
    {
        (Names, _output) = (names, output);
        Network = new VirtualNetwork(names.Count, links, strangers: 1);
        foreach (var name in names)
        {
            Directory.CreateDirectory(Disk(name));
            Command.Run("mount", "-t", "tmpfs", "-o", $"size={DiskSize}", "tmpfs", Disk(name));
            foreach (var unit in Units) Write(name, $"/etc/systemd/user/{unit}.service", Unit(unit));
        }
    }

    /// <summary>The host names. The first host has the address 10.98.0.1, and so on.</summary>
    public IReadOnlyList<string> Names { get; }

    /// <summary>The virtual network that connects the hosts.</summary>
    public VirtualNetwork Network { get; }

    /// <summary>Returns true if the host is powered on.</summary>
    public bool IsOn(string machine) => _running.ContainsKey(machine);

    /// <summary>Powers a host on and waits until its systemd is ready.</summary>
    public async Task BootAsync(string machine)
    {
        var host = NumberOf(machine);
        Network.SetCables(host, plugged: true);
        var keeper = Path.Combine(Path.GetDirectoryName(Path.GetDirectoryName(DaemonProgram.Daemon))!, "membership-keeper/membership-keeper");
        var start = new ProcessStartInfo(Path.Combine(DaemonProgram.RepositoryRoot, "tests/system/EndToEnd/Diagnosis/boot.sh"), [machine, Network.Namespace(host), Disk(machine), DaemonProgram.Cli, DaemonProgram.Daemon, keeper]);
        start.Environment["DOTNET_ROOT"] = DaemonProgram.DotnetRoot;
        var boot = Process.Start(start)!;
        _running[machine] = boot;
        await Eventually.HoldsAsync($"systemd on {machine}", BootLimit, () =>
        {
            if (!_running.TryGetValue(machine, out var now) || now != boot) return true;   // The host was powered off again during the boot.
            return boot.HasExited ? throw new CommandFailedException($"{machine} failed to boot: {Console(machine)}") : File.Exists($"/proc/{boot.Id}/root/run/systemd/private");
        });
    }

    /// <summary>Simulates a power loss. The content of the host's disk is preserved.</summary>
    public async Task PowerOffAsync(string machine)
    {
        if (!_running.TryRemove(machine, out var boot)) return;
        var host = NumberOf(machine);
        await Eventually.HoldsAsync($"no process left on {machine}", BootLimit, () =>
        {
            Network.PowerOff(host);   // Repeated on each poll, in case a process has started meanwhile.
            return boot.HasExited && RemoveGroups(Network.Namespace(host));
        });
        ForgetAddresses(host);
        boot.Dispose();
    }

    /// <summary>Runs a shell command on a host and returns its output. The test fails if the command fails.</summary>
    public string Type(string machine, string line)
    {
        var (code, printed, error) = Execute(machine, line);
        _output($"{machine}# {line}\n{printed}{error}");
        Assert.True(code == 0, $"{machine}# {line}\nexited with code {code}\n{printed}{error}");
        return printed;
    }

    /// <summary>Runs a shell command on a host and returns its exit code and output, even if it fails.</summary>
    public (int Code, string Output, string Error) Execute(string machine, string line) => machine switch
    {
        Switch => Command.Execute("ip", CommandLimit, "netns", "exec", Network.BridgeNamespace, "bash", "-c", line),
        Client => Command.Execute("ip", CommandLimit, "netns", "exec", Network.Namespace(VirtualNetwork.StrangerFirst), "bash", "-c", line),
        _ => Command.Execute("nsenter", CommandLimit, "--target", $"{_running[machine].Id}", "--mount", "--uts", "--net", "--wd=/root",
            "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LANG=C.UTF-8", $"DOTNET_ROOT={DaemonProgram.DotnetRoot}", "bash", "-c", line),
    };

    /// <summary>Writes a file to the disk of a host that has not booted yet.</summary>
    public void Write(string machine, string path, string text, UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute | UnixFileMode.GroupRead | UnixFileMode.OtherRead)
    {
        var file = PathOf(machine, path);
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        File.WriteAllText(file, text);
        File.SetUnixFileMode(file, mode);
    }

    /// <summary>Enables a systemd unit, so that it starts when the host boots.</summary>
    public void Enable(string machine, string unit)
    {
        Directory.CreateDirectory(PathOf(machine, "/etc/systemd/user/default.target.wants"));
        File.CreateSymbolicLink(PathOf(machine, $"/etc/systemd/user/default.target.wants/{unit}.service"), $"../{unit}.service");
    }

    /// <summary>Returns the name of the host that has the given name or IP address.</summary>
    public string Named(string place) => Names.First(name => place == name || place == $"{VirtualNetwork.Address(NumberOf(name))}");

    private int NumberOf(string machine) => Names.ToList().IndexOf(machine) + 1;

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        List<string> log = [];
        foreach (var name in Names)
        {
            await PowerOffAsync(name);
            log.AddRange(Console(name).Split('\n'));
            _output($"---- {name} ----\n{Console(name)}");
            Command.Run("umount", Disk(name));
        }

        Network.Dispose();
        Directory.Delete(_top, recursive: true);
        UnexpectedErrors.ThrowIfAnyIn(log);
    }

    /// <summary>Removes a host's virtual IPs, as a real reboot would. They stay in the namespace unless the keeper noticed the lost carrier before it was killed.</summary>
    private void ForgetAddresses(int host)
    {
        for (var link = 0; link < Network.Links; link++)
        {
            var card = $"l{link}";
            var added = Command.Run("ip", "-n", Network.Namespace(host), "-o", "-4", "address", "show", "dev", card).Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[3]).Where(address => !address.StartsWith($"{VirtualNetwork.Address(host, link)}/", StringComparison.Ordinal));
            foreach (var address in added) Command.Run("ip", "-n", Network.Namespace(host), "address", "delete", address, "dev", card);
        }
    }

    /// <summary>Removes a host's cgroups, which the kernel allows only after their last process has exited. A host that lost power right after power-on has none yet.</summary>
    private static bool RemoveGroups(string machine) =>
        Command.Execute("unshare", "--mount", "sh", "-ec", $"mount -t cgroup2 cgroup2 /sys/fs/cgroup; [ ! -e /sys/fs/cgroup/{machine} ] || find /sys/fs/cgroup/{machine} -depth -type d -exec rmdir {{}} +").Code == 0;

    private string Disk(string machine) => Path.Combine(_top, machine);

    private string PathOf(string machine, string path) => Path.Combine(Disk(machine), "changes", path.TrimStart('/'));

    /// <summary>Returns the console output of a host's units.</summary>
    private string Console(string machine) => File.Exists(PathOf(machine, "/var/console")) ? File.ReadAllText(PathOf(machine, "/var/console")) : "";

    /// <summary>Returns a packaged unit file, adapted to a systemd user instance, which has a different boot target and no journal.</summary>
    private static string Unit(string name) => File.ReadAllText(Path.Combine(DaemonProgram.RepositoryRoot, $"packaging/systemd/{name}.service"))
        .Replace("multi-user.target", "default.target", StringComparison.Ordinal)
        .Replace("[Service]\n", "[Service]\nStandardOutput=append:/var/console\nStandardError=append:/var/console\n", StringComparison.Ordinal);
}
