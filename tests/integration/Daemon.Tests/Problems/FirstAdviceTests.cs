using Membership.Daemon.Outlooks;
using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.Failover.Tests;
using Membership.Quorum;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests that the first advice covers a dead host as well as one that is only cut off, and announces a fencing.</summary>
public sealed class FirstAdviceTests
{
    private const string Repair =
        "Bring n1 back: repair the host or its network if necessary, and start the daemon (`systemctl start membershipd` on n1). "
        + "If you cannot, ";

    private const string PowerOff =
        "try the services from a client: while they answer, only the network to n1 has failed, so leave the power on. "
        + "Otherwise power off n1. Only then run ";

    private const string Warning = "; any earlier, that causes split brain";

    [Theory]
    [InlineData("db exclusive prefer=1", false, $"{PowerOff}`mbr node confirm-down n1`{Warning}")]
    [InlineData("db exclusive prefer=1", true, $"{PowerOff}`mbr node confirm-down n1`, then `mbr resource release db`{Warning}")]
    [InlineData("db only=1", false, "allow db another node in the configuration, under only: or apart: (`mbr why db`)")]
    public void Lost_owner_is_repaired_or_done_without(string resources, bool isHeld, string otherwise)
    {
        var lab = FailoverTestCluster.CreateFormed(3, resources);
        lab.RunForSeconds(15);
        if (isHeld) lab.ActOnResource("db", ResourceAction.Hold);
        lab.FormViews([2, 3]);
        lab.RunForSeconds(30);

        var problem = DetectOutage(lab);

        var first = problem.Outlook!.Remedies[0];
        Assert.Equal((Repair + otherwise, "systemctl start membershipd", "n1"), (first.Text, first.Command, first.On));
        Assert.Equal($"{first.Text}.", problem.NextStep);
    }

    [Fact]
    public void Pair_that_restarts_without_a_host_ends_both_of_its_waits()
    {
        var advice = Describe(new Remedy(RemedyKind.CancelWaitForAll) { Absent = [NodeIdAt(0)] });

        Assert.Equal($"{Repair}{PowerOff}`mbr quorum cancel-wait-for-all`, then `mbr node confirm-down n1`{Warning}", advice);
    }

    [Fact]
    public void Quorum_is_overridden_only_if_neither_the_witness_nor_the_node_can_be_repaired()
    {
        var advice = Describe(
            new Remedy(RemedyKind.StartWitness), new Remedy(RemedyKind.OverrideQuorum) { Absent = [NodeIdAt(0)], Argument = "1" });

        Assert.StartsWith("Start membership-witness", advice, StringComparison.Ordinal);
        Assert.Contains(
            $"{Repair}{PowerOff}`mbr quorum set-expected 1`, then `mbr node confirm-down n1`. That is for good", advice,
            StringComparison.Ordinal);
    }

    [Fact]
    public void Fence_device_that_answers_is_preferred_to_a_confirmation() => Assert.Equal(
        $"{Repair}fence n1; its host loses power (`mbr fence off n1 --yes n1`)",
        Describe(new Remedy(RemedyKind.Fence, NodeIdAt(0)), new Remedy(RemedyKind.ConfirmDown, NodeIdAt(0))));

    [Fact]
    public void First_advice_never_gives_up_writes() => Assert.DoesNotContain(
        "If you cannot", Describe(new Remedy(RemedyKind.LoseWrites, NodeIdAt(1), "db")), StringComparison.Ordinal);

    [Theory]
    [InlineData(WaitStep.FencingDelay, "n1 is about to be fenced, which cuts its power: ")]
    [InlineData(WaitStep.Fencing, "n1 is being fenced, which cuts its power: ")]
    [InlineData(WaitStep.Watchdog, "n1 is about to be reset")]
    public void Fencing_is_announced(WaitStep step, string expected) =>
        Assert.StartsWith(expected, CreateMapper().ToProto(Within(step)).Text, StringComparison.Ordinal);

    [Fact]
    public void Retry_that_waits_for_a_repair_is_never_an_ordinary_start()
    {
        var lab = FailoverTestCluster.CreateFormed(3, "data exclusive device=/dev/a:/a prefer=1; db exclusive unit=db with=data");
        lab.RunForSeconds(15);
        BlockedStates.All["shell on the disk"].Enter(lab);

        lab.ActOnResource("db", ResourceAction.Hold);
        lab.ActOnResource("db", ResourceAction.Clear);
        lab.RunForSeconds(1);

        var outlook = DetectOutage(lab).Outlook!;
        Assert.Equal("", outlook.Text);
        Assert.Equal(["free-disk", "release"], outlook.Remedies.Select(static remedy => remedy.Code));
    }

    private static Problem DetectOutage(FailoverTestCluster lab) => Assert.Single(
        OutageProblems.Detect(new ProblemFactsBuilder(3) { Resources = lab[2].Failover.State, ResourceTime = lab.Now }.Facts));

    private static OutlookMapper CreateMapper() => new(static node => $"n{node}", default);

    private static string Describe(params Remedy[] others) =>
        CreateMapper().ToProto(new Outlook.Needs([.. Remedy.BringBack(NodeIdAt(0)), .. others])).Remedies[0].Text;
}
