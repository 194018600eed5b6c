using System.Globalization;
using System.Text;

namespace Membership.Namespaces;

/// <summary>The service that configures the network of a lab's hosts.</summary>
public enum NetworkService
{
    Networkd,
    NetworkManager,
}

/// <summary>The switching of a host's outlet.</summary>
/// <param name="By">The host whose fence agent asked for it, or <c>operator</c>.</param>
public sealed record PowerEvent(DateTimeOffset At, string Host, bool IsOn, string By);

/// <summary>Debian hosts with systemd and real services. Runs tests/system/Lab/lab.sh, whose README describes them. Thread-safe.</summary>
public sealed class DebianLab : IDisposable
{
    /// <summary>The places outside the cluster at which commands can run too, with the programs of this machine.</summary>
    public const string Client = "client", Prober = "prober", Switch = "switch";

    /// <summary>The items of <c>resources:</c> for MariaDB on a shared disk.</summary>
    public const string MariaDbResources = """
          - { name: data, type: mount, device: /dev/shared-db, at: /var/lib/mysql, fstype: ext4, prefer: [n1, n2] }
          - { name: db, type: systemd, unit: mariadb, with: data, exclusive: true }
          - { name: db-ip, type: ip, address: 10.0.0.110/24, with: db, exclusive: true }
        """;

    private static readonly string Script = Path.Join(ExecutablesUnderTest.RepositoryRoot, "tests/system/Lab/lab.sh");
    private static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(6), StateTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(300);   // Each attempt starts a dozen processes.

    private static int _count;

    private readonly string _name = $"test{Environment.ProcessId}x{Interlocked.Increment(ref _count)}";
    private readonly Action<string> _output;

    /// <summary>Boots the hosts n1, n2 and so on, with the programs under test.</summary>
    /// <param name="output">Receives each command with its output, and at the end the journals.</param>
    public DebianLab(Action<string> output, int hosts = 3, NetworkService network = NetworkService.Networkd)
        : this(
            output, [.. Enumerable.Range(1, hosts).Select(static number => $"n{number}")],
            "--network", network == NetworkService.Networkd ? "networkd" : "NetworkManager")
    {
    }

    /// <summary>Boots hosts with these names.</summary>
    /// <param name="options">Options of <c>lab.sh up</c>, such as <c>--release</c>, <c>--subnets</c> or <c>--root</c>.</param>
    public DebianLab(Action<string> output, IReadOnlyList<string> names, params string[] options)
    {
        (_output, Names) = (output, names);
        string[] programs = options.Contains("--root") ? [] : ["--programs", Programs, "--checkout", Checkout];
        Control(["up", "--owner", $"{Environment.ProcessId}", "--hosts", string.Join(' ', Names), .. programs, .. options]);
    }

    /// <summary>The options for hosts with a single address, on which <c>mbr cluster</c> needs no <c>--address</c>.</summary>
    public static string[] OneAddress => ["--subnets", "eth0=10.0.0."];

    /// <summary>The major version of the hosts' PostgreSQL.</summary>
    public static string PostgresVersion => Environment.GetEnvironmentVariable("MEMBERSHIP_LAB_DEBIAN") == "12" ? "15" : "17";

    /// <summary>The host names. The first host has the address 10.0.0.1, and so on.</summary>
    public IReadOnlyList<string> Names { get; }

    /// <summary>The directory that all hosts see as <c>/lab</c>.</summary>
    public string SharedDirectory => $"{Folder}/shared";

    private static string Programs => Path.GetFullPath(Path.Join(ExecutablesUnderTest.DaemonPath, "../.."));

    private static string Checkout => Environment.GetEnvironmentVariable("MEMBERSHIP_LAB_CHECKOUT") ?? ExecutablesUnderTest.RepositoryRoot;

    private string Folder => $"/var/tmp/membership-lab/{_name}";

    /// <summary>Returns why this machine cannot run the lab, or null if it can.</summary>
    public static string? DescribeMissing() =>
        NamespaceTestRequirements.DescribeMissing("mmdebstrap", "journalctl") ?? LoopDevice.DescribeMissing();

    /// <summary>Starts a managed cluster on all hosts, and waits for its quorum.</summary>
    /// <param name="settings">YAML with <c>resources:</c> and other top-level keys.</param>
    /// <param name="links">The addresses of each node, separated by spaces. N stands for the host's number.</param>
    /// <param name="hasWitness">The last host is the witness instead of a node.</param>
    public void StartCluster(string settings, string links = "10.0.0.N", bool hasFencing = true, bool hasWitness = false)
    {
        string[] options = hasFencing ? ["--links", links] : ["--links", links, "--no-fencing"];
        if (hasWitness) options = [.. options, "--witness"];
        Check($"cluster\n{settings}", ExecuteScript(["cluster", .. options], settings));
    }

