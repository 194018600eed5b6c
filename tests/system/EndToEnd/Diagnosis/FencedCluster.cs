using System.Globalization;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A cluster with fence devices and two exclusive services: <c>db</c>, a process, and <c>disk</c>, an init script that simulates a mount.</summary>
/// <remarks>Each service instance takes a lock on a file that all hosts share. The kernel releases the lock when the instance's last process exits, for whatever reason. An instance that cannot get the lock is therefore a second owner, however brief the overlap.</remarks>
internal sealed class FencedCluster : IAsyncDisposable
{
    /// <summary>The timeout for waits. It is long enough for hosts to boot while other tests are running.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(300);   // Each poll starts two processes.

    private readonly string _runs = Directory.CreateTempSubdirectory("membership-runs.").FullName;
    private readonly Action<string> _output;

    private FencedCluster(ClusterKind kind, Action<string> output)
    {
        _output = output;
        Directory.CreateDirectory(Locks);
        Machines = new BootedMachines(kind.Machines, kind.Links, output);
        Power = new PowerDevices(Machines, kind.Machines.ToDictionary(static machine => machine, OutletsOf), "fence_apc", "apc.secret");
        kind.Prepare(Machines);
        foreach (var machine in kind.Machines)
        {
            Machines.Write(machine, "/usr/sbin/run-once", Program);
            Machines.Write(machine, "/usr/sbin/disk", Script);
        }
    }

    /// <summary>The address of the PDU that powers all hosts. Plug 1 powers n1, and so on.</summary>
    public const string Strip = "10.98.9.1";

    /// <summary>The address of the PDU for the second power supply of n3.</summary>
    public const string SecondStrip = "10.98.9.2";

    /// <summary>Three nodes, of which n3 has two power supplies.</summary>
    public static ClusterKind Three { get; } = new(["n1", "n2", "n3"], 1, "{ mode: majority }", Services) { MoreOfNode = static name => Fence(name) };

    /// <summary>Two nodes without a witness.</summary>
    public static ClusterKind Pair { get; } = new(["n1", "n2"], 1, "{ mode: two-node }", $"{Services}fencing: {{ delay: {PairDelay.TotalSeconds}s }}\n", ", split: serve-both") { MoreOfNode = static name => Fence(name, ", off_within: 3s") };

    /// <summary>The fencing delay of the two-node cluster: how long one node waits so that the other can fence first.</summary>
    public static TimeSpan PairDelay => TimeSpan.FromSeconds(5);

    private static string Services => """
          - { name: db, type: process, command: [/usr/sbin/run-once, db], prefer: n1, exclusive: true }
          - { name: disk, type: script, script: /usr/sbin/disk, prefer: n2, exclusive: true, check: 1s, stop_timeout: 2s }

        """;

    private string Locks => Path.Combine(_runs, "locks");

    private string Program => $$"""
        #!/usr/bin/perl
        use Fcntl ':flock';
        use Sys::Hostname;
        use Time::HiRes 'time';
        open my $runs, '>>', "{{_runs}}/$ARGV[0]" or die "$!\n";
        open my $lock, '>', "{{Locks}}/$ARGV[0]" or die "$!\n";
        sub note { syswrite $runs, sprintf("%s %.3f %s\n", hostname(), time, shift) }
        note(flock($lock, LOCK_EX | LOCK_NB) ? 'begins' : 'is the second one');
        $SIG{TERM} = sub { note('ends'); exit };
        sleep 1 while 1;

        """;

    /// <summary>The init script of the disk resource. While /run/busy exists, its stop fails like the unmount of a busy file system.</summary>
    private const string Script = """
        #!/bin/sh
        case $1 in
        start) test -e /run/disk || { setsid /usr/sbin/run-once disk </dev/null >/dev/null 2>&1 & echo $! >/run/disk; } ;;
        stop)
            if [ -e /run/busy ]; then echo 'umount: /srv/data: target is busy.' >&2; exit 1; fi
            if [ -e /run/disk ]; then kill "$(cat /run/disk)"; rm /run/disk; fi ;;
        status) test -e /run/disk ;;
        esac

        """;

    /// <summary>The cluster's hosts.</summary>
    public BootedMachines Machines { get; }

    /// <summary>The fake fence devices that power the hosts.</summary>
    public PowerDevices Power { get; }

