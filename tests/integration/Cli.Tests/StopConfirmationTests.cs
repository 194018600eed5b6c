using Grpc.Core;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests when <c>mbr node stop</c> and <c>mbr cluster stop</c> warn and ask.</summary>
public sealed class StopConfirmationTests
{
    private const string Warning = "so web will be stopped first";

    [Theory]
    [InlineData("node stop", null, true, Warning)]
    [InlineData("node stop", "y", true, Warning)]
    [InlineData("node stop", "n", false, Warning)]
    [InlineData("node stop --yes", "", true, Warning)]
    [InlineData("cluster stop", null, false, "--yes is required")]
    [InlineData("cluster stop", "y", true, "stopped on n1 and n2; absent and not reached: n3")]
    [InlineData("cluster stop --yes --json", null, true, """{"members":["n1","n2"],"absent":["n3"],"remaining":[],"held":[],""")]
    public async Task Stop_that_takes_services_down_asks_on_a_terminal(string command, string? typed, bool stops, string text)
    {
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            LeavePreview = new PreviewLeaveResponse { EndsQuorum = true, Stopping = { "web" } },
        };
        daemon.OnLeave = () => daemon.ErrorForAllCalls = FakeDaemon.CreateRpcError(StatusCode.Unavailable, "gone");
        var setup = new MbrSetup(FakeConnector.ForDaemon(daemon)) { TerminalInput = typed, RedirectedInput = typed is null ? [] : null };

        var run = await MbrRun.RunWithSetupAsync(setup, command.Split(' '));

        Assert.Equal((stops, stops), (run.ExitCode == 0, daemon.RecordedRequests.Count == 1));
        Assert.Contains(text, run.Error + run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("cluster stop --yes", "was stopped on n2; the stop is not confirmed on n1; db may still be running")]
    [InlineData("cluster stop --yes --json", """{"members":["n1","n2"],"absent":[],"remaining":["db"],"held":[],"unconfirmed":["n1"],""")]
    public async Task Cluster_stop_names_the_nodes_that_were_not_seen_to_stop(string command, string text)
    {
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            ClusterStopResult = new StopClusterResponse { Members = { "n1", "n2" }, Remaining = { "db" }, Unconfirmed = { "n1" } },
        };
        daemon.OnLeave = () => daemon.ErrorForAllCalls = FakeDaemon.CreateRpcError(StatusCode.Unavailable, "gone");

        var run = await MbrRun.RunWithSetupAsync(new MbrSetup(FakeConnector.ForDaemon(daemon)), command.Split(' '));

        Assert.Equal(1, run.ExitCode);
        Assert.Contains(text, run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "was stopped on n1; the stop is not confirmed on n2")]
    [InlineData(false, "absent and not reached: n2; n2 may still be running")]
    public async Task Cluster_stop_fails_for_a_node_without_resources_that_may_be_running(bool wasMember, string text)
    {
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            ClusterStopResult = wasMember
                ? new StopClusterResponse { Members = { "n1", "n2" }, Unconfirmed = { "n2" } }
                : new StopClusterResponse { Members = { "n1" }, Absent = { "n2" }, Unaccounted = { "n2" } },
        };
        daemon.OnLeave = () => daemon.ErrorForAllCalls = FakeDaemon.CreateRpcError(StatusCode.Unavailable, "gone");

        var run = await MbrRun.RunWithSetupAsync(new MbrSetup(FakeConnector.ForDaemon(daemon)), "cluster", "stop", "--yes");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains(text, run.Output, StringComparison.Ordinal);
    }
}
