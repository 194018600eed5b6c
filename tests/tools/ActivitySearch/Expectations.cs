using static Membership.ActivitySearch.QuorumMode;

namespace Membership.ActivitySearch;

/// <summary>
/// Histories in which the table must not wait longer than the design says, and those in which the design asks for more caution than the
/// invariants do.
/// </summary>
public static class Expectations
{
    private const string RunsOnN1 = "n1 Grant a; n1 Start a";
    private const string LosesN1 = RunsOnN1 + "; n2 FormView n2+n3; n2 Clear";

    public static IReadOnlyList<Expectation> All { get; } =
    [
        new(In("failover-needs-no-probe", Majority), $"{LosesN1}; not n2 Grant a; n2 ConfirmDown n1; n2 Grant a; n2 Start a"),
        new(In("lease-ends-non-exclusive", Majority) with { Kind = InstanceKind.NonExclusive }, $"{LosesN1}; n2 Grant a; n2 Start a"),
        new(In("watchdog-ends-lost-grant", Majority) with { HasWatchdog = true }, $"{LosesN1}; n2 ExpireWatchdog n1; n2 Grant a"),
        new(In("handover-before-clear", Majority), $"{RunsOnN1}; n1 FormView n1+n2; n1 Stop a; n2 Grant a; n2 Start a"),
        new(In("one-hanging-disk", Majority), "n3 StallDisk; n1 Grant a; n1 Start a"),
        new(
            In("two-node-needs-own-disk-only", TwoNode),
            "n2 StallDisk; n1 Grant a; n1 Start a; n1 Stop a; n2 Grant a; not n2 Start a"),
        new(
            In("departure-needs-no-fencing", TwoNode),
            $"{RunsOnN1}; n1 Stop a; n1 Depart probed; n1 Exit; n2 FormView n2; n2 Grant a; n2 Start a; n2 Clear"),
        new(
            In("departure-ends-unused-grant", TwoNode),
            "n1 Grant a; n1 Depart probed; n1 Exit; n2 FormView n2; n2 Clear; n2 Grant a"),
        new(
            In("departure-is-recalled", TwoNode) with { RepeatsEvidence = true },
            "n1 Depart probed; n1 Exit; n2 FormView n2; n2 Crash; n2 FormView n2; not n2 Clear; n2 RepeatEvidence; n2 Clear; n2 Grant a"),
        new(
            In("departure-during-hold", TwoNode),
            "n1 Hold; n1 Depart probed; n1 Exit; n2 FormView n2; n2 Clear; n2 Release; n2 Grant a"),
        new(
            In("addition-waits-for-departed-node", Majority) with { Change = ConfigurationChange.Add },
            "n3 Depart unprobed; n3 Exit; n1 FormView n1+n2; n1 Clear; n1 Reload; n2 BeginProbe; not n1 Grant a; n1 SkipProbe n3; "
            + "n1 Grant a"),
        new(
            In("only-limits-probes", Majority) with { Change = ConfigurationChange.AllowAllNodes },
            "n3 Crash; n1 FormView n1+n2+n3; n1 Clear; n1 Grant a"),
        new(
            In("voter-is-not-waited-for", Majority),
            "n3 Freeze; n3 Crash; n1 FormView n1+n2+n3; n1 Clear; not n3 Grant a; n1 Grant a"),
        new(
            In("voter-is-probed-once-it-answers", Majority),
            "n3 Lag; n3 Crash; n3 Freeze; n3 Thaw; n1 FormView n1+n2+n3; n1 Clear; n3 Deliver; n3 Deliver; n3 Deliver; not n1 Grant a"),
        new(
            In("non-exclusive-copies-do-not-block", Majority) with { Kind = InstanceKind.NonExclusive },
            "n1 StartByHand service1; n2 StartByHand service1; n1 BeginProbe; n2 BeginProbe; n3 Grant a"),
        new(
            In("copy-is-adopted", Majority),
            "n2 StartByHand service1; n2 BeginProbe; not n1 Grant a; n2 Grant a; n2 Start a; n2 Stop a; n1 Grant a"),
        new(
            In("serve-both-waits-for-parted", TwoNode) with { Kind = InstanceKind.ServeBoth },
            $"{RunsOnN1}; n2 FormView n2; not n2 Grant a; n2 Part; n2 Grant a; n2 Start a"),
        new(
            In("old-grant-does-not-return", Majority),
            $"{RunsOnN1}; n3 PowerOff; n1 FormView n1+n2; n1 Stop a; n2 FormView n2+n3; n2 Clear; n3 BeginProbe; n2 Grant a"),
        new(
            In("exclusive-until-keeper-confirms", Majority) with { Change = ConfigurationChange.ToggleExclusive },
            $"{RunsOnN1}; n1 Reload; n2 FormView n2+n3; n2 Clear; not n2 Grant a; n1 FormView n1+n2+n3; n1 ConfirmExclusivity a; "
            + "n2 FormView n2+n3; n2 Clear; n2 Grant a"),
        new(
            In("node-alone-may-have-acted", TwoNode) with { CanProbe = false },
            "n2 Grant a; n2 Decline a; n1 FormView n1; n2 Freeze; n2 Crash; n1 FormView n1+n2; n1 Clear; not n1 Grant a; n2 Thaw; "
            + "n1 Grant a"),
        new(
            In("merge-unites-claims", Majority) with { CanProbe = false, HasWatchdog = true },
            "n1 StallDisk; n1 FormView n1+n3; n1 Clear; n1 Grant a; n1 Crash; n1 FormView n1+n2; n2 FormView n2+n3; n2 Clear; "
            + "not n2 Grant a; n2 ExpireWatchdog n1; not n2 Grant a; n2 ConfirmDown n1; n2 Grant a"),
        new(
            In("merge-voids-evidence", LastManStanding),
            "n1 StallDisk; n1 FormView n1+n3; n1 Crash; n1 FormView n1+n2; n1 FormView n1; n1 ConfirmDown n2; n1 FormView n1+n3; n1 Clear; "
            + "n3 BeginProbe; not n1 Grant a; n1 ConfirmDown n2; n1 Grant a"),
        new(
            In("missed-grant-voids-evidence", Witness),
            "n1 FormView n1; n1 ConfirmDown n2; n2 FormView n2; n1 FormView n1; n1 Clear; not n1 Grant a; n1 ConfirmDown n2; n1 Grant a"),
        new(
            In("pending-grant-becomes-durable", Majority)
                with { Kind = InstanceKind.NonExclusive, Change = ConfigurationChange.ToggleExclusive },
            "n1 Grant a; n1 Reload; n1 Start a"),
        new(
            In("addition-after-missed-grant", Witness) with { CanProbe = false, Change = ConfigurationChange.Add },
            "n2 FormView n2; n1 FormView n1; n1 Clear; n1 Reload; not n1 Grant a; n1 ConfirmDown n2; n1 Grant a"),
    ];

    private static Scenario In(string name, QuorumMode mode) => new(name, mode, Budget.Ample);
}
