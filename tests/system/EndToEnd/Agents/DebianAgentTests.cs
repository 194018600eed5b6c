using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Agents;

/// <summary>
/// Runs agents of Debian's resource-agents with their real programs and without Pacemaker. All share one cluster, in which n1 and n2 run
/// the services and n3 votes and gives the commands.
/// </summary>
[Trait("Depth", "system")]
public sealed class DebianAgentTests(ITestOutputHelper output) : IDisposable
{
    private const string ServerPrograms = "apache2|nginx|mariadbd|mysqld_safe|postgres|slapd|named|master|qmgr|pickup|rsync";
    private static readonly string[] Nodes = ["n1", "n2", "n3"];

    private readonly string _directory = Directory.CreateTempSubdirectory("membership-disks.").FullName;
    private readonly List<string> _loopDevices = [];
    private readonly List<AgentCase> _cases = [];   // Those that have not failed.
    private readonly List<string> _failures = [];

    [PackagedHostFact("agents", "services")]
    public async Task Services_start_recover_from_a_kill_fail_over_with_their_data_and_stop()
    {
        _cases.AddRange(AgentCase.CreateAll(CreateDisk("data"), CreateDisk("spare")));
        using var hosts = new DocumentationTestHosts(Nodes, output.WriteLine, packageSets: ["agents", "services"]);
        await InstallAsync(hosts);

        foreach (var node in Nodes) await hosts.RunAsync(node, "systemctl start membershipd");
        await hosts.RunAsync("n1", "grep 'data: is running' /var/lib/log", isRepeated: true);
        await ForEachAsync(each => hosts.RunAsync("n1", $"grep '{each.Name}: is running' /var/lib/log", isRepeated: true));
        await ForEachAsync(each => hosts.RunAsync("n1", each.Store));
        await AssertServedAsync(hosts, "n1");
        await AssertNotServedAsync(hosts, "n2");

        await ForEachAsync(async each =>
        {
            if (each.Break.Length == 0) return;
            await hosts.RunAsync("n1", each.Break);
            await hosts.RunAsync("n1", $"(($(grep -c '{each.Name}: is running' /var/lib/log) > 1))", isRepeated: true);
        });
        await AssertServedAsync(hosts, "n1");

        await hosts.RunAsync("n3", "mbr node standby n1");
        await AssertServedAsync(hosts, "n2");
        await AssertNotServedAsync(hosts, "n1");

        await hosts.RunAsync("n3", "mbr node online n1");
        hosts.PowerOff("n2");
        await hosts.RunAsync("n3", "mbr node confirm-down n2", isRepeated: true);
        await AssertServedAsync(hosts, "n1");

        foreach (var each in _cases.AsEnumerable().Reverse()) await hosts.RunAsync("n3", $"mbr resource stop {each.Name}");
        await AssertNotServedAsync(hosts, "n1");
        foreach (var device in _loopDevices) ExternalCommand.Run("e2fsck", "-fn", device);
        Assert.True(_failures.Count == 0, string.Join('\n', _failures));
    }

    public void Dispose()
    {
        foreach (var device in _loopDevices) ExternalCommand.Run("losetup", "--detach", device);
        Directory.Delete(_directory, recursive: true);
    }

    private string CreateDisk(string name)
    {
        var image = Path.Combine(_directory, name);
        ExternalCommand.Run("mkfs.ext4", "-q", image, "256M");
        _loopDevices.Add(ExternalCommand.Run("losetup", "--find", "--show", image).Trim());
        return _loopDevices[^1];
    }

    private async Task InstallAsync(DocumentationTestHosts hosts)
    {
        var resources = string.Concat(_cases.Select(static each =>
            $"  - {{ name: {each.Name}, type: ocf, only: [n1, n2], prefer: n1, check: 5s, check_timeout: 30s, {each.Keys} }}\n"));
        var nodes = Nodes.Select(static (name, index) =>
            $"  - {{ name: {name}, id: {index + 1}, links: [\"10.0.0.{index + 1}:5405\"] }}\n");
        foreach (var node in Nodes)
        {
            hosts.WriteFile(
                node, "/etc/membership/membership.yaml",
                $"cluster: agents\nkey_file: key\nnodes:\n{string.Concat(nodes)}resources:\n{resources}");
            // The files in /var/log are shown if the test fails.
            await hosts.RunAsync(node, "install -d -m 700 /var/lib/membership/keeper; ln -s /var/log /var/lib/membership/keeper/log");
            foreach (var each in _cases.ToList()) await TryAsync(each, () => hosts.RunAsync(node, each.Install));
        }

        await hosts.RunAsync(
            "n1", "cd /etc/membership; mbr key generate --out key; for node in n2 n3; do scp -p key $node:/etc/membership/; done");
        await hosts.RunAsync("n1", $"mbr config check /etc/membership/membership.yaml; mount {_loopDevices[0]} /srv/data");
        await ForEachAsync(each => hosts.RunAsync("n1", each.CreateData));
        await hosts.RunAsync("n1", "umount /srv/data");
    }

    private async Task AssertServedAsync(DocumentationTestHosts hosts, string node)
    {
        var areRunning = _cases.Select(each => $"grep '^ *{each.Name} .* running  *{node} ' <<<\"$list\"");
        await hosts.RunAsync(
            "n3", $"list=$(mbr resource list || true); echo \"$list\" >&2\n{string.Join('\n', areRunning)}", isRepeated: true);
        await ForEachAsync(each => hosts.RunAsync(node, each.Request, isRepeated: true));
    }

    private async Task AssertNotServedAsync(DocumentationTestHosts hosts, string node)
    {
        await ForEachAsync(each => hosts.RunAsync(node, $"if {each.Request}; then exit 1; fi"));
        await hosts.RunAsync(node, $"if pgrep --list-name --exact '{ServerPrograms}'; then exit 1; fi");
    }

    private Task ForEachAsync(Func<AgentCase, Task> step) => Task.WhenAll(_cases.ToList().Select(each => TryAsync(each, () => step(each))));

    /// <summary>Runs one step for an agent. An agent that fails drops out, so that it does not hide the others' results.</summary>
    private async Task TryAsync(AgentCase each, Func<Task> step)
    {
        if (await Record.ExceptionAsync(step) is not { } failure) return;
        lock (_failures)
        {
            _cases.Remove(each);
            _failures.Add($"{each.Name}: {failure.Message}");
            output.WriteLine($"FAILED {_failures[^1]}");
        }
    }
}
