using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Daemon.Fencing;
using Membership.Daemon.Resources;
using Membership.Daemon.Tests.Telemetry;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Fencing;

/// <summary>Tests which fencing requests the API rejects, and with which error code.</summary>
public sealed class FencingApiTests
{
    private static readonly NodeId Other = new(2);
    private static readonly FenceDevice Board = new("fence_ipmilan", new Dictionary<string, string> { ["ip"] = "10.0.9.12" }, null, TimeSpan.FromSeconds(10), false);
    private static readonly MachineState Reachable = new(Other, [KeyValuePair.Create(new NodeId(1), new PowerMeans(Other, true, true, "it is on"))]);

    [Theory]
    [InlineData(1, true, 2, true, "OWN_MACHINE")]
    [InlineData(2, false, 2, false, "NO_DEVICE")]
    [InlineData(2, true, 1, true, "OLDER_RULES")]
    [InlineData(2, true, 2, false, "NOBODY_CAN")]
    public async Task Nothing_is_switched_off_where_that_cannot_be(uint machine, bool hasDevice, uint rules, bool isReachable, string reason)
    {
        await using var node = await OneNode.StartAsync();
        var api = Api(node, hasDevice, rules, isReachable);

        var refused = await Assert.ThrowsAsync<RpcException>(() => api.SwitchMachine(new Proto.SwitchMachineRequest { Node = machine }, new NoContext()));

        Assert.Equal((StatusCode.FailedPrecondition, reason), (refused.StatusCode, RichError.From(refused)?.Reason));
    }

    [Fact]
    public async Task A_test_without_a_keeper_says_so_and_one_without_a_device_is_refused()
    {
        await using var node = await OneNode.StartAsync();

        var answer = await Api(node, hasDevice: true, 2, isReachable: true).TestMachine(new Proto.TestMachineRequest { Node = 2 }, new NoContext());
        var refused = await Assert.ThrowsAsync<RpcException>(() => Api(node, hasDevice: false, 2, isReachable: true).TestMachine(new Proto.TestMachineRequest { Node = 2 }, new NoContext()));

        Assert.Equal((Proto.PowerAnswer.Unknown, "the local keeper is not connected"), (answer.Answer, answer.Reason));
        Assert.Equal("NO_DEVICE", RichError.From(refused)?.Reason);
    }

    /// <summary>Creates the fencing API of the given node, as a member of a two-node cluster.</summary>
    private static FencingApi Api(OneNode node, bool hasDevice, uint rules, bool isReachable)
    {
        var first = node.Configuration.Nodes[0];
        var current = new CurrentConfiguration(node.Configuration with { Nodes = [first, first with { Name = "n2", Id = Other, Fence = hasDevice ? [[Board]] : [] }] });
        var verdicts = new QuorumHistory(new ViewHistory());
        verdicts.Add(new QuorumState(null, true, 2, 2, 2, "", [], 1, false, false, []) { ProtocolVersion = rules }, 0, 0);
        var feed = new ResourceFeed(null);
        feed.States.Add(FailoverState.Unknown with { IsPrimary = true, Place = new LogPosition(1, 1), Machines = isReachable ? [Reachable] : [] }, 0);
        return new FencingApi(
            first.Id, new ResourceOperations(node.Host, feed, TimeProvider.System), current, feed.States, verdicts, new FencingStateMapper(current, new ProtoQuorum(current, new ProtoViews(current)), verdicts, static _ => null),
            new FenceDeviceTester(node.Host, feed.Fencing), new FencingHistory(node.Path("state"), static id => $"n{id}", static text => text, static () => { }, TimeProvider.System), TimeProvider.System);
    }
}
