using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.Failover.Tests;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests with the real resource table when the headline is DOWN, and which services it names.</summary>
public sealed class DownServicesTests
{
    private const string Database = "data device=/dev/a:/a prefer=1; db unit=db with=data; db-ip type=ip with=db";

    [Theory]
    [InlineData(Database, "db")]
    [InlineData($"front type=ip; {Database}", "db front")]
    [InlineData("front type=ip; web unit=web with=front; tell notifies=x with=web", "web")]
    [InlineData("data device=/dev/a:/a; share-ip type=ip with=data", "share-ip")]
    [InlineData("data filesystem=/a; db unit=db with=data; app unit=app with=db", "db app")]
    [InlineData("share device=/dev/a:/a copies=1,2; web with_copy=share", "web")]
    [InlineData("data device=/dev/a:/a", "data")]
    [InlineData("cache copies=1,2", "cache")]
    public void Outage_is_named_after_what_users_reach(string resources, string expected)
    {
        var lab = FailoverTestCluster.CreateFormed(3, resources);
        for (var node = 1; node <= 3; node++) lab.SetStandby(node);
        lab.RunForSeconds(5);

        Assert.Equal(expected, FindDown(lab));
    }

    [Theory]
    [InlineData(10, "")]
    [InlineData(90, "db")]
    public void Start_is_an_outage_only_after_its_usual_time(int seconds, string expected)
    {
        var lab = FailoverTestCluster.CreateFormed(3, "idle only=2");
        lab[1].ResourcesThatHangOnStart.Add("data");
        lab.ReloadResources($"idle only=2; {Database}");
        lab.RunForSeconds(seconds);

        Assert.Equal(expected, FindDown(lab));
    }

    [Theory]
    [InlineData("stopped", "")]
    [InlineData("held", "")]
    [InlineData("one copy fails", "")]
    [InlineData("stopped by hand during a hold", "db")]
    [InlineData("keeper is silent", "db-ip")]
    public void Only_a_wanted_service_that_does_not_serve_is_down(string incident, string expected)
    {
        var lab = FailoverTestCluster.CreateFormed(3, "db unit=db exclusive prefer=1; db-ip type=ip with=db; cache copies=2,3 restarts=0");
        lab.RunForSeconds(15);
        switch (incident)
        {
            case "stopped": lab.ActOnResource("db-ip", ResourceAction.Stop); break;
            case "held": lab.ActOnResource("db", ResourceAction.Hold); break;
            case "one copy fails": lab[3].FailResource("cache@n3"); break;
            case "keeper is silent": lab[1].TimeOutKeeper(); break;
            default:
                lab.ActOnResource("db", ResourceAction.Hold);
                lab[1].StopByHand("db");
                break;
        }

        lab.Settle();

        Assert.Equal(expected, FindDown(lab));
    }

    [Fact]
    public void Hidden_outage_does_not_count()
    {
        var lab = FailoverTestCluster.CreateFormed(3, "db only=1");
        lab.SetStandby(1);
        lab.RunForSeconds(5);

        Assert.Equal(("db", ""), (FindDown(lab), FindDown(lab, hidden: "resource-down:db")));
    }

    private static string FindDown(FailoverTestCluster lab, string hidden = "")
    {
        var facts = new ProblemFactsBuilder(3) { Resources = lab[2].Failover.State, ResourceTime = lab.Now }.Facts;
        var registry = new ReportingMember(lab[2].Id, new FakeTimeProvider()).Registry;
        registry.RebuildProblemList(ProblemDetectors.DetectAll(facts));
        registry.Hide(hidden, TimeSpan.FromHours(1));
        return string.Join(' ', DownServices.Find(facts, registry.Problems));
    }
}
