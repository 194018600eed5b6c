using Grpc.Core;
using Membership.Daemon.Nodes;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Namespaces;
using Membership.Node;
using Membership.Quorum;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Nodes;

public class NodeServiceTests
{
    [Fact]
    public async Task Settings_list_each_node_with_its_address()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        using var channel = daemons[1].OpenChannel();

        var settings = await new Proto.NodeService.NodeServiceClient(channel).GetSettingsAsync(new Proto.GetSettingsRequest());

        Assert.Equal(2U, settings.Node);
        Assert.Equal(["n1 127.0.0.1", "n2 127.0.0.2"], settings.Nodes.Select(node => $"{node.Name} {node.Addresses.Single()}"));
    }

    [Fact]
    public async Task Objection_prevents_a_stop_unless_it_is_forced()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        var admin = new Proto.AdminService.AdminServiceClient(channel);
        using var guard = new Proto.NodeService.NodeServiceClient(channel).GuardStop();
        await guard.ResponseStream.MoveNext(CancellationToken.None);

        using var leave = admin.LeaveAsync(new Proto.LeaveRequest());
        await guard.ResponseStream.MoveNext(CancellationToken.None);
        await guard.RequestStream.WriteAsync(
            new Proto.GuardStopRequest { Question = guard.ResponseStream.Current.Question, Objection = "a backup is running" });

        var refusal = await Assert.ThrowsAsync<RpcException>(() => leave.ResponseAsync);
        Assert.Equal("STOP_REFUSED", RichError.From(refusal)?.Reason);
        Assert.Contains("a backup is running", refusal.Status.Detail, StringComparison.Ordinal);
        Assert.False(daemons[0].LeaveRequested.Task.IsCompleted);
        await admin.LeaveAsync(new Proto.LeaveRequest { Force = true });
        Assert.True(daemons[0].LeaveRequested.Task.IsCompleted);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Silent_guard_objects_but_one_that_consents_or_disconnects_does_not()
    {
        var guards = new StopGuards(TimeProvider.System);
        using var silent = guards.Register("silent");
        using var consenting = guards.Register("consenting");
        var disconnecting = guards.Register("disconnecting");

        var objections = guards.AskAsync(CancellationToken.None);
        var question = await consenting.Questions.ReadAsync();
        consenting.Answer(question, null);
        silent.Answer(question + 1, null);
        disconnecting.Dispose();

        Assert.Equal(["the client silent did not answer within 3 s"], await objections);
    }

    [Fact]
    public async Task Expulsion_reaches_only_the_incarnation_that_it_names()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        using var channel = daemons[0].OpenChannel();
        var states = daemons[0].QuorumStates;
        await Eventually.HoldsAsync("the newest protocol version", () => states.Current?.State.ProtocolVersion == ProtocolVersions.Newest);
        var stale = new Expulsion(new Totem.ViewMember(new NodeId(2), 1), "for an earlier incarnation");

        Assert.True(await daemons[0].Host.InvokeAsync(loop => loop.Node.Expel(loop.Now, stale, loop), CancellationToken.None));
        await new Proto.NodeService.NodeServiceClient(channel).ExpelAsync(new Proto.ExpelRequest { Node = 2, Reason = "stateful merge" });

        Assert.Equal((1U, "stateful merge"), await daemons[1].Expelled.Task.WaitAsync(InProcessCluster.WaitTimeout));
        Assert.False(daemons[0].Expelled.Task.IsCompleted);
    }

    [Fact]
    public async Task Absent_node_cannot_be_expelled()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        using var channel = daemons[0].OpenChannel();
        await daemons[1].LeaveAsync();
        await daemons[0].WaitForMembersAsync(1);

        var refusal = await Assert.ThrowsAsync<RpcException>(
            async () => await new Proto.NodeService.NodeServiceClient(channel).ExpelAsync(new Proto.ExpelRequest { Node = 2 }));

        Assert.Equal("NODE_ABSENT", RichError.From(refusal)?.Reason);
    }
}
