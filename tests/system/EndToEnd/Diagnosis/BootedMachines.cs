using System.Collections.Concurrent;
using System.Diagnostics;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>The machines of a cluster as their operators have them: each boots a systemd of its own with the units of the package, has its own <c>/etc</c>, <c>/var</c> and <c>/run</c>, and is told what to do by typing.</summary>
/// <remarks>They are called n1, n2 and so on. A further machine on the same network belongs to no cluster: <see cref="Client"/>. The switch can be typed at too: <see cref="Switch"/>.</remarks>
internal sealed class BootedMachines : IAsyncDisposable
{
    /// <summary>The machine of whoever uses the service.</summary>
    public const string Client = "client";

    /// <summary>The switch: <c>v3l0</c> is its port for the first cable of n3.</summary>
    public const string Switch = "switch";

    private const string DiskSize = "64m";
    private static readonly TimeSpan CommandLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan BootLimit = TimeSpan.FromSeconds(20);
    private static readonly string[] Units = ["membershipd", "membership-keeper", "membership-witness"];

    private readonly string _top = Directory.CreateTempSubdirectory("membership-ways.").FullName;
    private readonly ConcurrentDictionary<string, Process> _running = [];   // a power device may switch them while the test types
    private readonly Action<string> _output;

    /// <param name="names">Their host names.</param>
    /// <param name="links">Cables of each.</param>
    /// <param name="output">Takes what was typed and printed.</param>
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

    /// <summary>Host names; the first one has the address 10.98.0.1, and so on.</summary>
    public IReadOnlyList<string> Names { get; }

    /// <summary>The wires.</summary>
    public VirtualNetwork Network { get; }

    /// <summary>Its power is on.</summary>
    public bool IsOn(string machine) => _running.ContainsKey(machine);

    /// <summary>The power is switched on; returns when its systemd answers.</summary>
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
            if (!_running.TryGetValue(machine, out var now) || now != boot) return true;   // it has lost its power again
            return boot.HasExited ? throw new CommandFailedException($"{machine} does not boot: {Console(machine)}") : File.Exists($"/proc/{boot.Id}/root/run/systemd/private");
        });
    }

    /// <summary>It loses its power; what is on its disk stays.</summary>
    public async Task PowerOffAsync(string machine)
    {
        if (!_running.TryRemove(machine, out var boot)) return;
        var host = NumberOf(machine);
        await Eventually.HoldsAsync($"{machine} without a process", BootLimit, () =>
        {
            Network.PowerOff(host);   // again, for a process that was born meanwhile
            return boot.HasExited && RemoveGroups(Network.Namespace(host));
        });
        ForgetAddresses(host);
        boot.Dispose();
    }

    /// <summary>Types a line; the test fails when it does.</summary>
    public string Type(string machine, string line)
    {
        var (code, printed, error) = Execute(machine, line);
        _output($"{machine}# {line}\n{printed}{error}");
        Assert.True(code == 0, $"{machine}# {line}\nended with {code}\n{printed}{error}");
        return printed;
    }

    /// <summary>What a line prints, whatever it ends with.</summary>
    public (int Code, string Output, string Error) Execute(string machine, string line) => machine switch
    {
        Switch => Command.Execute("ip", CommandLimit, "netns", "exec", Network.BridgeNamespace, "bash", "-c", line),
        Client => Command.Execute("ip", CommandLimit, "netns", "exec", Network.Namespace(VirtualNetwork.StrangerFirst), "bash", "-c", line),
        _ => Command.Execute("nsenter", CommandLimit, "--target", $"{_running[machine].Id}", "--mount", "--uts", "--net", "--wd=/root",
            "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LANG=C.UTF-8", $"DOTNET_ROOT={DaemonProgram.DotnetRoot}", "bash", "-c", line),
    };

    /// <summary>Writes a file of a machine that has no power yet.</summary>
    public void Write(string machine, string path, string text, UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute | UnixFileMode.GroupRead | UnixFileMode.OtherRead)
    {
        var file = PathOf(machine, path);
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        File.WriteAllText(file, text);
        File.SetUnixFileMode(file, mode);
    }

    /// <summary>A unit starts with the machine.</summary>
    public void Enable(string machine, string unit)
    {
        Directory.CreateDirectory(PathOf(machine, "/etc/systemd/user/default.target.wants"));
        File.CreateSymbolicLink(PathOf(machine, $"/etc/systemd/user/default.target.wants/{unit}.service"), $"../{unit}.service");
    }

    /// <summary>The machine of which somebody speaks by its name or address.</summary>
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

    /// <summary>A machine that boots has only the addresses of its own. Those that its keeper had added stay in the namespace, unless it saw the cables go before it was killed.</summary>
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

    /// <summary>The kernel keeps the groups of a machine's processes until somebody removes them, which it allows once the last process has gone. A machine that lost its power right after it was switched on has none yet.</summary>
    private static bool RemoveGroups(string machine) =>
        Command.Execute("unshare", "--mount", "sh", "-ec", $"mount -t cgroup2 cgroup2 /sys/fs/cgroup; [ ! -e /sys/fs/cgroup/{machine} ] || find /sys/fs/cgroup/{machine} -depth -type d -exec rmdir {{}} +").Code == 0;

    private string Disk(string machine) => Path.Combine(_top, machine);

    private string PathOf(string machine, string path) => Path.Combine(Disk(machine), "changes", path.TrimStart('/'));

    /// <summary>What its units wrote.</summary>
    private string Console(string machine) => File.Exists(PathOf(machine, "/var/console")) ? File.ReadAllText(PathOf(machine, "/var/console")) : "";

    /// <summary>As the package has it, but for a manager of user units: its target at boot has another name, and there is no journal.</summary>
    private static string Unit(string name) => File.ReadAllText(Path.Combine(DaemonProgram.RepositoryRoot, $"packaging/systemd/{name}.service"))
        .Replace("multi-user.target", "default.target", StringComparison.Ordinal)
        .Replace("[Service]\n", "[Service]\nStandardOutput=append:/var/console\nStandardError=append:/var/console\n", StringComparison.Ordinal);
}
