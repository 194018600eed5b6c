using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Tests.Telemetry;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests which resource requests the API rejects because of the cluster's state.</summary>
public sealed class ResourceApiTests
{
    [Theory]
    [InlineData(3, true, "OLDER_RULES", "Until then run `mbr resource stop web` and `mbr resource start web`.")]
    [InlineData(4, false, "NOT_QUORATE", "it has no quorum")]
    public async Task Restart_needs_quorum_and_protocol_version_4(uint protocolVersion, bool isQuorate, string errorCode, string message)
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var request = new Proto.ActOnResourceRequest { Name = "web", Action = Proto.ResourceAction.Restart };

        var refused = await Assert.ThrowsAsync<RpcException>(
            () => CreateApi(node, protocolVersion, isQuorate).ActOnResource(request, new StubServerCallContext()));

        Assert.Equal((StatusCode.FailedPrecondition, errorCode), (refused.StatusCode, RichError.From(refused)?.Reason));
        Assert.Contains(message, refused.Status.Detail, StringComparison.Ordinal);
    }

    private static ResourceApi CreateApi(TelemetryTestNode node, uint protocolVersion, bool isQuorate)
    {
        var current = new CurrentConfiguration(node.Configuration);
        var quorumStates = new QuorumHistory(new ViewHistory());
        quorumStates.Add(
            new QuorumState(null, isQuorate, 2, 2, 2, "", [], 1, false, false, []) { ProtocolVersion = protocolVersion }, 0, 0);
        var owner = new NodeId(1);
        var web = new ResourceStatus(
            new ResourceSpec("web", "process", "{}"), ResourceState.Running, owner, owner, "", 1, false, false, null, [], [], null, false);
        var feed = new ResourceOutputRouter(null);
        feed.StateHistory.Add(FailoverState.Unknown with { IsPrimary = isQuorate, Position = new LogPosition(1, 1), Resources = [web] }, 0);
        var quorumText = new QuorumProtoMapper(current, new ViewProtoMapper(current));
        return new ResourceApi(
            new ResourceOperationSubmitter(node.Host, feed, TimeProvider.System), current, feed,
            new ResourceStateMapper(current, quorumText, quorumStates), quorumStates, quorumText);
    }
}
