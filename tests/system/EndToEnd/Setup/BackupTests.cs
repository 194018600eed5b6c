using System.Globalization;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Setup.SetupCommands;

namespace Membership.EndToEnd.Setup;

/// <summary>Backs up real daemons, erases their hosts, and restores them.</summary>
[Trait("Depth", "system")]
public sealed class BackupTests(ITestOutputHelper output) : IDisposable
{
    private const string Archive = "/lab/web.tar";

    private const string Resources = """
        resources:
          - { name: job, type: process, command: [/bin/true], only: [n1], environment: { A: "${secret_file:job.secret}" } }

        """;

    private static readonly string[] Nodes = ["n1", "n2", "n3"];

    private readonly DebianLab _lab = new(output.WriteLine, Nodes, DebianLab.OneAddress);

    public void Dispose() => _lab.Dispose();

    [LabFact]
    public async Task Managed_cluster_returns_with_its_committed_files_and_its_checkpoints()
    {
        await _lab.InitAsync();
        await _lab.AddAsync("n2");
        await _lab.AddAsync("n3");
        await RunAsync("n1", "key", "rotate");
        await RunAsync("n1", "checkpoint", "put", "cursor", "saved", "--token", "9000000000000000000");
        await using (var client = Client.MembershipClient.Create($"unix://{_lab.GetPath("n1", "/run/membership/api.sock")}"))
            await client.Checkpoints.PutAsync("@state/prices", "replicas"u8.ToArray(), expectedVersion: 0);
        var committed = _lab.ReadConfiguration("n1");
        await File.AppendAllTextAsync(_lab.GetPath("n1", ConfigurationFile), "# pending\n");
        await RunAsync("n1", "cluster", "backup", Archive);
        await RunAsync("n1", "checkpoint", "put", "cursor", "lost", "--token", "9000000000000000000");
        var lost = await ReadSingleCheckpointAsync("n1", "cursor");
        await Restore("n2").ExpectExitAsync(78, "is not empty");

        foreach (var node in Nodes) _lab.Erase(node);
        foreach (var node in Nodes)
        {
            await Restore(node).ExpectExitAsync(0, "with 1 checkpoint");
            if (node == "n2") Assert.Equal(75, RunBriefly("checkpoint", "get", "cursor"));
        }

        var restored = await ReadSingleCheckpointAsync("n3", "");
        Assert.Equal(("saved", "0"), (restored.GetProperty("value").GetString(), restored.GetProperty("token").GetString()));
        Assert.True(restored.GetProperty("may_be_stale").GetBoolean());
        Assert.True(GetVersion(restored) > GetVersion(lost));
        Assert.All(Nodes, node => Assert.Equal(committed, _lab.ReadConfiguration(node)));
        Assert.False(File.Exists(_lab.GetPath("n1", "/var/lib/membership/checkpoints.restored")));

        // The cluster accepts changes, and a node that is restored by mistake gets the newer values.
        await RunAsync("n2", "checkpoint", "put", "cursor", "newer");
        await File.AppendAllTextAsync(_lab.GetPath("n2", ConfigurationFile), "# after the restore\n");
        await RunAsync("n2", "config", "apply", "--yes");
        _lab.Erase("n1");
        await Restore("n1").ExpectExitAsync();
        Assert.Equal("newer", (await ReadSingleCheckpointAsync("n1", "")).GetProperty("value").GetString());
    }

    [LabFact]
    public async Task Nodes_with_different_backups_are_named_and_the_advice_ends_that()
    {
        await _lab.InitAsync();
        await _lab.AddAsync("n2");
        foreach (var node in (string[])["n1", "n2"])
        {
            await RunAsync("n1", "resource", "add", $"job-{node}", "consumer", "--yes");
            await RunAsync("n1", "cluster", "backup", $"{Archive}{node}");
        }

        foreach (var node in (string[])["n1", "n2"]) _lab.Erase(node);
        foreach (var node in (string[])["n1", "n2"])
        {
            _lab.Run(node, $"cp {Archive}{node} {Archive}");
            await Restore(node).ExpectExitAsync();
        }

        await _lab.WaitForOutputAsync("n1", "status", "No services are running, because the nodes were restored from different");
        await _lab.WaitForOutputAsync("n1", "status", "on n2: mbr config apply --overwrite");
        await RunAsync("n2", "config", "apply", "--overwrite", "--yes");

        await _lab.WaitUntilAsync("n1", "list=$(mbr problem list --json) || true; [[ $list && $list != *-differ* ]]");
        await RunAsync("n1", "resource", "show", "job-n2");
    }

