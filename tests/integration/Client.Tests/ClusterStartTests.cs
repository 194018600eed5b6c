using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>The only start of real daemons in <c>./test.sh</c>. It needs no root, and its timing tolerates an overloaded host.</summary>
public sealed class ClusterStartTests
{
    private const int Nodes = 3;
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(90);

    [Fact]
    public async Task Three_daemons_become_quorate_answer_mbr_status_grant_a_lock_and_stop_cleanly()
    {
        var mbr = ExecutablesUnderTest.GetProjectOutput("Programs/Cli", "mbr");
        var daemon = ExecutablesUnderTest.GetProjectOutput("Programs/Daemon", "membershipd");
        await using var cluster = new LoopbackCluster(Nodes, timing: "{ token: 10s }") { DaemonExecutablePath = daemon };
        await cluster.StartAllAsync();

        var (code, output, error) = ExternalCommand.Execute(
            "env", TestTimeout, $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}", mbr, "status", "--json",
            "--socket", cluster.GetSocketPath(1), "--timeout", "60s");
        Assert.True(code == 0, $"exit code {code}\n{output}{error}{cluster.Log}");
        using var status = JsonDocument.Parse(output);
        Assert.True(status.RootElement.GetProperty("quorum").GetProperty("quorate").GetBoolean(), output);
        Assert.Equal(Nodes, status.RootElement.GetProperty("nodes").GetArrayLength());

        var options = new MembershipClientOptions { Endpoint = cluster.GetSocketPath(2), CallTimeout = TestTimeout };
        await using (var client = MembershipClient.Create(options))
        {
            await using var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
            Assert.True(held.IsHeld, cluster.Log);
        }

        for (var node = 1; node <= Nodes; node++)
        {
            cluster.Daemon(node).Terminate();
            Assert.True(await cluster.Daemon(node).WaitForExitAsync(TestTimeout) == 0, cluster.Log);
        }
    }
}