    /// <summary>Runs a shell script, which ends at its first failed command, and returns its output.</summary>
    /// <exception cref="CommandFailedException">The script failed.</exception>
    public string Run(string host, string script) => Check($"{host}# {script}", Execute(host, script));

    /// <summary>Runs a shell script that may fail, without logging it.</summary>
    public (int Code, string Output, string Error) Execute(string host, string script) => ExecuteScript(["run", host, script]);

    /// <summary>Starts a program on a host, and collects its output while it runs.</summary>
    public LabCommand Start(string host, params IEnumerable<string> command) =>
        new(DaemonProcess.StartProgram("env", null, null, [$"LAB={_name}", Script, "exec", host, .. command]));

    /// <summary>Runs a shell script on the disk of a host that is off.</summary>
    public string Rescue(string host, string script) => Check($"{host} (off)# {script}", ExecuteScript(["rescue", host, script]));

    /// <summary>Copies a file or folder of this machine to <c>/lab/NAME</c>, and returns that path.</summary>
    public string Share(string source, string name)
    {
        ExternalCommand.Run("cp", "-rLT", source, Path.Join(SharedDirectory, name));
        return $"/lab/{name}";
    }

    /// <summary>Replaces the programs and units of an earlier release on all hosts with those under test. Restarts nothing.</summary>
    public void InstallCurrentBuild()
    {
        foreach (var program in (string[])["mbr", "membershipd", "membership-keeper"]) Share(Path.Join(Programs, program), program);
        var units = Share(Path.Join(Checkout, "packaging/systemd"), "units");
        foreach (var host in Names)
            Run(host, $$"""
                for path in /usr/bin/mbr /usr/sbin/membership{d,-keeper}; do ln -sf /lab/${path##*/}/${path##*/} $path; done
                cp {{units}}/membership* /usr/lib/systemd/system && systemctl daemon-reload
                """);
    }

    /// <summary>Repeats a shell script until it succeeds, by default for two minutes.</summary>
    /// <returns>Its output.</returns>
    public async Task<string> WaitUntilAsync(string host, string script, TimeSpan? limit = null)
    {
        (int Code, string Output, string Error) last = (0, "", "");
        await Eventually.HoldsAsync($"{host}# {script}", limit ?? StateTimeout, async () =>
        {
            if (last.Code != 0) await Task.Delay(RetryInterval);
            return (last = Execute(host, script)).Code == 0;
        }, () => last.Output + last.Error);
        return Check($"{host}# {script}", last);
    }

    public Task WaitUntilRunningAsync(string resource, string host, TimeSpan? limit = null) => WaitUntilAsync(
        host, $"list=$(mbr resource list) || true; echo \"$list\"; grep -Eq '^ *{resource} .*running +{host}' <<<\"$list\"", limit);

    /// <summary>Writes a file on a running host. A script becomes executable, and a secret readable only by root.</summary>
    public void WriteFile(string host, string path, string text, bool isSecret = false)
    {
        var mode = text.StartsWith("#!", StringComparison.Ordinal) ? "755" : isSecret ? "600" : "644";
        var encoded = Convert.ToBase64String(Encoding.UTF8.GetBytes(text));
        Check($"{host}: write {path}", Execute(host, $"base64 -d <<<'{encoded}' | install -D -m {mode} /dev/stdin '{path}'"));
    }

    /// <summary>Returns the lines of a file on a host, or none if the file does not exist or the host is off.</summary>
    public string[] ReadLines(string host, string path) => File.Exists(GetPath(host, path)) ? File.ReadAllLines(GetPath(host, path)) : [];

    public bool IsRunning(string host) => Directory.Exists(GetPath(host, "/"));

    /// <summary>Returns false also if the host is off.</summary>
    public bool HasAddress(string host, string address) =>
        ExternalCommand.Execute("ip", "-n", GetNetwork(host).Name, "address").Output.Contains($" {address}/", StringComparison.Ordinal);

    /// <summary>Takes the carrier from one interface, or from all.</summary>
    public void PullCable(string host, string nic = "") => Control("pull", host, nic);

    public void PlugCable(string host, string nic = "") => Control("plug", host, nic);

    /// <summary>Drops the frames of one interface, or of all, until <see cref="Heal"/>. The carrier stays.</summary>
    public void SilencePort(string host, string nic = "") => Control("silence", host, nic);