    [LabFact]
    public async Task Backup_needs_quorum_for_checkpoints_but_not_all_nodes()
    {
        await _lab.InitAsync();
        await _lab.AddAsync("n2");
        await _lab.AddAsync("n3");

        _lab.PowerOff("n3");
        await _lab.WaitForVotesAsync("n1", 2, 3);
        Assert.Equal(0, RunBriefly("cluster", "backup", Archive));

        _lab.PowerOff("n2");
        await _lab.WaitForOutputAsync("n1", "check quorum", "not quorate");
        Assert.Equal(75, RunBriefly("cluster", "backup", Archive));
        Assert.Equal(1, RunBriefly("cluster", "backup", Archive, "--without-checkpoints"));
        Assert.Equal(0, RunBriefly("cluster", "backup", $"{Archive}.poorer", "--without-checkpoints"));
    }

    [LabFact]
    public async Task Stops_and_holds_are_restored_and_tokens_rise_despite_crashes_after_the_backup()
    {
        await _lab.InitAsync();
        foreach (var name in (string[])["stopped", "held", "ordinary"])
            await RunAsync("n1", "resource", "add", name, "process", "command=[/bin/sleep, infinity]", "--yes");
        await RunAsync("n1", "resource", "stop", "stopped");
        await RunAsync("n1", "resource", "stop", "held");
        await RunAsync("n1", "resource", "hold", "held");
        await RunAsync("n1", "cluster", "backup", Archive);
        var lost = 0UL;
        for (var crash = 0; crash < 3; crash++)
        {
            _lab.Run("n1", "systemctl kill --signal=KILL --kill-whom=main membershipd");
            await _lab.WaitUntilAsync("n1", "mbr lock run report -- printenv MBR_LOCK_TOKEN >/lab/token");
            lost = ulong.Parse(_lab.Run("n1", "cat /lab/token"), CultureInfo.InvariantCulture);
        }

        _lab.Erase("n1");
        await Restore("n1").ExpectExitAsync();

        await _lab.WaitUntilAsync("n1", """mbr resource show ordinary --json | grep '"state": *"running"' """);
        foreach (var name in (string[])["stopped", "held"])
        {
            var resource = JsonElement.Parse(_lab.Execute("n1", $"mbr resource show {name} --json").Output);
            Assert.Equal((true, name == "held"), (resource.GetProperty("stopped").GetBoolean(), resource.GetProperty("held").GetBoolean()));
        }

        var token = _lab.Run("n1", "mbr lock run report -- printenv MBR_LOCK_TOKEN");
        Assert.True(ulong.Parse(token, CultureInfo.InvariantCulture) > lost);
    }

    [LabFact]
    public async Task Unmanaged_node_is_restored_with_its_secrets_and_stays_unmanaged()
    {
        await _lab.InitAsync();
        await RunAsync("n1", "cluster", "unmanage");
        await File.AppendAllTextAsync(_lab.GetPath("n1", ConfigurationFile), Resources);
        await File.WriteAllTextAsync(_lab.GetPath("n1", "/etc/membership/job.secret"), "password");
        await RunAsync("n1", "cluster", "backup", Archive);
        _lab.Run("n1", $"tar -xf {Archive} && sha256sum -c SHA256SUMS");

        _lab.Erase("n1");
        await Restore("n1").ExpectExitAsync();

        Assert.Equal("password", await File.ReadAllTextAsync(_lab.GetPath("n1", "/etc/membership/job.secret")));
        Assert.EndsWith(Resources, _lab.ReadConfiguration("n1"), StringComparison.Ordinal);
        Assert.False(File.Exists(_lab.GetPath("n1", "/etc/membership/managed")));
    }

    private static ulong GetVersion(JsonElement checkpoint) =>
        ulong.Parse(checkpoint.GetProperty("version").ToString(), CultureInfo.InvariantCulture);

    private Task<string> RunAsync(string host, params string[] arguments) => _lab.Mbr(host, arguments).ExpectExitAsync();

    /// <summary>Runs a command on n1 with the default timeout, for which it retries unavailable checkpoints.</summary>
    private int RunBriefly(params string[] arguments) => _lab.Execute("n1", $"mbr {string.Join(' ', arguments)}").Code;

    private LabCommand Restore(string host) => _lab.Mbr(host, "cluster", "restore", Archive, "--yes");

    private async Task<JsonElement> ReadSingleCheckpointAsync(string host, string prefix)
    {
        var list = await _lab.Mbr(host, "checkpoint", "list", prefix, "--json").ExpectExitAsync(0, "checkpoints");
        return Assert.Single(JsonElement.Parse(list).GetProperty("checkpoints").EnumerateArray());
    }
}
