using System.Globalization;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A cluster whose machines have power devices, and two services that must never run twice: <c>db</c>, a program, and <c>disk</c>, what an init script mounts.</summary>
/// <remarks>Each run of a service takes the lock of a file that all machines see. The kernel gives it back when the last process of that run has ended, however that came: who does not get it is the second owner, at whatever time.</remarks>
internal sealed class FencedCluster : IAsyncDisposable
{
    /// <summary>Long enough for machines that boot beside other tests.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(300);   // each look starts two programs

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

    /// <summary>A power strip with all machines; plug 1 is that of n1.</summary>
    public const string Strip = "10.98.9.1";

    /// <summary>One for the second supply of n3.</summary>
    public const string SecondStrip = "10.98.9.2";

    /// <summary>Three machines; n3 has two supplies.</summary>
    public static ClusterKind Three { get; } = new(["n1", "n2", "n3"], 1, "{ mode: majority }", Services) { MoreOfNode = static name => Fence(name) };

    /// <summary>Two, without a witness.</summary>
    public static ClusterKind Pair { get; } = new(["n1", "n2"], 1, "{ mode: two-node }", $"{Services}fencing: {{ delay: {PairDelay.TotalSeconds}s }}\n", ", split: serve-both") { MoreOfNode = static name => Fence(name, ", off_within: 3s") };

    /// <summary>How long one of a pair waits for the other.</summary>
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

    /// <summary>Its stop fails as that of a disk that somebody still uses.</summary>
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

    /// <summary>Its machines.</summary>
    public BootedMachines Machines { get; }

    /// <summary>What gives them power.</summary>
    public PowerDevices Power { get; }

    /// <summary>Returns when all machines are there and both services run.</summary>
    /// <param name="prepare">Writes more to the disks of its machines before they boot.</param>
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

    /// <summary>Where a service began last.</summary>
    public string OwnerOf(string service) => Runs(service)[^1].Machine;

    /// <summary>Waits until a service has begun anew.</summary>
    /// <param name="after">So many times it had begun before; null: it runs somewhere.</param>
    /// <returns>Its new machine, and when it began.</returns>
    public async Task<(string Machine, DateTime At)> RunsAsync(string service, int after = 0)
    {
        await Eventually.HoldsAsync($"{service} beginning", Limit, () => Runs(service).Count > after, () => $"{string.Join("; ", Runs(service))}\n{Screen()}");
        return Runs(service)[after];
    }

    /// <summary>How often a service has begun.</summary>
    public int CountOf(string service) => Runs(service).Count;

    /// <summary>No service ever ran twice.</summary>
    public void AssertNeverTwo() => Assert.DoesNotContain(AllRuns, static line => line.EndsWith("is the second one", StringComparison.Ordinal));

    /// <summary>A machine that is up says this on its first screen, in one sentence.</summary>
    public async Task<Problem> SaysAsync(string machine, params string[] words)
    {
        FirstScreen? screen = null;
        await Eventually.HoldsAsync($"a screen of {machine} that says {string.Join(", ", words)}", Limit, async () =>
        {
            screen = FirstScreen.Of(Machines, machine);
            if (screen.Naming(words) is not null) return true;
            await Task.Delay(Pace);
            return false;
        }, () => $"\n{screen}");
        _output($"{machine}# mbr status\n{screen!.Text}");
        return screen.Naming(words)!;   // it was just seen
    }

    /// <summary>Waits until all machines are there, and nothing is wrong.</summary>
    public async Task IsWellAsync()
    {
        FirstScreen? screen = null;
        await Eventually.HoldsAsync("a healthy cluster", Limit, async () =>
        {
            screen = FirstScreen.Of(Machines, OwnerOf("db"));   // who has just got it is not the one that starts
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

    /// <summary>As the manual writes it.</summary>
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
