using System.Globalization;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Setup.SetupHosts;

namespace Membership.EndToEnd.Setup;

/// <summary>Backs up real daemons, erases their hosts, and restores them.</summary>
[Trait("Depth", "system")]
public sealed class BackupTests(ITestOutputHelper output) : IDisposable
{
    private const string Resources = """
        resources:
          - { name: job, type: process, command: [/bin/true], only: [n1], environment: { A: "${secret_file:job.secret}" } }

        """;

    private static readonly int[] Nodes = [1, 2, 3];

    private readonly SetupHosts _hosts = new(output);

    private string Archive => _hosts.PathOf(1, "web.tar");

    public void Dispose() => _hosts.Dispose();

    [Fact]
    public async Task Managed_cluster_returns_with_its_committed_files_and_its_checkpoints()
    {
        await _hosts.InitAsync();
        await _hosts.AddAsync(2);
        await _hosts.AddAsync(3);
        await RunAsync(1, "key", "rotate");
        await RunAsync(1, "checkpoint", "put", "cursor", "saved", "--token", "9000000000000000000");
        await using (var client = Client.MembershipClient.Create($"unix://{_hosts.PathOf(1, "api.sock")}"))
            await client.Checkpoints.PutAsync("@state/prices", "replicas"u8.ToArray(), expectedVersion: 0);
        var committed = await File.ReadAllTextAsync(_hosts.FileOf(1));
        await File.AppendAllTextAsync(_hosts.FileOf(1), "# pending\n");
        await RunAsync(1, "cluster", "backup", Archive);
        await RunAsync(1, "checkpoint", "put", "cursor", "lost", "--token", "9000000000000000000");
        var lost = await ReadSingleCheckpointAsync(1, "cursor");
        await ExpectExitAsync(Restore(2), 78, "is not empty");

        foreach (var node in Nodes) await EraseAsync(node);
        foreach (var node in Nodes)
        {
            await ExpectExitAsync(Restore(node), 0, "with 1 checkpoint");
            await _hosts.StartAsync(node);
            if (node == 2) Assert.Equal(75, RunBriefly("checkpoint", "get", "cursor"));
        }

        var restored = await ReadSingleCheckpointAsync(3, "");
        Assert.Equal(("saved", "0"), (restored.GetProperty("value").GetString(), restored.GetProperty("token").GetString()));
        Assert.True(restored.GetProperty("may_be_stale").GetBoolean());
        Assert.True(GetVersion(restored) > GetVersion(lost));
        Assert.All(Nodes, node => Assert.Equal(committed, File.ReadAllText(_hosts.FileOf(node))));
        Assert.False(File.Exists(_hosts.PathOf(1, "state/checkpoints.restored")));

        // The cluster accepts changes, and a node that is restored by mistake gets the newer values.
        await RunAsync(2, "checkpoint", "put", "cursor", "newer");
        await File.AppendAllTextAsync(_hosts.FileOf(2), "# after the restore\n");
        await RunAsync(2, "config", "apply", "--yes");
        await EraseAsync(1);
        await ExpectExitAsync(Restore(1));
        await _hosts.StartAsync(1);
        Assert.Equal("newer", (await ReadSingleCheckpointAsync(1, "")).GetProperty("value").GetString());
    }

    [Fact]
    public async Task Nodes_with_different_backups_are_named_and_the_advice_ends_that()
    {
        await _hosts.InitAsync();
        await _hosts.AddAsync(2);
        foreach (var node in (int[])[1, 2])
        {
            await RunAsync(1, "resource", "add", $"job{node}", "consumer", "--yes");
            await RunAsync(1, "cluster", "backup", $"{Archive}{node}");
        }

        foreach (var node in (int[])[1, 2]) await EraseAsync(node);
        foreach (var node in (int[])[1, 2])
        {
            File.Copy(_hosts.PathOf(1, $"web.tar{node}"), Archive, overwrite: true);
            await ExpectExitAsync(Restore(node));
            await _hosts.StartAsync(node);
        }

        await _hosts.WaitForAsync(1, ["status"], static text =>
            text.Contains("No services are running, because the nodes were restored from different", StringComparison.Ordinal)
            && text.Contains("on n2: mbr config apply --overwrite", StringComparison.Ordinal));
        await RunAsync(2, "config", "apply", "--overwrite", "--yes");

        await _hosts.WaitForAsync(1, ["problem", "list", "--json"], static text => !text.Contains("-differ", StringComparison.Ordinal));
        await RunAsync(1, "resource", "show", "job2");
    }

