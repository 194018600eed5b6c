using System.Globalization;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>
/// A cluster with fence devices and two exclusive services: <c>db</c>, a process, and <c>disk</c>, an init script that simulates a mount.
/// </summary>
/// <remarks>
/// Each service instance takes a lock on a file that all hosts share. The kernel releases the lock when the instance's last process exits,
/// for whatever reason. An instance that cannot get the lock is therefore a second owner, however brief the overlap.
/// </remarks>
internal sealed class FencedCluster : IAsyncDisposable
{
    /// <summary>The timeout for waits. It is long enough for hosts to boot while other tests are running.</summary>
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(90);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(300);   // Each poll starts two processes.

    private readonly string _startLogDirectory;
    private readonly Action<string> _output;

    private FencedCluster(ClusterTopology topology, Action<string> output, string[] labOptions)
    {
        _output = output;
        Hosts = topology.CreateHosts(output, labOptions);
        _startLogDirectory = Path.Combine(Hosts.SharedDirectory, "runs");
        Directory.CreateDirectory(Path.Combine(_startLogDirectory, "locks"));
        FenceDevices =
            new FakeFenceDevices(Hosts, topology.HostNames.ToDictionary(static machine => machine, OutletsOf), "fence_apc", "apc.secret");
        foreach (var machine in topology.HostNames)
        {
            Hosts.WriteFile(machine, "/usr/sbin/run-once", RunOnceScript);
            Hosts.WriteFile(machine, "/usr/sbin/disk", DiskInitScript);
        }
    }

    /// <summary>The address of the PDU that powers all hosts. Plug 1 powers n1, and so on.</summary>
    public const string PduAddress = "10.0.9.1";

    /// <summary>The address of the PDU for the second power supply of n3.</summary>
    public const string SecondPduAddress = "10.0.9.2";

    /// <summary>Three nodes, of which n3 has two power supplies.</summary>
    public static ClusterTopology ThreeNodes { get; } = new(["n1", "n2", "n3"], 1, "{ mode: majority }", ResourcesYaml)
    { ExtraNodeKeys = static name => FormatFenceSetting(name, ", off_within: 10s") };

    /// <summary>Two nodes without a witness.</summary>
    public static ClusterTopology TwoNodes { get; } = new(
        ["n1", "n2"], 1, "{ mode: two-node }", $"{ResourcesYaml}fencing: {{ delay: {FencingDelay.TotalSeconds}s }}\n",
        ", split: serve-both")
    { ExtraNodeKeys = static name => FormatFenceSetting(name, ", off_within: 3s") };

    /// <summary>The fencing delay of the two-node cluster: how long one node waits so that the other can fence first.</summary>
    public static TimeSpan FencingDelay => TimeSpan.FromSeconds(5);

    private static string ResourcesYaml => """
          - { name: db, type: process, command: [/usr/sbin/run-once, db], prefer: n1, exclusive: true }
          - { name: disk, type: script, script: /usr/sbin/disk, prefer: n2, exclusive: true, check: 1s, stop_timeout: 2s }

        """;

    private const string RunOnceScript = """
        #!/usr/bin/perl
        use Fcntl ':flock';
        use Sys::Hostname;
        use Time::HiRes 'time';
        open my $runs, '>>', "/lab/runs/$ARGV[0]" or die "$!\n";
        open my $lock, '>', "/lab/runs/locks/$ARGV[0]" or die "$!\n";
        sub note { syswrite $runs, sprintf("%s %.3f %s\n", hostname(), time, shift) }
        note(flock($lock, LOCK_EX | LOCK_NB) ? 'begins' : 'is the second one');
        $SIG{TERM} = sub { note('ends'); exit };
        sleep 1 while 1;

        """;

