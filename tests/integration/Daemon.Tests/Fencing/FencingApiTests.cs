using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Fencing;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Keeper;
using Membership.Daemon.Resources;
using Membership.Daemon.Streams;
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
    private static readonly FenceDevice Bmc =
        new("fence_ipmilan", new Dictionary<string, string> { ["ip"] = "10.0.9.12" }, null, TimeSpan.FromSeconds(10), false);
    private static readonly NodeFencingState Reachable =
        new(Other, [KeyValuePair.Create(new NodeId(1), new FenceCapability(Other, true, true, "it is on"))]);

    [Theory]
    [InlineData(1, true, true, "OWN_MACHINE")]
    [InlineData(2, false, false, "NO_DEVICE")]
    [InlineData(2, true, false, "NOBODY_CAN")]
    public async Task Fence_request_is_rejected_with_a_reason_when_fencing_is_impossible(
        uint target, bool hasDevice, bool isReachable, string reason)
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var api = CreateApi(node, hasDevice, isReachable);

        var refused = await Assert.ThrowsAsync<RpcException>(
            () => api.SwitchMachine(new Proto.SwitchMachineRequest { Node = target }, new StubServerCallContext()));

        Assert.Equal((StatusCode.FailedPrecondition, reason), (refused.StatusCode, RichError.From(refused)?.Reason));
    }

    [Theory]
    [InlineData(1, "OWN_MACHINE")]
    [InlineData(2, "RESOURCE_NOT_FOUND")]
    public async Task Request_is_rejected_for_the_own_node_and_for_a_name_that_is_no_clone(uint target, string reason)
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var api = CreateApi(node, hasDevice: true, isReachable: true);

        var refused = await Assert.ThrowsAsync<RpcException>(
            () => api.RequestFencing(new Proto.RequestFencingRequest { Node = target, Resource = "dlm" }, new StubServerCallContext()));

        Assert.Equal(reason, RichError.From(refused)?.Reason);
    }

    [Fact]
    public async Task Device_test_reports_a_missing_keeper_and_is_rejected_without_a_device()
    {
        await using var node = await TelemetryTestNode.StartAsync();

        var response = await CreateApi(node, hasDevice: true, isReachable: true)
            .TestMachine(new Proto.TestMachineRequest { Node = 2 }, new StubServerCallContext());
        var refused = await Assert.ThrowsAsync<RpcException>(() =>
            CreateApi(node, hasDevice: false, isReachable: true)
                .TestMachine(new Proto.TestMachineRequest { Node = 2 }, new StubServerCallContext()));

        Assert.Equal((Proto.PowerAnswer.Unknown, "the local keeper is not connected"), (response.Answer, response.Reason));
        Assert.Equal("NO_DEVICE", RichError.From(refused)?.Reason);
    }

    /// <summary>Creates the fencing API of the given node, as a member of a two-node cluster.</summary>
    private static FencingApi CreateApi(TelemetryTestNode node, bool hasDevice, bool isReachable)
    {
        var first = node.Configuration.Nodes[0];
        var current = new CurrentConfiguration(
            node.Configuration with { Nodes = [first, first with { Name = "n2", Id = Other, FencingLevels = hasDevice ? [[Bmc]] : [] }] });
        var quorumStates = new QuorumHistory(new ViewHistory());
        quorumStates.Add(new QuorumState(null, true, 2, 2, 2, "", [], 1, false, false, default), 0, 0);
        var states = new ResourceHistory();
        states.Add(
            FailoverState.Unknown with { IsPrimary = true, Position = new LogPosition(1, 1), Fencing = isReachable ? [Reachable] : [] }, 0);
        return new FencingApi(
            first.Id, new ResourceOperationSubmitter(node.Host, states, new PendingChanges(), TimeProvider.System), current, states,
            new FencingStateMapper(current, new QuorumProtoMapper(current, new ViewProtoMapper(current)), quorumStates, static _ => null),
            new FenceDeviceTester(node.Host, new KeeperFencingClient(TimeProvider.System)), new FencingRequestWaiter(node.Host, states),
            new FencingHistory(
                node.GetFilePath("state"), static id => $"n{id}", static () => { }, TimeProvider.System),
            TimeProvider.System);
    }
}