    [Fact]
    public async Task Backup_needs_quorum_for_checkpoints_but_not_all_nodes()
    {
        await _hosts.InitAsync();
        await _hosts.AddAsync(2);
        await _hosts.AddAsync(3);

        await _hosts.CrashAsync(3);
        await _hosts.WaitForVotesAsync(1, 2, 3);
        Assert.Equal(0, RunBriefly("cluster", "backup", Archive));

        await _hosts.CrashAsync(2);
        await _hosts.WaitForAsync(1, ["check", "quorum"], static text => text.Contains("not quorate", StringComparison.Ordinal));
        Assert.Equal(75, RunBriefly("cluster", "backup", Archive));
        Assert.Equal(0, RunBriefly("cluster", "backup", Archive, "--without-checkpoints"));
    }

    [Fact]
    public async Task Unmanaged_node_is_restored_with_its_secrets_and_stays_unmanaged()
    {
        await _hosts.InitAsync();
        await RunAsync(1, "cluster", "unmanage");
        await File.AppendAllTextAsync(_hosts.FileOf(1), Resources);
        await File.WriteAllTextAsync(_hosts.PathOf(1, "etc/job.secret"), "password");
        await RunAsync(1, "cluster", "backup", Archive);
        var unpacked = Directory.CreateDirectory(_hosts.PathOf(1, "unpacked")).FullName;
        var check = ExternalCommand.Execute("sh", "-c", $"cd '{unpacked}' && tar -xf ../web.tar && sha256sum -c SHA256SUMS");

        await EraseAsync(1);
        await ExpectExitAsync(Restore(1));

        Assert.Equal((0, ""), (check.Code, check.Error));
        Assert.Equal("password", await File.ReadAllTextAsync(_hosts.PathOf(1, "etc/job.secret")));
        Assert.EndsWith(Resources, await File.ReadAllTextAsync(_hosts.FileOf(1)), StringComparison.Ordinal);
        Assert.False(File.Exists(_hosts.PathOf(1, "etc/managed")));
    }

    private static ulong GetVersion(JsonElement checkpoint) =>
        ulong.Parse(checkpoint.GetProperty("version").ToString(), CultureInfo.InvariantCulture);

    private Task<string> RunAsync(int host, params string[] arguments) => ExpectExitAsync(_hosts.Mbr(host, arguments));

    /// <summary>Runs a command on n1 with the default timeout, for which it retries unavailable checkpoints.</summary>
    private int RunBriefly(params string[] arguments) =>
        ExternalCommand.Execute(ExecutablesUnderTest.CliPath, [.. arguments, "--socket", _hosts.PathOf(1, "api.sock")]).Code;

    private DaemonProcess Restore(int host) =>
        _hosts.Mbr(host, ["cluster", "restore", Archive, "--yes", "--name", $"n{host}", "--no-start", .. _hosts.LocateFiles(host)]);

    private async Task<JsonElement> ReadSingleCheckpointAsync(int host, string prefix)
    {
        var list = await ExpectExitAsync(_hosts.Mbr(host, "checkpoint", "list", prefix, "--json"), 0, "checkpoints");
        return Assert.Single(JsonElement.Parse(list).GetProperty("checkpoints").EnumerateArray());
    }

    private async Task EraseAsync(int host)
    {
        await _hosts.CrashAsync(host);
        foreach (var directory in (string[])["etc", "state"]) Directory.Delete(_hosts.PathOf(host, directory), recursive: true);
    }
}
