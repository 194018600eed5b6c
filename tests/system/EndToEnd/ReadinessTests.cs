using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests that the cluster knows whether a failover would work, with real daemons and without systemd.</summary>
public sealed class ReadinessTests(ITestOutputHelper output) : ClusterTest(output), IDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("membership-readiness-");

    private string ProgramPath => Path.Combine(_folder.FullName, "web");

    /// <summary>All faults share one cluster, because starting a cluster takes longer than testing a fault.</summary>
    [RootFact]
    [Trait("Depth", "system")]
    public async Task Missing_program_pulled_cable_and_frozen_keeper_are_reported_and_end_without_a_command()
    {
        File.CreateSymbolicLink(ProgramPath, "/bin/sleep");
        await StartAsync(new NamespaceClusterOptions
        {
            LinkCount = 2,
            ExtraConfiguration = $$"""
                resources:
                  - { name: web-ip, type: ip, address: 10.98.0.100/24, prefer: [n1, n2], failback: always }
                  - { name: web, type: process, command: [{{ProgramPath}}, "1000"], with: web-ip }

                """,
        });
        await WaitUntilHealthyOnAsync("n1");

        await TestMissingProgramAsync();
        await TestPulledCableAsync();
        await TestFrozenKeeperAsync();
    }

    public void Dispose() => _folder.Delete(recursive: true);

    /// <summary>The nodes share one file system. The running process does not need its file any more, but a standby would.</summary>
    private async Task TestMissingProgramAsync()
    {
        File.Delete(ProgramPath);

        await WaitForProblemAsync("web has no ready standby: on n2 and n3, its program is missing or not executable.");
        var prediction = Mbr("whatif", "power", "n1");
        Assert.Equal(1, prediction.Code);
        Assert.Contains("web is not ready on", prediction.Output, StringComparison.Ordinal);
        Assert.Contains("no ready standby", Mbr("status").Output, StringComparison.Ordinal);

        File.CreateSymbolicLink(ProgramPath, "/bin/sleep");
        await WaitUntilHealthyOnAsync("n1");
    }

    private async Task TestPulledCableAsync()
    {
        Assert.Empty(PredictMoves("cable", "n1/B"));
        Assert.Equal(["web-ip n1 n2", "web n1 n2"], PredictMoves("cable", "n1/A"));
        Assert.Equal(["web-ip n1 n3", "web n1 n3"], PredictMoves("move", "web", "n3"));

        Cluster.Network.SetLinkPlugged(1, 0, plugged: false);
        await Eventually.HoldsAsync("web on n2", WaitTimeout, () => RunsOn("n2"), () => Mbr("status").Output);

        Cluster.Network.SetLinkPlugged(1, 0, plugged: true);
        await WaitUntilHealthyOnAsync("n1");
    }

    private async Task TestFrozenKeeperAsync()
    {
        var keeper = $"{FindProcessId(2, "membership-keeper")}";
        Assert.NotEqual("0", keeper);
        ExternalCommand.Run("kill", "-STOP", keeper);
        try
        {
            await WaitForProblemAsync("The keeper on n2 is frozen");
        }
        finally
        {
            ExternalCommand.Run("kill", "-CONT", keeper);
        }

        await WaitUntilHealthyOnAsync("n1");
    }

    private string[] PredictMoves(params string[] what) =>
    [
        .. JsonElement.Parse(Mbr(["whatif", .. what, "--json"]).Output).GetProperty("changes").EnumerateArray()
            .Select(change => $"{change.GetProperty("name")} {change.GetProperty("from")} {change.GetProperty("to")}"),
    ];

    private Task WaitForProblemAsync(string text) => Eventually.HoldsAsync(
        text, WaitTimeout, () => Mbr("check", "problems") is (not 0, var said, _) && said.Contains(text, StringComparison.Ordinal),
        () => Mbr("status").Output);

    private Task WaitUntilHealthyOnAsync(string node) => Eventually.HoldsAsync(
        $"web on {node} and no problem", WaitTimeout, () => RunsOn(node) && Mbr("check", "problems").Code == 0, () => Mbr("status").Output);

    private bool RunsOn(string node) =>
        Mbr("why", "web", "--json") is (0, var text, _) && JsonElement.Parse(text) is var web
        && web.GetProperty("state").ValueEquals("running") && web.GetProperty("owner").ValueEquals(node);

    private (int Code, string Output, string Error) Mbr(params string[] arguments) =>
        ExternalCommand.Execute(ExecutablesUnderTest.CliPath, [.. arguments, "--timeout", "15s", "--socket", Node(3).SocketPath]);
}
