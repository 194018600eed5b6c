using Grpc.Core;
using Membership.Daemon.Infrastructure;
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

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests which resource requests the API rejects because of the cluster's state.</summary>
public sealed class ResourceApiTests
{
    [Fact]
    public async Task Restart_needs_quorum()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var request = new Proto.ActOnResourceRequest { Name = "web", Action = Proto.ResourceAction.Restart };

        var refused = await Assert.ThrowsAsync<RpcException>(
            () => CreateApiWithoutQuorum(node).ActOnResource(request, new StubServerCallContext()));

        Assert.Equal((StatusCode.FailedPrecondition, "NOT_QUORATE"), (refused.StatusCode, RichError.From(refused)?.Reason));
        Assert.Contains("it has no quorum", refused.Status.Detail, StringComparison.Ordinal);
    }

    private static ResourceApi CreateApiWithoutQuorum(TelemetryTestNode node)
    {
        var current = new CurrentConfiguration(node.Configuration);
        var quorumStates = new QuorumHistory(new ViewHistory());
        quorumStates.Add(new QuorumState(null, false, 2, 2, 2, "", [], 1, false, false, default), 0, 0);
        var owner = new NodeId(1);
        var web = new ResourceStatus(
            new ResourceSpec("web", "process", "{}"), ResourceState.Running, owner, owner, "", 1, false, false, null, [], [], null,
            Quorum.Outlook.Serving.Plain);
        var states = new ResourceHistory();
        states.Add(FailoverState.Unknown with { IsPrimary = false, Position = new LogPosition(1, 1), Resources = [web] }, 0);
        var quorumText = new QuorumProtoMapper(current, new ViewProtoMapper(current));
        return new ResourceApi(
            new ResourceOperationSubmitter(node.Host, states, new PendingChanges(), TimeProvider.System), current, states,
            new ResourceStateMapper(current, quorumText, quorumStates), quorumText, static () => null);
    }
}
