using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Simulation.Workloads;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation.Serving;

/// <summary>
/// Histories after which the survivors serve (I113), similar ones after which they must wait (I114, I115), and the ways out (I117).
/// </summary>
public sealed class ServingTests(ITestOutputHelper output)
{
    private const string Pair = "quorum two-node;wait-for-all yes";
    private const string Witness = "quorum witness";
    private const string Copies = ";copies yes";

    [Theory]
    [InlineData(Pair, "shutdown node=2;restart node=1")]
    [InlineData(Pair + Copies, "shutdown node=2;restart node=1 for=3")]
    [InlineData(Pair, "hang node=2;restart node=1;restart node=1")]
    [InlineData(Pair + ";proof none", "power-loss node=2;restart node=1")]
    [InlineData(Pair, "power-loss node=2;crash node=1 for=0.2")]
    [InlineData(Pair + Copies, "power-loss node=2;restart node=1 after=0.5")]
    [InlineData(Witness, "blackout fates=hb")]
    [InlineData(Witness, "hang node=1;restart node=2 after=2")]
    [InlineData(Witness + ";uneven-disks yes", "cluster-stop fates=sb witness-too=yes")]
    [InlineData(Witness + ";uneven-disks yes;proof none", "cluster-stop fates=bs")]
    [InlineData(Witness + ";uneven-disks yes;proof none", "cluster-stop fates=sb")]
    [InlineData("proof bmc", "blackout fates=obb")]
    [InlineData("proof none" + Copies, "one-by-one order=321 fates=obb")]
    public void Survivors_serve(string settings, string steps) => Assert.Equal(nameof(Verdict.Serves), Play(settings, steps));

    [Theory]
    [InlineData(Pair, "kill node=1;cut node=1 after=1;boot node=1 after=1;power-loss node=2", Verdict.StartsAlone)]
    [InlineData(Pair, "shutdown node=2;stop node=1;boot node=1", Verdict.StartsAlone)]
    [InlineData(Pair, "hang node=2;reboot node=1", Verdict.StartsAlone)]
    [InlineData(Pair + ";wait-for-all-timeout 3", "blackout fates=hb", Verdict.NoProof)]
    [InlineData("proof none", "blackout fates=obb", Verdict.NoProof)]
    [InlineData(Witness + ";proof bmc", "shutdown node=2;blackout fates=ob", Verdict.WitnessVotedLast)]
    [InlineData(Pair + ";wait-for-all-timeout 3", "one-by-one order=12 fates=hb", Verdict.StoppedCleanly)]
    [InlineData(Witness + Copies, "cluster-stop fates=bo witness-too=yes", Verdict.WitnessRestarted)]
    [InlineData(Witness + Copies, "witness-restart;cut node=2 after=1.654", Verdict.WitnessRestarted)]
    public void Survivors_wait(string settings, string steps, Verdict wait) => Assert.Equal($"{wait}", Play(settings, steps));

    [Theory]
    [InlineData(Witness, "cluster-stop fates=bo witness-too=yes", "WitnessRestarted and a statement")]
    [InlineData(Witness, "blackout fates=ob witness-too=yes", "WitnessRestarted and a statement")]
    [InlineData(Witness, "witness-restart;kill node=2 after=0.9", "WitnessRestarted and a statement")]
    [InlineData(Pair, "blackout fates=ob", "StartsAlone and a statement")]
    [InlineData(Witness, "power-loss node=2;blackout fates=ob witness-too=yes", "DataIsElsewhere and a false statement")]
    [InlineData(Pair, "power-loss node=2;blackout fates=ob", "DataIsElsewhere and a false statement")]
    public void Statement_starts_the_database_and_is_checked_when_the_node_returns(string settings, string steps, string outcome) =>
        Assert.Equal(outcome, Play(settings + Copies + ";- stayed-down", steps));

    [Theory]
    [InlineData("proof none", "hang node=1", "NoProof ConfirmDown")]
    [InlineData(Pair + ";proof none", "standby node=2;hang node=1", "AllInStandby BringOnline ConfirmDown")]
    [InlineData(Pair, "standby node=2;hang node=1", "AllInStandby BringOnline")]
    [InlineData(Pair + ";wait-for-all-timeout 3", "one-by-one order=12 fates=hb", "StoppedCleanly Fence")]
    [InlineData(Pair + Copies, "blackout fates=ob", "StartsAlone CancelWaitForAll StateStayedDown")]
    [InlineData(Witness + Copies, "power-loss node=2;blackout fates=ob", "DataIsElsewhere LoseWrites")]
    [InlineData("quorum majority", "power-loss node=2;power-loss node=3", "NoMajority OverrideQuorum")]
    [InlineData(Witness, "witness-off;power-loss node=2", "NoMajority OverrideQuorum")]
    [InlineData(Witness + Copies, "witness-off;power-loss node=2", "NoMajority OverrideQuorum StateStayedDown")]
    public void Advice_leads_to_service_without_the_failed_host(string settings, string steps, string outcome) =>
        Assert.Equal(outcome, Play(settings + ";- advice", steps));

    [Fact]
    public void Survivors_of_a_stop_of_the_whole_cluster_serve_or_are_in_a_named_wait()
    {
        var (campaign, interval) = (new Campaign(Plan.FromSeed(0), output.WriteLine), SeedCount.Choose(brief: 101, deep: 1));

        campaign.Run(StopEnumeration.ListPlans((ulong)TestSeedSource.Next()).Where((_, index) => index % interval == 0), jobs: 1);

        Assert.True(campaign.HasPassed, "the output has the failed plans");
    }

    private static string? Play(string settings, string steps)
    {
        var lines = settings.Split(';').Concat(steps.Split(';').Select(static step => $"- step do={step}"));
        var result = SimulationRun.Execute(Plan.Parse($"seed 1\nworkloads serving\n{string.Join('\n', lines)}"));
        Assert.Null(result.Violation);
        return result.Outcome;
    }
}
