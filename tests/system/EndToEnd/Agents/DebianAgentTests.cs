using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Agents;

/// <summary>
/// Runs agents of Debian's resource-agents with their real programs and without Pacemaker. All share one cluster, in which n1 and n2 run
/// the services and n3 votes and gives the commands.
/// </summary>
[Trait("Depth", "system")]
public sealed class DebianAgentTests(ITestOutputHelper output)
{
    private const string ServerPrograms = "apache2|nginx|mariadbd|mysqld_safe|postgres|slapd|named|master|qmgr|pickup|rsync";
    private const string DataDisk = "/dev/shared-files", SpareDisk = "/dev/shared-db";
    private static readonly string[] Nodes = ["n1", "n2", "n3"];

    private readonly List<AgentCase> _cases = [];   // Those that have not failed.
    private readonly List<string> _failures = [];

    [LabFact]
    public async Task Services_start_recover_from_a_kill_fail_over_with_their_data_and_stop()
    {
        _cases.AddRange(AgentCase.CreateAll(DataDisk, SpareDisk));
        using var hosts = new ManualHosts(Nodes, output.WriteLine);
        await InstallAsync(hosts);

        await ForEachAsync(each => hosts.RunAsync("n1", $"{ManualHosts.Log} | grep '{each.Name}: is running'", isRepeated: true));
        await ForEachAsync(each => hosts.RunAsync("n1", each.Store));
        await AssertServedAsync(hosts, "n1");
        await AssertNotServedAsync(hosts, "n2");

        await ForEachAsync(async each =>
        {
            if (each.Break.Length == 0) return;
            await hosts.RunAsync("n1", each.Break);
            await hosts.RunAsync("n1", $"(($({ManualHosts.Log} | grep -c '{each.Name}: is running') > 1))", isRepeated: true);
        });
        await AssertServedAsync(hosts, "n1");

        await hosts.RunAsync("n3", "mbr node standby n1");
        await AssertServedAsync(hosts, "n2");
        await AssertNotServedAsync(hosts, "n1");

        await hosts.RunAsync("n3", "mbr node online n1");
        hosts.Lab.PowerOff("n2");
        await hosts.RunAsync("n3", "mbr node confirm-down n2", isRepeated: true);
        await AssertServedAsync(hosts, "n1");

        foreach (var each in _cases.AsEnumerable().Reverse()) await hosts.RunAsync("n3", $"mbr resource stop {each.Name}");
        await AssertNotServedAsync(hosts, "n1");
        await hosts.RunAsync("n1", $"e2fsck -fn {DataDisk}; e2fsck -fn {SpareDisk}");
        Assert.True(_failures.Count == 0, string.Join('\n', _failures));
    }

    private async Task InstallAsync(ManualHosts hosts)
    {
        var resources = string.Concat(_cases.Select(static each =>
            $"  - {{ name: {each.Name}, type: ocf, only: [n1, n2], prefer: n1, check: 5s, check_timeout: 30s, {each.Keys} }}\n"));
        foreach (var node in Nodes[..2])
            foreach (var each in _cases.ToList()) await TryAsync(each, () => hosts.RunAsync(node, each.Install));
        await hosts.RunAsync("n1", $"mount {DataDisk} /srv/data");
        await ForEachAsync(each => hosts.RunAsync("n1", each.CreateData));
        await hosts.RunAsync("n1", "umount /srv/data");
        hosts.Lab.StartCluster($"resources:\n{resources}", hasFencing: false);
    }

    private async Task AssertServedAsync(ManualHosts hosts, string node)
    {
        var areRunning = _cases.Select(each => $"grep '^ *{each.Name} .* running  *{node} ' <<<\"$list\"");
        await hosts.RunAsync(
            "n3", $"list=$(mbr resource list || true); echo \"$list\" >&2\n{string.Join('\n', areRunning)}", isRepeated: true);
        await ForEachAsync(each => hosts.RunAsync(node, each.Request, isRepeated: true));
    }

    private async Task AssertNotServedAsync(ManualHosts hosts, string node)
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