    /// <summary>Boots all hosts and waits until the cluster is healthy and both services are running.</summary>
    /// <param name="prepare">Writes additional files to the hosts' disks before they boot.</param>
    public static async Task<FencedCluster> StartAsync(ClusterKind kind, Action<string> output, Action<BootedMachines>? prepare = null)
    {
        var cluster = new FencedCluster(kind, output);
        prepare?.Invoke(cluster.Machines);
        try
        {
            await Task.WhenAll(kind.Machines.Select(cluster.Machines.BootAsync));
            foreach (var service in (string[])["db", "disk"]) await cluster.RunsAsync(service);
            await cluster.IsWellAsync();
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the host on which a service was started most recently.</summary>
    public string OwnerOf(string service) => Runs(service)[^1].Machine;

    /// <summary>Waits for the next start of a service.</summary>
    /// <param name="after">The number of earlier starts to ignore. With 0, the method waits for the first start.</param>
    /// <returns>The host on which the service started, and the start time.</returns>
    public async Task<(string Machine, DateTime At)> RunsAsync(string service, int after = 0)
    {
        await Eventually.HoldsAsync($"a start of {service}", Limit, () => Runs(service).Count > after, () => $"{string.Join("; ", Runs(service))}\n{Screen()}");
        return Runs(service)[after];
    }

    /// <summary>Returns how many times a service has been started.</summary>
    public int CountOf(string service) => Runs(service).Count;

    /// <summary>Asserts that no service ever had two instances running at once.</summary>
    public void AssertNeverTwo() => Assert.DoesNotContain(AllRuns, static line => line.EndsWith("is the second one", StringComparison.Ordinal));

    /// <summary>Waits until <c>mbr status</c> on a running host shows a problem whose text contains all the given keywords.</summary>
    public async Task<Problem> SaysAsync(string machine, params string[] words)
    {
        FirstScreen? screen = null;
        await Eventually.HoldsAsync($"a status on {machine} that reports {string.Join(", ", words)}", Limit, async () =>
        {
            screen = FirstScreen.Of(Machines, machine);
            if (screen.Naming(words) is not null) return true;
            await Task.Delay(Pace);
            return false;
        }, () => $"\n{screen}");
        _output($"{machine}# mbr status\n{screen!.Text}");
        return screen.Naming(words)!;   // Not null, because the wait succeeded.
    }

    /// <summary>Waits until the cluster reports that it is healthy.</summary>
    public async Task IsWellAsync()
    {
        FirstScreen? screen = null;
        await Eventually.HoldsAsync("a healthy cluster", Limit, async () =>
        {
            screen = FirstScreen.Of(Machines, OwnerOf("db"));   // Query db's current owner, because that host is not the one that is rebooting.
            if (screen.State == "healthy") return true;
            await Task.Delay(Pace);
            return false;
        }, () => $"\n{screen}");
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await Power.DisposeAsync();
        await Machines.DisposeAsync();
        foreach (var line in AllRuns) _output(line);
        Directory.Delete(_runs, recursive: true);
    }

    private string[] AllRuns => [.. Directory.GetFiles(_runs).SelectMany(static file => File.ReadLines(file).Select(line => $"{Path.GetFileName(file)} {line}"))];

    private static Outlet[] OutletsOf(string machine) => machine == "n3" ? [new Outlet(Strip, 3), new Outlet(SecondStrip, 3)] : [new Outlet(Strip, int.Parse(machine[1..], null))];

    /// <summary>Returns a node's <c>fence</c> setting, in the form that the manual uses.</summary>
    private static string Fence(string machine, string more = "") =>
        $", fence: [[{string.Join(", ", OutletsOf(machine).Select(outlet => $"{{ agent: fence_apc, ip: {outlet.Device}, plug: {outlet.Plug}, username: ha, secret_file: apc.secret{more} }}"))}]]";

    private string Screen() => string.Join('\n', Machines.Names.Where(Machines.IsOn).Select(name => $"{name}# mbr status\n{Machines.Execute(name, "mbr status; mbr why db; mbr why disk").Output}"));

    private List<(string Machine, DateTime At)> Runs(string service) =>
    [
        .. from line in File.Exists(Path.Combine(_runs, service)) ? File.ReadAllLines(Path.Combine(_runs, service)) : []
           where line.EndsWith(" begins", StringComparison.Ordinal)
           let words = line.Split(' ')
           select (words[0], DateTime.UnixEpoch + TimeSpan.FromSeconds(double.Parse(words[1], CultureInfo.InvariantCulture))),
    ];
}
