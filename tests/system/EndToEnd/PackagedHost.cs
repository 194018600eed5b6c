using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>
/// The namespaces of a simulated host that runs Debian's packages from <c>tests/system/unpack-packages.sh</c>. The host has its own
/// processes, mounts and cgroup tree, which last from its first command until it loses power.
/// </summary>
/// <param name="root">The directory that holds the host's own copies of system directories.</param>
/// <param name="folders">Those system directories, without the leading slash.</param>
internal sealed class PackagedHost(string name, string network, string root, IReadOnlyList<string> folders, IReadOnlyList<string> sets)
{
    private static readonly TimeSpan KillTimeout = TimeSpan.FromSeconds(30);

    private readonly string _cgroup = Path.Join(FindOwnCgroup(), $"membership-host-{network}");
    private Process? _unshare;
    private string _init = "";

    /// <summary>Returns the directory into which a set of packages is unpacked. An absolute path is such a directory itself.</summary>
    public static string GetSetDirectory(string set) => Path.Combine(ExecutablesUnderTest.RepositoryRoot, ".build/debian", set);

    /// <summary>Returns why hosts with these sets of packages cannot be simulated here, or null if they can.</summary>
    public static string? DescribeMissing(params string[] sets) =>
        NamespaceTestRequirements.DescribeMissing("nsenter", "unshare")
        ?? (sets.All(static set => File.Exists(Path.Combine(GetSetDirectory(set), "packages")))
            ? null
            : $"Debian's packages are not unpacked. Run as root: tests/system/unpack-packages.sh {string.Join(' ', sets)}")
        ?? (FindOwnCgroup() is { } own && ExternalCommand.Execute("test", "-w", own).Code == 0 ? null : "there is no writable cgroup (v2)");

    /// <summary>Copies the packages' files outside /usr to the host.</summary>
    public void InstallPackages()
    {
        foreach (var folder in folders)
        {
            Directory.CreateDirectory(Path.Combine(root, folder));
            foreach (var source in sets.Select(set => Path.Combine(GetSetDirectory(set), folder)).Where(Directory.Exists))
                ExternalCommand.Run("cp", "-a", $"{source}/.", Path.Combine(root, folder));
        }
    }

    /// <summary>Runs a shell script on the host, which boots first if it is off.</summary>
    public (int Code, string Output, string Error) Execute(string script, TimeSpan timeout)
    {
        if (_unshare is null) Boot();
        return ExternalCommand.Execute(
            "sh", timeout, "-c", "echo $$ >\"$0/commands/cgroup.procs\" && exec \"$@\"", _cgroup,
            "nsenter", "--target", _init, "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup",
            "env", $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}", "PATH=/usr/local/sbin:/usr/sbin:/usr/bin",
            "bash", "-euo", "pipefail", "-c", script);
    }

    /// <summary>Suspends or resumes all of the host's processes. Its network stack keeps answering.</summary>
    public void SetFrozen(bool isFrozen) => File.WriteAllText(Path.Combine(_cgroup, "cgroup.freeze"), isFrozen ? "1" : "0");

    /// <summary>Kills all of the host's processes, containers included. Its mounts and /run disappear with them.</summary>
    public void PowerOff()
    {
        if (_unshare is null) return;
        File.WriteAllText(Path.Combine(_cgroup, "cgroup.kill"), "1");
        Assert.True(
            SpinWait.SpinUntil(() => File.ReadLines(Path.Combine(_cgroup, "cgroup.events")).Contains("populated 0"), KillTimeout),
            $"processes of {name} have survived");
        ExternalCommand.Run("find", _cgroup, "-depth", "-type", "d", "-delete");
        _unshare.Dispose();
        _unshare = null;
    }

    private void Boot()
    {
        // The init process reaps orphans until its input ends, so the host also ends if the test process is killed.
        var init = $"""
            hostname {name}
            mount -t overlay overlay -o lowerdir={string.Join(':', sets.Select(static set => $"{GetSetDirectory(set)}/usr"))}:/usr /usr
            for folder in {string.Join(' ', folders)}; do mount --bind {root}/$folder /$folder; done
            mount -t tmpfs -o mode=755 tmpfs /run
            mount -t tmpfs tmpfs /dev/shm
            mount -t sysfs sysfs /sys
            mount -t cgroup2 cgroup2 /sys/fs/cgroup
            [ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null /proc/sysrq-trigger    # Pacemaker resets a host through it
            mkdir -m 1777 /run/lock
            mkdir /sys/fs/cgroup/init.scope /sys/fs/cgroup/commands
            echo $$ >/sys/fs/cgroup/init.scope/cgroup.procs
            echo booted
            cat >/dev/null
            exit
            """;
        Directory.CreateDirectory(_cgroup);
        string[] arguments =
        [
            "-c", "echo $$ >\"$0/cgroup.procs\" && exec \"$@\" 2>&1", _cgroup, "nsenter", $"--net=/run/netns/{network}",
            "unshare", "--mount", "--uts", "--ipc", "--cgroup", "--pid", "--fork", "--mount-proc", "bash", "-euc", init,
        ];
        // Never null: Process.Start throws on failure.
        _unshare = Process.Start(new ProcessStartInfo("sh", arguments) { RedirectStandardInput = true, RedirectStandardOutput = true })!;
        Assert.Equal("booted", _unshare.StandardOutput.ReadLine());
        _init = File.ReadLines(Path.Combine(_cgroup, "init.scope/cgroup.procs")).First();
        // A cgroup that passes controllers on must have no process of its own.
        File.WriteAllText(Path.Combine(_cgroup, "init.scope/cgroup.procs"), _unshare.Id.ToString(CultureInfo.InvariantCulture));
    }

    private static string? FindOwnCgroup() =>
        File.ReadLines("/proc/self/mounts").Select(static line => line.Split(' ')).FirstOrDefault(static fields => fields[2] == "cgroup2")
            is [_, var mountPoint, ..]
            ? mountPoint + File.ReadLines("/proc/self/cgroup").First(static line => line.StartsWith("0::", StringComparison.Ordinal))[3..]
            : null;
}
