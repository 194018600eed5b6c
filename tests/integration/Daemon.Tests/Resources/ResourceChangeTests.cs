using Membership.Daemon.Configuration.Review;
using Membership.Failover;
using Membership.Failover.Tests;
using Membership.Links;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests which changes of the resources are refused while <c>db</c> is on hold.</summary>
public sealed class ResourceChangeTests
{
    private const string Mount = "data exclusive device=/dev/a:/a prefer=1";
    private const string Group = $"{Mount}; db exclusive unit=db with=data";

    [Theory]
    [InlineData(Mount, false, null)]
    [InlineData("", true, null)]
    [InlineData($"{Mount}; db2 exclusive unit=db with=data", false, null)]
    [InlineData($"{Group}; mq exclusive unit=mq", false, null)]
    [InlineData(Mount, true, "data would then stop under it")]
    [InlineData($"{Mount}; db2 exclusive unit=other", false, "may be the same service")]
    [InlineData($"{Group}; twin exclusive unit=db", false, "use the same systemd unit")]
    public void Change_is_refused_if_it_would_harm_or_duplicate_the_held_service(string next, bool isInStandby, string? refusal)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster.SetStandby(1, isInStandby);

        var found = new ResourceChange(cluster[1].Failover.State, ResourceSpecParser.Parse(next)).FindRefusal();

        if (refusal is null) Assert.Null(found);
        else Assert.Contains(refusal, found, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("db run=pg", "", "db")]
    [InlineData("db run=pg exclusive", "", "db")]
    [InlineData("db run=pg", "db2 run=other", "db")]
    [InlineData("db unmonitored=pg", "", "db")]
    [InlineData("db hook=assign", "", "db")]
    [InlineData("proxy run=proxy; db unit=db with=proxy", "", "proxy")]
    [InlineData("db run=pg", "db2 run=pg", null)]
    [InlineData("db notifies=mail", "", null)]
    [InlineData("db type=route", "", null)]
    [InlineData("db unit=db; web run=web with=db", "", null)]
    public void Removal_is_refused_if_it_would_leave_running_what_no_probe_finds(string active, string next, string? unfindable)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, active);
        cluster.ActOnResource("db", ResourceAction.Hold);

        var found = new ResourceChange(cluster[1].Failover.State, ResourceSpecParser.Parse(next)).FindRefusal();

        if (unfindable is null) Assert.Null(found);
        else Assert.Matches($"^removes {unfindable}, which would keep running .*`mbr resource release db`", found);
    }

    [Fact]
    public void Held_service_is_not_removed_from_a_copy_whose_role_is_due_to_move()
    {
        const string Copies = "share copies=1,2";
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Copies}; app exclusive unit=app with_copy=share prefer=1");
        cluster.ActOnResource("app", ResourceAction.Hold);
        var state = cluster[1].Failover.State;
        var role = cluster.StatusOf("share@n1") with { Spec = new ResourceSpec("share", "ocf", "{}"), PinnedBy = null };
        string? FindRefusal(NodeId? target) => new ResourceChange(
            state with { Resources = [.. state.Resources, role with { MovedTo = target }] },
            [.. ResourceSpecParser.Parse(Copies), role.Spec]).FindRefusal();

        Assert.Null(FindRefusal(null));
        Assert.Contains("share@n1 would then stop under it", FindRefusal(new NodeId(2)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("other", "If db or web is already running where data has yet to start, it is stopped first and then started again.")]
    [InlineData("data device=/dev/a:/a", null)]
    public void Preview_announces_the_stop_of_a_service_that_runs_before_its_mount(string active, string? note)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, active);
        var next = ResourceSpecParser.Parse("data device=/dev/a:/a; db unit=db with=data; web unit=web with=db; ip type=ip with=db");

        Assert.Equal(note, new ResourceChange(cluster[1].Failover.State, next).ListNotes().Select(each =>
            each.ToString()).SingleOrDefault());
    }
}
