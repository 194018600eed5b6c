using System.Diagnostics;
using Membership.Manual;
using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests.Debian;

/// <summary>The hosts of a <see cref="DebianLab"/> on which the commands of a manual page run verbatim.</summary>
/// <param name="root">The root file system that <c>tree.sh</c> created.</param>
/// <param name="names">The host names. The first host has the address 10.0.0.1, and so on.</param>
/// <param name="output">Receives each command and its output.</param>
internal sealed class DebianTestHosts(string root, IReadOnlyList<string> names, Action<string> output) : IDisposable
{
    // Read-only commands are retried this long for the documented exit code.
    private static readonly TimeSpan StateTimeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);

    private static readonly string[] Invitations = ["mbr cluster invite", "mbr witness add", "mbr node replace"];

    private readonly DebianLab _lab = new(output, names, "--root", root);
    private readonly Action<string> _output = output;

    /// <summary>Powers on a host and returns when systemd has finished booting. No unit may have failed.</summary>
    public Task BootAsync(string host) => Task.Run(() =>
    {
        _lab.PlugCable(host);
        _lab.PowerOn(host);
        Run(host, "systemctl is-system-running || { systemctl status --failed --no-pager; false; }");
    });

    /// <summary>Powers off a host abruptly. Its disk keeps its contents.</summary>
    public void PowerOff(string host) => _lab.PowerOff(host);

    /// <summary>Stops all processes of a host for a while, as a hypervisor may.</summary>
    public async Task PauseAsync(string host, TimeSpan duration)
    {
        _lab.SetPaused(host, isPaused: true);
        await Task.Delay(duration);
        _lab.SetPaused(host, isPaused: false);
    }

    /// <summary>Cuts the power of all these hosts at once, and boots them again.</summary>
    public Task PowerCycleAsync(params string[] hosts)
    {
        foreach (var host in hosts) PowerOff(host);
        return Task.WhenAll(hosts.Select(BootAsync));
    }

    /// <summary>Gives a host the second address 10.0.0.N. Unlike a virtual IP, it is configured again at each boot.</summary>
    public void AddPermanentAddress(string host, int number) => Run(
        host, $"echo Address=10.0.0.{number}/24 >>/etc/systemd/network/eth0.network && ip address add 10.0.0.{number}/24 dev eth0");

    public void Unplug(string host) => _lab.PullCable(host);

    /// <summary>Returns the files in a folder of each running host, by their paths on this machine.</summary>
    public string[] ListFiles(string folder) =>
        [.. _lab.Names.Select(host => _lab.GetPath(host, folder)).Where(Directory.Exists).SelectMany(Directory.GetFiles)];

    /// <summary>Runs documented commands in order. An invitation stays open while the next command uses its token as TOKEN.</summary>
    public async Task TypeAsync(IEnumerable<ManualCommand> commands)
    {
        var pending = new Queue<ManualCommand>(commands);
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
    public void Run(ManualCommand command)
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
        var (code, printed, error) = Execute(host, text);
        _output($"{host}# {text}\n{printed}{error}");
        Assert.True(code == 0, $"{host}: {text}\nexited with code {code}\n{printed}{error}");
        return printed;
    }

    /// <summary>Runs a program of the test machine in a host's network, and returns its output.</summary>
    public string RunInNetworkOf(string host, params string[] command) =>
        ExternalCommand.Run("ip", ["netns", "exec", _lab.GetNetwork(host).Name, .. command]);

    /// <inheritdoc/>
    public void Dispose() => _lab.Dispose();

    /// <summary>Runs a command that may fail, without logging it.</summary>
    public (int Code, string Output, string Error) Execute(string host, string text) =>
        _lab.Execute(host, $"set +e -u; unset LANG\n{text}");
}