    public void SilencePath(string one, string other) => Control("silence-path", one, other);

    /// <summary>Drops the frames that match any of these nftables expressions. The switch's ports have names such as n1-eth0.</summary>
    public void Drop(params IEnumerable<string> matches) => Control(["drop", .. matches]);

    /// <summary>Stops dropping frames.</summary>
    public void Heal() => Control("heal");

    public void PowerOff(string host) => Control("off", host);

    /// <summary>Switches a host's outlet on, and waits until it has booted.</summary>
    public void PowerOn(string host)
    {
        Control("on", host);
        Control("wait", host);
    }

    /// <summary>Shuts a host down cleanly, and waits until it has booted again.</summary>
    public void Reboot(string host) => Control("reboot", host);

    /// <summary>Ends a host's processes at once, although its outlet stays on.</summary>
    public void Crash(string host) => Control("crash", host);

    /// <summary>Begins to boot a host, unless it is running or its outlet is off.</summary>
    public void Boot(string host) => Control("boot", host);

    /// <summary>Suspends or resumes all processes of a host, as a hypervisor may.</summary>
    public void SetPaused(string host, bool isPaused) => Control(isPaused ? "pause" : "resume", host);

    /// <summary>Adds these times to each later start and stop of MariaDB.</summary>
    public void SlowDownMariaDb(TimeSpan start, TimeSpan stop) => Control("slow-mariadb", $"{start.TotalSeconds}", $"{stop.TotalSeconds}");

    public IReadOnlyList<PowerEvent> ReadPowerLog() =>
    [
        .. from line in File.ReadLines($"{Folder}/power.log")
           let words = line.Split(' ')
           select new PowerEvent(DateTimeOffset.Parse(words[0], CultureInfo.InvariantCulture), words[1], words[2] == "on", words[4]),
    ];

    /// <summary>Returns the occasions on which the cluster has switched a host off.</summary>
    public IReadOnlyList<PowerEvent> ReadFencings() =>
        [.. ReadPowerLog().Where(static entry => entry is { IsOn: false, By: not "operator" })];

    /// <summary>Runs journalctl on the journal of all boots of a host, which may be off.</summary>
    public string ReadJournal(string host, params string[] options) => ExecuteScript(["journal", host, .. options]).Output;

    public NetworkNamespace GetNetwork(string host) => new($"lab-{_name}.{host}");

    /// <summary>Returns the path on this machine of a running host's file.</summary>
    public string GetPath(string host, string path) => $"{Folder}/hosts/{host}/init/root{path}";

    /// <summary>Returns the directory of the cgroup that contains a host's processes. It exists only while the host runs.</summary>
    public string GetCgroup(string host) => $"{Folder}/cgroup/host-{host}";

    /// <summary>Asks the kernel whether a host has mounted <c>shared-db</c> or <c>shared-files</c>.</summary>
    public bool HasMounted(string host, string disk) =>
        Directory.Exists($"/sys/fs/ext4/{Path.GetFileName(new FileInfo($"{Folder}/hosts/{host}/devices/{disk}").LinkTarget)}");

    /// <summary>Prints the journals and removes the lab.</summary>
    /// <exception cref="InvalidOperationException">One of Membership's programs has logged an unexpected exception.</exception>
    public void Dispose()
    {
        List<string> log = [];
        try
        {
            foreach (var host in Names)
            {
                _output($"---- {host} ----\n{ReadJournal(host)}");
                log.AddRange(ReadJournal(host, "--output=cat", "--unit=membership*").Split('\n'));
            }

            Control("power-log");
        }
        finally
        {
            Control("down");
        }

        UnexpectedErrorCollector.ThrowIfAnyIn(log);
    }

    private void Control(params string[] arguments) => Check($"lab.sh {string.Join(' ', arguments)}", ExecuteScript(arguments));

    private (int Code, string Output, string Error) ExecuteScript(string[] arguments, string input = "") => ExternalCommand.Execute(
        "bash", CommandTimeout, ["-c", $"LAB={_name} exec \"${{@:2}}\" <<<\"$1\"", "bash", input, Script, .. arguments]);

    private string Check(string command, (int Code, string Output, string Error) result)
    {
        var report = $"{command}\n{result.Output}{result.Error}".TrimEnd();
        _output($"{DateTime.UtcNow:HH:mm:ss.ff} {report}");
        return result.Code == 0 ? result.Output : throw new CommandFailedException($"exit code {result.Code}: {report}");
    }
}