    /// <summary>
    /// The init script of the disk resource. While /run/busy exists, its stop fails like the unmount of a busy file system. Its status
    /// fails while /run/disk.fails exists, and hangs while /run/disk.hangs exists.
    /// </summary>
    private const string DiskInitScript = """
        #!/bin/sh
        case $1 in
        start) test -e /run/disk || { setsid /usr/sbin/run-once disk </dev/null >/dev/null 2>&1 & echo $! >/run/disk; } ;;
        stop)
            if [ -e /run/busy ]; then echo 'umount: /srv/data: target is busy.' >&2; exit 1; fi
            if [ -e /run/disk ]; then kill "$(cat /run/disk)"; rm /run/disk; fi ;;
        status) while [ -e /run/disk.hangs ]; do sleep 0.2; done; test -e /run/disk && ! test -e /run/disk.fails ;;
        esac

        """;

    /// <summary>The cluster's hosts.</summary>
    public DebianLab Hosts { get; }

    /// <summary>The fake fence devices that power the hosts.</summary>
    public FakeFenceDevices FenceDevices { get; }

    /// <summary>Boots all hosts and waits until the cluster is healthy and both services are running.</summary>
    /// <param name="prepare">Prepares the hosts before their daemons start.</param>
    /// <param name="labOptions">Options of <c>lab.sh up</c>.</param>
    public static async Task<FencedCluster> StartAsync(
        ClusterTopology topology, Action<string> output, Action<DebianLab>? prepare = null, params string[] labOptions)
    {
        var cluster = new FencedCluster(topology, output, labOptions);
        prepare?.Invoke(cluster.Hosts);
        try
        {
            await ClusterTopology.StartAsync(cluster.Hosts, topology.HostNames);
            foreach (var service in (string[])["db", "disk"]) await cluster.WaitForStartAsync(service);
            await cluster.WaitUntilHealthyAsync();
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the host on which a service was started most recently.</summary>
    public string OwnerOf(string service) => ReadStarts(service)[^1].Machine;

    /// <summary>Waits for the next start of a service.</summary>
    /// <param name="after">The number of earlier starts to ignore. With 0, the method waits for the first start.</param>
    /// <returns>The host on which the service started, and the start time.</returns>
    public async Task<(string Machine, DateTime At)> WaitForStartAsync(string service, int after = 0)
    {
        await Eventually.HoldsAsync($"a start of {service}", WaitTimeout, () => ReadStarts(service).Count > after, () =>
            $"{string.Join("; ", ReadStarts(service))}\n{DescribeAllHosts()}");
        return ReadStarts(service)[after];
    }

    /// <summary>Returns how many times a service has been started.</summary>
    public int CountStarts(string service) => ReadStarts(service).Count;

    /// <summary>Asserts that no service ever had two instances running at once.</summary>
    public void AssertNoSecondOwner() =>
        Assert.DoesNotContain(AllLogLines, static line => line.EndsWith("is the second one", StringComparison.Ordinal));

    /// <summary>Waits until <c>mbr status</c> on a running host shows a problem whose text contains all the given keywords.</summary>
    public async Task<ReportedProblem> WaitForProblemAsync(string machine, params string[] keywords)
    {
        StatusScreen? screen = null;
        await Eventually.HoldsAsync($"a status on {machine} that reports {string.Join(", ", keywords)}", WaitTimeout, async () =>
        {
            screen = StatusScreen.Capture(Hosts, machine);
            if (screen.FindDisplayedProblem(keywords) is not null) return true;
            await Task.Delay(PollInterval);
            return false;
        }, () => $"\n{screen}");
        _output($"{machine}# mbr status\n{screen!.Text}");
        return screen.FindDisplayedProblem(keywords)!;   // Not null, because the wait succeeded.
    }

    /// <summary>Asserts that no host was ever powered off through its fence device.</summary>
    public void AssertNobodyFenced() =>
        Assert.DoesNotContain(FenceDevices.GetRequests(PduAddress), static line => line.StartsWith("off", StringComparison.Ordinal));

    /// <summary>Runs an <c>mbr</c> command with <c>--json</c> on a host until its output satisfies a condition.</summary>
    public async Task WaitForJsonAsync(string machine, string command, string description, Func<JsonElement, bool> condition)
    {
        var (output, error) = ("", "");
        await Eventually.HoldsAsync($"{description}, as seen on {machine}", WaitTimeout, async () =>
        {
            (_, output, error) = Hosts.Execute(machine, $"{command} --json");
            if (output.Length > 0 && JsonElement.Parse(output) is var json && !json.TryGetProperty("error", out _) && condition(json))
                return true;
            await Task.Delay(PollInterval);
            return false;
        }, () => $"{output}{error}\n{DescribeAllHosts()}");
    }

    /// <summary>Waits until a resource or node in <c>mbr resource list --json</c> has all the given fields.</summary>
    /// <param name="fields">JSON fields without their quotes, such as <c>owner:n1</c> or <c>unmanaged_on:[n2]</c>.</param>
    public Task WaitForFieldsAsync(string machine, string name, params string[] fields) =>
        WaitForJsonAsync(machine, "mbr resource list", $"{name} with {string.Join(", ", fields)}", table =>
            table.GetProperty("resources").EnumerateArray().Concat(table.GetProperty("nodes").EnumerateArray())
                .Where(item => item.GetProperty("name").ValueEquals(name))
                .Any(item => !fields.Except(item.EnumerateObject().Select(FormatField)).Any()));

    /// <summary>Waits until the cluster reports that it is healthy.</summary>
    public async Task WaitUntilHealthyAsync()
    {
        StatusScreen? screen = null;
        await Eventually.HoldsAsync("a healthy cluster", WaitTimeout, async () =>
        {
            // Query db's current owner, because that host is not the one that is rebooting.
            screen = StatusScreen.Capture(Hosts, OwnerOf("db"));
            if (screen.State == "healthy") return true;
            await Task.Delay(PollInterval);
            return false;
        }, () => $"\n{screen}");
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await FenceDevices.DisposeAsync();
        foreach (var line in AllLogLines) _output(line);
        Hosts.Dispose();
    }

    private string[] AllLogLines =>
    [
        .. Directory.GetFiles(_startLogDirectory)
            .SelectMany(static file => File.ReadLines(file).Select(line => $"{Path.GetFileName(file)} {line}")),
    ];

    private static string FormatField(JsonProperty field) =>
        $"{field.Name}:{field.Value.GetRawText().Replace("\"", "", StringComparison.Ordinal)}";

