using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>For each state of n1's files, check, status, doctor, whatif, diff and reload agree, and their advice succeeds.</summary>
[Trait("Depth", "system")]
public sealed class AdviceTableTests
{
    private const string Apply = "mbr config apply", Reload = "mbr config reload";
    private const string Edit = "resources: [{ name: a, type: consumer }]\n";

    /// <param name="mode">
    /// Unmanaged; managed with its original file; managed with a committed version; or managed and started with <c>--local</c>.
    /// </param>
    [Theory]
    [InlineData("unmanaged", "edited", Reload, 6)]
    [InlineData("unmanaged", "invalid", Reload, 78)]
    [InlineData("original", "edited", Apply, 6)]
    [InlineData("original", "invalid", Apply, 78)]
    [InlineData("committed", "edited", Apply, 78)]
    [InlineData("committed", "invalid", Apply, 78)]
    [InlineData("committed", "restored", Apply, 78)]
    [InlineData("local", "edited", Apply, 78)]
    public async Task Commands_agree_and_their_advice_succeeds(string mode, string file, string advice, int reloadExitCode)
    {
        await using var cluster = new ManagedCluster(isManaged: mode != "unmanaged");
        await ArrangeAsync(cluster, mode, file);
        var (path, isValid) = (cluster.GetPath(1), file != "invalid");
        var firstStep = isValid ? advice : "mbr config check";

        await cluster.RunAsync(1, $"config check {path}", isValid ? 0 : 78);
        var status = await cluster.WaitForAsync(1, "status --json", firstStep);
        var diff = await cluster.RunAsync(1, "config diff", 1, firstStep);
        var (state, fix) = await ReadDriftAsync(cluster);
        var whatIf = await cluster.ExecuteAsync(1, $"whatif file {path}");
        var reload = await cluster.RunAsync(1, "config reload --wait 1s --timeout 30s", reloadExitCode, advice);

        var cannotRestart = !isValid && mode == "unmanaged";
        Assert.Equal(isValid ? "warning" : "critical", state);
        Assert.Contains(cannotRestart ? "cannot restart" : advice, fix, StringComparison.Ordinal);
        Assert.Equal(cannotRestart, status.Contains("would fail to restart", StringComparison.Ordinal));
        Assert.Equal((isValid, isValid), (whatIf.Code == 0, whatIf.Text.Contains(advice, StringComparison.Ordinal)));
        Assert.Equal(isValid && advice == Apply, whatIf.Text.Contains("--dry-run", StringComparison.Ordinal));
        Assert.All(
            [status, diff, fix, whatIf.Text, reload],
            text => Assert.DoesNotContain(advice == Apply ? Reload : Apply, text, StringComparison.Ordinal));

        foreach (var node in advice == Reload ? ManagedCluster.Nodes : isValid ? [] : [1])
            cluster.Write(node, "membership.yaml", cluster.Original + Edit);
        await cluster.RunAsync(1, advice == Apply ? "config apply --yes" : "config reload --wait 30s");

        await cluster.RunAsync(2, "resource show a");
        await Eventually.HoldsAsync(
            "no file differs", ManagedCluster.WaitTimeout, async () => (await cluster.ExecuteAsync(1, "config diff")).Code == 0,
            () => cluster.Daemons.Log);
        Assert.Equal(("ok", ""), await ReadDriftAsync(cluster));
    }

    [Fact]
    public async Task Setting_that_the_cluster_cannot_distribute_gets_the_procedure_by_hand_which_succeeds()
    {
        const string Steps = "stop the daemons of all nodes";
        await using var cluster = new ManagedCluster();
        await ArrangeAsync(cluster, "committed", "edited");
        var edited = $"{cluster.Original}link_policy: active\n";
        cluster.Write(1, "membership.yaml", edited);

        string[] texts =
        [
            await cluster.WaitForAsync(1, "status --json", Steps), await cluster.RunAsync(1, "config diff", 1, Steps),
            (await ReadDriftAsync(cluster)).Fix, await cluster.RunAsync(1, $"whatif file {cluster.GetPath(1)}"),
            await cluster.RunAsync(1, "config reload --wait 1s --timeout 30s", 78), await cluster.RunAsync(1, "config apply --yes", 65),
        ];

        Assert.All(texts, static text => Assert.Contains(Steps, text, StringComparison.Ordinal));
        Assert.All(texts, static text => Assert.DoesNotContain(Apply, text, StringComparison.Ordinal));
        foreach (var node in ManagedCluster.Nodes) await cluster.RunAsync(node, "cluster unmanage");
        foreach (var node in ManagedCluster.Nodes) cluster.Write(node, "membership.yaml", edited);
        await cluster.RunAsync(1, "config reload --wait 30s", 0, "link_policy");
        foreach (var node in ManagedCluster.Nodes) cluster.Daemons.Kill(node);
        await cluster.Daemons.StartAllAsync();
        foreach (var node in ManagedCluster.Nodes) await cluster.RunAsync(node, "cluster manage");
        await Eventually.HoldsAsync(
            "no file differs", ManagedCluster.WaitTimeout, async () => (await cluster.ExecuteAsync(1, "config diff")).Code == 0,
            () => cluster.Daemons.Log);
    }

    private static async Task ArrangeAsync(ManagedCluster cluster, string mode, string file)
    {
        await cluster.Daemons.StartAllAsync();
        Dictionary<string, string> edited = new() { ["membership.yaml"] = cluster.Original + (file == "invalid" ? "bad: x\n" : Edit) };
        if (file == "restored")
        {
            await cluster.RunAsync(1, cluster.PrepareApply(Edit));
            edited["installed-version"] = cluster.Read(1, "installed-version");
        }

        if (mode is "committed" or "local") await cluster.RunAsync(1, cluster.PrepareApply("# committed\n"));
        if (mode != "unmanaged")
            await Eventually.HoldsAsync(
                "n1 has its copy", ManagedCluster.WaitTimeout,
                () => File.Exists(Path.Combine(cluster.Daemons.Folder, "state1", "committed")));
        foreach (var (name, text) in edited) cluster.Write(1, name, text);
        if (mode != "local") return;
        await cluster.RunAsync(1, $"config apply --local --yes {cluster.GetFileOptions(1)}");
        await cluster.RestartAsync(1);
    }

    private static async Task<(string? State, string Fix)> ReadDriftAsync(ManagedCluster cluster)
    {
        var report = JsonElement.Parse((await cluster.ExecuteAsync(1, $"doctor --json {cluster.GetFileOptions(1)}")).Text);
        var drift = report.GetProperty("findings").EnumerateArray().Single(static each => each.GetProperty("check").GetString() == "drift");
        return (drift.GetProperty("state").GetString(), drift.GetProperty("fix").GetString() ?? "");
    }
}
