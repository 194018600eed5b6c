using System.Diagnostics;
using System.Text.Json;
using Membership.Client;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <content>The ways on after the last replica of a state was killed.</content>
public sealed partial class SampleTests
{
    [Fact]
    public async Task Mbr_state_names_the_awaited_replica_and_resets_only_an_absent_one()
    {
        Assert.Equal(4, (await RunStateCommandAsync("show", "doomed")).ExitCode);
        await using var sample = SampleProcess.Start("ReplicatedCache", cluster.Socket(1), "doomed");
        await sample.WaitForLineAsync("state ");
        Assert.Matches("doomed +active +1 +1 +1", (await RunStateCommandAsync("list")).Output);
        Assert.Contains("MB1892", (await RunStateCommandAsync("reset", "doomed", "--yes")).Output, StringComparison.Ordinal);
        var deletion = ExternalCommand.Execute(
            ExecutablesUnderTest.CliPath, "checkpoint", "delete", "@state/doomed", "--socket", cluster.Socket(1), "--timeout", "30s");
        Assert.Contains("MB1894", deletion.Error, StringComparison.Ordinal);

        // Under another name, the list shows a replica for which no daemon vouches.
        await using var client = MembershipClient.Create(cluster.Socket(1));
        await client.Checkpoints.PutAsync("@state/lost", (await client.Checkpoints.GetAsync("@state/doomed"))!.Value, 0);   // it is active
        Assert.Contains("run mbr state reset lost", (await RunStateCommandAsync("show", "lost")).Output, StringComparison.Ordinal);
        Assert.Equal(64, (await RunStateCommandAsync("reset", "lost", "--json")).ExitCode);
        Assert.Equal(0, (await RunStateCommandAsync("reset", "lost", "--yes")).ExitCode);

        Assert.True(await IsStoppedAsync("lost"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Daemon_vouches_for_the_exit_of_a_local_replica(bool isDownMeanwhile)
    {
        var name = $"killed-{isDownMeanwhile}";
        await using var sample = SampleProcess.Start("ReplicatedCache", cluster.Socket(2), name);
        await sample.WaitForLineAsync("state ");
        Assert.False(await IsStoppedAsync(name));

        if (isDownMeanwhile) cluster.Kill(2);
        sample.Kill();
        if (isDownMeanwhile) cluster.Start(2);
        await cluster.WaitForQuorateViewAsync();

        await Eventually.HoldsAsync("the removal of the replica", TimeSpan.FromSeconds(60), () => IsStoppedAsync(name));
    }

    [Fact]
    public async Task Successor_of_the_killed_last_replica_starts_a_generation()
    {
        await using var sample = SampleProcess.Start("ReplicatedCache", cluster.Socket(1), "reborn");
        await sample.WaitForLineAsync("state ");
        sample.Kill();

        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await using var client = MembershipClient.Create(cluster.Socket(1));
        var cache = await client.ReplicateDictionaryAsync("reborn", ValueCodec.Text, null, limit.Token);

        Assert.Equal(2, cache.Status.Generation);
    }

    private async Task<bool> IsStoppedAsync(string name)
    {
        using var shown = JsonDocument.Parse((await RunStateCommandAsync("show", name, "--json")).Output);
        return shown.RootElement.GetProperty("status").GetString() == "stopped";
    }

    private async Task<(int ExitCode, string Output)> RunStateCommandAsync(params string[] arguments)
    {
        using var mbr = Process.Start(
            new ProcessStartInfo(ExecutablesUnderTest.CliPath, ["state", .. arguments, "--socket", cluster.Socket(1), "--timeout", "30s"])
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            })!;   // null only with a shell
        string[] streams = await Task.WhenAll(mbr.StandardOutput.ReadToEndAsync(), mbr.StandardError.ReadToEndAsync());
        await mbr.WaitForExitAsync();
        return (mbr.ExitCode, string.Concat(streams));
    }
}
