using Grpc.Core;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Requests;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests which commands a move or restart submits for the group ip, web (with ip) and cache (with web).</summary>
public sealed class ResourceCommandPlannerTests
{
    private static readonly NodeId Owner = new(1), Target = new(3);

    private readonly Dictionary<string, ResourceStatus> _resources = new()
    {
        ["ip"] = CreateRunning("ip", with: null, 5),
        ["web"] = CreateRunning("web", with: "ip", 6),
        ["cache"] = CreateRunning("cache", with: "web", 7),
        ["other"] = CreateRunning("other", with: null, 8),
    };

    private ResourceCommandPlanner Planner => new([.. _resources.Values], static text => text.ToString());

    [Theory]
    [InlineData("ip", "web cache")]
    [InlineData("web", "ip cache")]
    [InlineData("cache", "ip web")]
    public void Move_of_any_member_moves_the_head_of_its_group(string member, string companions)
    {
        var plan = Planner.PlanMove(_resources[member], Target);

        Assert.Equal([new Operation.ResourceCommand("ip", ResourceAction.Move, Target)], plan.Commands);
        Assert.Equal(companions, JoinNames(plan.Companions));
    }

    [Fact]
    public void Move_clears_the_ineffective_moves_of_followers()
    {
        _resources["cache"] = _resources["cache"] with { MovedTo = Owner };

        Assert.Equal(
            [new Operation.ResourceCommand("cache", ResourceAction.Move, default), new("ip", ResourceAction.Move, Target)],
            Planner.PlanMove(_resources["web"], Target).Commands);
    }

    [Theory]
    [InlineData("web", "web cannot move while it is on hold")]
    [InlineData("cache", "cache cannot move while web is on hold")]
    public void Move_is_refused_if_a_hold_would_leave_the_named_resource_behind(string member, string message)
    {
        _resources["web"] = _resources["web"] with { IsHeld = true };

        var refused = Assert.Throws<RpcException>(() => Planner.PlanMove(_resources[member], Target));

        Assert.Equal("RESOURCE_HELD", RichError.From(refused)?.Reason);
        Assert.StartsWith(message, refused.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void Restart_covers_the_resource_and_its_followers_but_not_its_leader()
    {
        var plan = Planner.PlanRestart(_resources["web"]);

        Assert.Equal([new Operation.ResourceCommand("web", ResourceAction.Restart, default)], plan.Commands);
        Assert.Equal(("web cache", "cache"), (JoinNames(plan.Restarted), JoinNames(plan.Companions)));
    }

    [Fact]
    public void Restart_does_not_wait_for_a_held_follower_or_for_what_runs_with_it()
    {
        _resources["web"] = _resources["web"] with { IsHeld = true };

        Assert.Equal("ip", JoinNames(Planner.PlanRestart(_resources["ip"]).Restarted));
    }

    [Theory]
    [InlineData(ResourceState.Running, false, true, "RESOURCE_HELD", "mbr resource release web")]
    [InlineData(ResourceState.Stopped, true, false, "RESOURCE_STOPPED", "mbr resource start web")]
    [InlineData(ResourceState.Failed, false, false, "RESOURCE_NOT_RUNNING", "mbr resource clear web")]
    [InlineData(ResourceState.Blocked, false, false, "RESOURCE_NOT_RUNNING", "mbr why web")]
    public void Restart_of_a_resource_that_the_cluster_is_not_running_is_refused_with_the_next_step(
        ResourceState state, bool isStopped, bool isHeld, string errorCode, string advice)
    {
        var web = _resources["web"] with { State = state, IsStopped = isStopped, IsHeld = isHeld };

        var refused = Assert.Throws<RpcException>(() => Planner.PlanRestart(web));

        Assert.Equal((StatusCode.FailedPrecondition, errorCode), (refused.StatusCode, RichError.From(refused)?.Reason));
        Assert.Contains(advice, refused.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void Move_that_would_promote_a_held_copy_is_refused()
    {
        var role = CreateRunning("db", with: null, 9);
        _resources["db@n3"] = role with { Spec = role.Spec with { Name = "db@n3", CopyOf = "db", Only = [Target] }, IsHeld = true };

        var refused = Assert.Throws<RpcException>(() => Planner.PlanMove(role, Target));

        Assert.Contains("mbr resource release db@n3", refused.Status.Detail, StringComparison.Ordinal);
        Assert.Single(Planner.PlanMove(role, new NodeId(2)).Commands);
    }

    private static ResourceStatus CreateRunning(string name, string? with, ulong startNumber) => new(
        new ResourceSpec(name, "process", "{}") { With = with }, ResourceState.Running, Owner, Owner, "", startNumber, false, false, null,
        [], [], null, Quorum.Outlook.Serving.Plain);

    private static string JoinNames(IEnumerable<ResourceStatus> resources) =>
        string.Join(' ', resources.Select(static resource => resource.Spec.Name));
}
