using System.Collections.Concurrent;
using System.Diagnostics;
using Membership.Cli.Tests.Docs;
using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests.Debian;

/// <summary>
/// The hosts on which a manual page is tested. Each boots its own Debian with systemd in Linux namespaces and runs the page's commands
/// verbatim.
/// </summary>
internal sealed class DebianTestHosts : IDisposable
{
    private static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(5);
    // Read-only commands are retried this long for the documented exit code.
    private static readonly TimeSpan StateTimeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);

    private static readonly string[] Invitations = ["mbr cluster invite", "mbr witness add", "mbr node replace"];

    private readonly string _folder;
    private readonly string _disks;
    private readonly IReadOnlyList<string> _names;
    private readonly Action<string> _output;
    private readonly VirtualNetwork _network;
    // The boot script and the init process ID of each running host.
    private readonly ConcurrentDictionary<string, (Process Boot, string First)> _running = [];
    private readonly Dictionary<string, string> _secondAddresses = [];

    /// <param name="folder">
    /// The folder with the root file system <c>tree</c>, which <c>tree.sh</c> created. The hosts' disks are created next to it.
    /// </param>
    /// <param name="names">The host names. In the manual page, the first host has the address 10.0.0.1, and so on.</param>
    /// <param name="output">Receives each command and its output.</param>
    public DebianTestHosts(string folder, IReadOnlyList<string> names, Action<string> output)
    {
        (_folder, _names, _output) = (folder, names, output);
        _disks = Directory.CreateDirectory(Path.Combine(folder, Path.GetRandomFileName())).FullName;
        _network = new VirtualNetwork(names.Count, 1);
        File.WriteAllLines(
            Path.Combine(folder, "tree/etc/hosts"),
            ["127.0.0.1 localhost", .. names.Select(static (name, index) => $"{VirtualNetwork.Address(index + 1)} {name}")]);
    }

    /// <summary>Powers on a host and returns when systemd has finished booting.</summary>
    public async Task BootAsync(string host)
    {
        _network.SetAllLinksPlugged(GetHostNumber(host), plugged: true);
        ConfigureSecondAddress(host);
        var boot = Process.Start(
            Path.Combine(ExecutablesUnderTest.RepositoryRoot, "tests/integration/Packages.Tests/Debian/boot.sh"),
            [host, _network.GetNamespaceName(GetHostNumber(host)), Path.Combine(_folder, "tree"), Path.Combine(_disks, host)]);
        var initPid = "";
        await Eventually.HoldsAsync($"systemd on {host}", StateTimeout, () =>
        {
            if (boot.HasExited) throw new CommandFailedException($"{host} failed to boot: exit code {boot.ExitCode}");
            initPid = ExternalCommand.Execute("pgrep", "--parent", $"{boot.Id}", "--exact", "systemd").Output.Trim();
            return initPid.Length > 0 && File.Exists($"/proc/{initPid}/root/run/systemd/private");
        });
        _running[host] = (boot, initPid);
        Run(host, "systemctl is-system-running --wait || { systemctl status --failed --no-pager; false; }");
    }

    /// <summary>Powers off a host abruptly. Its disk keeps its contents.</summary>
    public void PowerOff(string host)
    {
        _network.PowerOff(GetHostNumber(host));
        if (!_running.TryRemove(host, out var lost)) return;
        lost.Boot.WaitForExit();
        lost.Boot.Dispose();
    }

    /// <summary>Stops all processes of a host for a while, as a hypervisor may.</summary>
    public async Task PauseAsync(string host, TimeSpan duration)
    {
        var freezer = $"/proc/{_running[host].First}/root/sys/fs/cgroup/cgroup.freeze";
        await File.WriteAllTextAsync(freezer, "1");
        await Task.Delay(duration);
        await File.WriteAllTextAsync(freezer, "0");
    }

    /// <summary>Cuts the power of all these hosts at once, and boots them again.</summary>
    public Task PowerCycleAsync(params string[] hosts)
    {
        foreach (var host in hosts) PowerOff(host);
        return Task.WhenAll(hosts.Select(BootAsync));
    }

    /// <summary>Gives a host the second address 10.0.0.N. Unlike a virtual IP, it is configured again at each boot.</summary>
    public void AddPermanentAddress(string host, int number)
    {
        _secondAddresses.Add(host, $"{VirtualNetwork.Address(number)}/24");
        ConfigureSecondAddress(host);
    }

    public void Unplug(string host) => _network.SetAllLinksPlugged(GetHostNumber(host), plugged: false);

    /// <summary>Returns the files in a folder of each running host, by their paths on this machine.</summary>
    public string[] ListFiles(string folder) =>
        [.. _running.Values.Select(host => $"/proc/{host.First}/root{folder}").Where(Directory.Exists).SelectMany(Directory.GetFiles)];

    /// <summary>Runs documented commands in order. An invitation stays open while the next command uses its token as TOKEN.</summary>
    public async Task TypeAsync(IEnumerable<DocumentCommand> commands)
    {
        var pending = new Queue<DocumentCommand>(commands);
        while (pending.TryDequeue(out var command))
        {
            if (!Invitations.Any(start => command.Text.StartsWith(start, StringComparison.Ordinal)))
            {
                Run(command);
                continue;
            }

            var (invite, join, host) = (command, pending.Dequeue(), command.Machines[0]);
            Run(host, "mkfifo token");
            var inviting = Task.Run(() => Run(invite with { Text = $"{invite.Text} >token" }));
            var token = Run(host, "head -n 1 token && rm token").Trim();
            if (token.Length > 0) Run(join with { Text = join.Text.Replace("TOKEN", token, StringComparison.Ordinal) });
            await inviting;
        }
    }

    /// <summary>Runs a documented command on each of its hosts. Fails the test if an exit code differs from the documented one.</summary>
    public void Run(DocumentCommand command)
    {
        foreach (var host in command.Machines)
        {
            var result = Execute(host, command.Text);
            for (var from = Stopwatch.GetTimestamp();
                command.IsReadOnly && !command.ExitCodes.Contains(result.Code) && Stopwatch.GetElapsedTime(from) < StateTimeout;
                result = Execute(host, command.Text))
                Thread.Sleep(RetryInterval);
            _output($"{host}# {command.Text}\n{result.Output}{result.Error}");
            Assert.True(
                command.ExitCodes.Contains(result.Code),
                $"line {command.Line} on {host}: {command.Text}\nexited with code {result.Code}\n{result.Output}{result.Error}");
        }
    }

    /// <summary>
    /// Runs a command that is not from the manual page and returns its output. Fails the test unless the command succeeds.
    /// </summary>
    public string Run(string host, string text)
    {
        var (code, output, error) = Execute(host, text);
        _output($"{host}# {text}\n{output}{error}");
        Assert.True(code == 0, $"{host}: {text}\nexited with code {code}\n{output}{error}");
        return output;
    }

    /// <summary>Runs a program of the test machine in a host's network, and returns its output.</summary>
    public string RunInNetworkOf(string host, params string[] command) =>
        ExternalCommand.Run("ip", ["netns", "exec", _network.GetNamespaceName(GetHostNumber(host)), .. command]);

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (var name in _names)
        {
            if (_running.ContainsKey(name))
                _output($"{name}:\n{Execute(name, "journalctl --no-pager --output short-precise -u 'membership*' -u corosync -u pacemaker").Output}");
            PowerOff(name);
        }

        _network.Dispose();
        Directory.Delete(_disks, recursive: true);
    }

    private void ConfigureSecondAddress(string host)
    {
        if (_secondAddresses.TryGetValue(host, out var address)) RunInNetworkOf(host, "ip", "address", "add", address, "dev", "l0");
    }

    private int GetHostNumber(string host) => _names.ToList().IndexOf(host) + 1;

    /// <summary>Runs a command that may fail, without logging it.</summary>
    public (int Code, string Output, string Error) Execute(string host, string text) => ExternalCommand.Execute(
        "nsenter", CommandTimeout, "--target", _running[host].First, "--all", "--root", "env", "--ignore-environment", "HOME=/root",
        "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "bash", "-uo", "pipefail", "-c",
        $"cd /root\n{text.Replace("10.0.0.", "10.98.0.", StringComparison.Ordinal)}");
}