    private static Outlet[] OutletsOf(string machine) =>
        machine switch
        {
            "n3" => [new Outlet(PduAddress, 3), new Outlet(SecondPduAddress, 3)],
            ClusterTopology.WitnessHostName => [new Outlet(PduAddress, 3)],
            _ => [new Outlet(PduAddress, int.Parse(machine[1..], null))],
        };

    /// <summary>Returns a node's <c>fence</c> setting, in the form that the manual uses.</summary>
    private static string FormatFenceSetting(string machine, string more) =>
        $", fence: [[{string.Join(", ", OutletsOf(machine).Select(outlet => $"{{ agent: fence_apc, ip: {outlet.Device}, plug: {outlet.Plug}, username: ha, secret_file: apc.secret{more} }}"))}]]";

    private string DescribeAllHosts() =>
        string.Join(
            '\n',
            Hosts.Names.Where(Hosts.IsRunning)
                .Select(name => $"{name}# mbr status\n{Hosts.Execute(name, "set +e; mbr status; mbr why db; mbr why disk").Output}"));

    private List<(string Machine, DateTime At)> ReadStarts(string service) =>
    [
        ..
            from line in File.Exists(Path.Combine(_startLogDirectory, service))
                ? File.ReadAllLines(Path.Combine(_startLogDirectory, service))
                : []
               where line.EndsWith(" begins", StringComparison.Ordinal)
               let words = line.Split(' ')
               select (words[0], DateTime.UnixEpoch + TimeSpan.FromSeconds(double.Parse(words[1], CultureInfo.InvariantCulture))),
    ];
}
