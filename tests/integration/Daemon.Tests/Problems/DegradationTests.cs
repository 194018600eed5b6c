using Membership.Daemon.Problems;
using Membership.Links;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the problems of links and disks that work badly.</summary>
public sealed class DegradationTests
{
    [Fact]
    public void Packet_loss_is_reported_instead_of_the_low_MTU_that_it_suggests()
    {
        LinkStatus[] links = [CreateLinkStatus(true, true) with { PathMtuBytes = 1232, LossRate = 0.5, IsLossSteady = true }];

        var problem = Assert.Single(new ProblemFactsBuilder(2).ChangePeerStatus(2, peer => peer with { Links = links }).DetectProblems());

        Assert.Equal("link-lossy:A:n1-n2", problem.Id);
        Assert.Contains("50%", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Hung_disk_is_reported_also_without_resources() => Assert.Equal(
        "disk-failing:n1", Assert.Single(HostProblems.Detect(new ProblemFactsBuilder(2).Facts with { IsStateDiskHung = true })).Id);
}
