using System.Text.Json.Nodes;
using Grpc.Core;
using Membership.Client;
using Membership.Page;
using Membership.V1;
using Membership.Web;

namespace Membership.Cli.Tests.Demo;

/// <summary>Tests which of five daemons the demo's page reads from, and what it learns from the others.</summary>
public sealed class DemoPageTests : IAsyncLifetime
{
    private readonly FakeDaemon[] _daemons;
    private readonly MembershipClient[] _clients;
    private readonly PageDaemonSet _set;

    public DemoPageTests()
    {
        _daemons =
        [
            .. Enumerable.Range(1, 5)
                .Select(static _ => new FakeDaemon { Resources = new ResourceTable(), QuorumStates = { new Quorum() } }),
        ];
        _clients =
        [
            .. _daemons.Select(
                static daemon => MembershipClient.Create(new MembershipClientOptions(), static () => new Random(1), daemon.CallInvoker)),
        ];
        _set = new PageDaemonSet(_clients) { AdjustStatus = PageDaemonSet.RemoveProductionAdvice };
        InstallView(1, 2, 3, 4, 5);
    }

    [Fact]
    public async Task Partition_is_shown_from_the_quorate_side_together_with_the_other_side()
    {
        InstallView(1, 2);
        InstallView(3, 4, 5);

        var (status, resources, quorum, others) = await ReadAsync(previous: 1);

        var json = JsonNode.Parse(new WebPageJsonSerializer(showsReasons: true).SerializeSnapshot(status, resources, quorum, others))!;
        Assert.Equal(3u, (uint)json["via"]!);
        Assert.Equal(
            """[{"via":1,"members":[1,2],"quorate":false,"votes":2,"needed":3},{"via":3,"members":[3,4,5],"quorate":true,"votes":3,"needed":3}]""",
            json["partitions"]!.ToJsonString());
    }

    [Fact]
    public async Task User_can_choose_the_side_without_quorum()
    {
        InstallView(1, 2, 3);
        InstallView(4, 5);

        var reading = await ReadAsync(wanted: 4, previous: 1);

        Assert.Equal(4u, reading.Status.Node);
        Assert.True(Assert.Single(reading.OtherPartitions!).Quorate);
        Assert.Same(_clients[3], await _set.FindAsync(4, CancellationToken.None));
    }

    [Theory]
    [InlineData(null)]
    [InlineData(0u)]
    [InlineData(6u)]
    public async Task Request_that_names_no_demo_node_goes_to_the_quorate_side(uint? node)
    {
        InstallView(1, 2);
        InstallView(3, 4, 5);

        Assert.Same(_clients[2], await _set.FindAsync(node, CancellationToken.None));
    }

    [Fact]
    public async Task Page_stays_with_its_node_while_that_node_responds() => Assert.Equal(3u, (await ReadAsync(previous: 3)).Status.Node);

    [Fact]
    public async Task Another_node_replaces_a_killed_or_frozen_one()
    {
        Kill(_daemons[0]);
        _daemons[1].Status!.RingState = "stalled";

        Assert.Equal(3u, (await ReadAsync(wanted: 1, previous: 1)).Status.Node);
        Assert.Equal(3u, (await ReadAsync(wanted: 2, previous: 2)).Status.Node);
    }

    [Fact]
    public async Task Another_node_replaces_one_that_fails_in_the_middle_of_a_reading()
    {
        var set = new PageDaemonSet(_clients) { AdjustStatus = _ => Kill(_daemons[0]) };

        Assert.Equal(2u, (await set.ReadAsync(null, 1, CancellationToken.None)).Status.Node);
    }

    [Fact]
    public async Task Reading_fails_if_no_node_responds()
    {
        foreach (var daemon in _daemons) Kill(daemon);

        await Assert.ThrowsAsync<MembershipException>(() => ReadAsync());
    }

    [Fact]
    public async Task Outdated_view_is_not_a_partition()
    {
        InstallView(1, 2, 3, 4);

        Assert.Empty((await ReadAsync()).OtherPartitions!);
    }

    [Fact]
    public async Task Daemon_that_has_just_started_is_not_a_partition()
    {
        InstallView(1, 2, 3, 4);
        InstallView(5);
        _daemons[4].Status!.UptimeMs = 300;

        Assert.Empty((await ReadAsync()).OtherPartitions!);
    }

    [Fact]
    public async Task Page_omits_the_fault_injection_note_and_commands_for_the_host_of_a_node()
    {
        _daemons[0].Status!.Problems.AddRange(
        [
            new Problem { Id = "fault-injection:n1" },
            new Problem { Id = "node-lost:n2", Command = "systemctl start membershipd", On = "n2" },
        ]);

        Assert.Equal(new Problem { Id = "node-lost:n2" }, Assert.Single((await ReadAsync()).Status.Problems));
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var client in _clients) await client.DisposeAsync();
    }

    private static void Kill(FakeDaemon daemon) => daemon.ErrorForAllCalls = FakeDaemon.CreateRpcError(StatusCode.Unavailable, "killed");

    private Task<PageReading> ReadAsync(uint? wanted = null, uint? previous = null) =>
        _set.ReadAsync(wanted, previous, CancellationToken.None);

    private void InstallView(params uint[] members)
    {
        foreach (var member in members)
        {
            var status = _daemons[member - 1].Status = SampleClusterStatuses.Healthy();
            (status.Node, status.Votes, status.Quorate) = (member, (ulong)members.Length, members.Length >= 3);
            foreach (var node in status.Nodes) node.State = members.Contains(node.Node) ? NodeState.Member : NodeState.Unreachable;
        }
    }
}
