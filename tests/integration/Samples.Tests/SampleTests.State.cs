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

        sample.Kill();
        await Eventually.HoldsAsync("the way out", TimeSpan.FromSeconds(60), async () =>
            (await RunStateCommandAsync("show", "doomed")).Output.Contains("run mbr state reset doomed", StringComparison.Ordinal));
        Assert.Equal(64, (await RunStateCommandAsync("reset", "doomed", "--json")).ExitCode);
        Assert.Equal(0, (await RunStateCommandAsync("reset", "doomed", "--yes")).ExitCode);

        using var shown = JsonDocument.Parse((await RunStateCommandAsync("show", "doomed", "--json")).Output);
        Assert.Equal("stopped", shown.RootElement.GetProperty("status").GetString());
    }

    [Fact]
    public async Task Replica_on_the_same_host_proves_the_exit_of_the_last_one()
    {
        await using var sample = SampleProcess.Start("ReplicatedCache", cluster.Socket(1), "reborn");
        await sample.WaitForLineAsync("state ");
        sample.Kill();

        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await using var client = MembershipClient.Create(cluster.Socket(1));
        var cache = await client.ReplicateDictionaryAsync("reborn", ValueCodec.Text, null, limit.Token);

        Assert.Equal(2, cache.Status.Generation);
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
