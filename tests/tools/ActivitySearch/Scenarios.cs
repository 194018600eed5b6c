using static Membership.ActivitySearch.ConfigurationChange;
using static Membership.ActivitySearch.InstanceKind;
using static Membership.ActivitySearch.QuorumMode;

namespace Membership.ActivitySearch;

/// <summary>The scenarios that are searched. Each combines a few kinds of fault, because all kinds together are too many.</summary>
public static class Scenarios
{
    private static readonly QuorumMode[] Pairs = [TwoNode, Witness];

    /// <summary>The families, each with the budget and the modes of its short search.</summary>
    private static readonly Family[] Families =
    [
        new(Of("disks", Budget.Of(2, crashes: 1, stalls: 1)), [TwoNode, Witness, TieBreaker, Majority], DependsOnVotes: true),
        new(Of("power-cut", Budget.Of(1, crashes: 2, stalls: 1)), [TwoNode, Majority]),
        new(Of("keepers", Budget.Of(2, crashes: 1, keeperFaults: 1)), Pairs),
        new(Of("unprobed-keepers", Budget.Of(2, crashes: 1, keeperFaults: 1)) with { CanProbe = false }, [Witness]),
        new(Of("late-reports", Budget.Of(1, keeperFaults: 1, lags: 1)), Pairs),
        new(Of("cut", Budget.Of(2, cuts: 1)) with { HasReservations = true }, [TwoNode, Majority]),
        new(Of("fencing", Budget.Of(3, confirmations: 2)) with { RepeatsEvidence = true }, Pairs, DependsOnVotes: true),
        new(Of("hold", Budget.Of(2, holds: 1, handStarts: 1)) with { HasWatchdog = true }, Pairs),
        new(Of("late-probes", Budget.Of(1, lags: 1, holds: 1, handStarts: 1)), [TieBreaker]),
        new(Of("boot", Budget.Of(2, crashes: 1, confirmations: 1)) with { StartsAtBoot = true }, Pairs),
        new(Of("departure", Budget.Of(2, crashes: 1, departures: 1)) with { RepeatsEvidence = true }, Pairs),
        new(Of("maintenance", Budget.Of(1, holds: 1, handStarts: 1, departures: 1)), [TwoNode]),
        new(Of("watchdog", Budget.Of(2, restarts: 1)) with { HasWatchdog = true }, [Witness, TieBreaker], DependsOnVotes: true),
        new(Of("client", Budget.Of(2, crashes: 1)) with { HasWatchdog = true, IsRunByKeeper = false, CanProbe = false }, [Witness]),
        new(Of("leases", Budget.Of(2, crashes: 1, keeperFaults: 1)) with { Kind = NonExclusive }, Pairs),
        new(Of("restart", Budget.Of(1, crashes: 1, stalls: 1, restarts: 1)) with { Kind = NonExclusive }, [Witness]),
        new(Of("serve-both", Budget.Of(3, crashes: 1)) with { Kind = ServeBoth }, [TwoNode]),
        new(Of("add", Budget.Of(2, handStarts: 1)) with { Change = Add }, [TwoNode]),
        new(Of("redefine", Budget.Of(2, handStarts: 1)) with { Change = Redefine }, [Witness]),
        new(Of("widen", Budget.Of(1, handStarts: 1)) with { Change = AllowAllNodes }, [Majority]),
        new(Of("rename", Budget.Of(2, crashes: 1)) with { Change = Rename, CanProbe = false }, Pairs),
        new(Of("to-exclusive", Budget.Of(2)) with { Change = ToggleExclusive, Kind = NonExclusive, HasWatchdog = true }, Pairs),
        new(
            Of("unprobed-to-exclusive", Budget.Of(2, keeperFaults: 1))
                with { Change = ToggleExclusive, Kind = NonExclusive, CanProbe = false, HasWatchdog = true },
            [Witness]),
        new(Of("from-exclusive", Budget.Of(2, crashes: 1)) with { Change = ToggleExclusive }, [Witness]),
    ];

    /// <summary>Searches that begin deep in a history, where no family's budget reaches.</summary>
    private static readonly Scenario[] Continuations =
    [
        new("forgotten-grant", TwoNode, Budget.Of(2))
        {
            Prefix = "n2 StallDisk; n1 Grant a; n1 Start a; n2 Crash; n1 Freeze; n1 Crash; n2 FormView n2",
        },
        new("forgotten-grant-of-excluded-node", TwoNode, Budget.Of(2))
        {
            Change = RestrictToSecondNode,
            Prefix = "n2 StallDisk; n1 Grant a; n1 Start a; n1 Reload; n2 Crash; n1 Freeze; n1 Crash; n2 FormView n2",
        },
        new("frozen-holder", Majority, Budget.Of(1))
        {
            Kind = NonExclusive,
            Change = ToggleExclusive,
            Prefix = "n1 Grant a; n1 Start a; n1 Freeze; n1 Crash",
        },
        new("resent-inventory", Witness, Budget.Of(2))
        {
            Kind = NonExclusive,
            Prefix = "n1 Grant a; n1 Start a; n2 FormView n2; n1 Crash",
        },
        new("stored-doubts", Majority, Budget.Of(2)) { Prefix = "n1 Hold; n3 StartByHand service1; n1 Release; n1 Crash; n2 Crash" },
        new("merged-hold", Witness, Budget.Of(2)) { Prefix = "n1 FormView n1; n1 Hold; n1 StartByHand service1" },
        new("redefined-apart", TwoNode, Budget.Of(1, handStarts: 1))
        {
            Change = Redefine,
            Prefix = "n1 Grant a; n1 Start a; n2 FormView n2; n1 FormView n1; n1 Stop a; n1 Grant a; n1 Start a",
        },
        new("renamed-apart", Witness, Budget.Of(2))
        {
            Change = Rename,
            CanProbe = false,
            Prefix = "n1 FormView n1; n1 Clear; n1 Grant a; n1 Start a",
        },
        new("departure-on-hold", TwoNode, Budget.Of(2, crashes: 1))
        {
            Kind = NonExclusive,
            Prefix = "n1 Grant a; n1 Start a; n1 Hold; n1 AnnounceRestart indefinitely; n1 Depart unprobed; n1 Exit",
        },
        new("restarted-apart", TwoNode, Budget.Of(2))
        {
            Kind = NonExclusive,
            Prefix = "n1 Grant a; n1 Start a; n1 FormView n1; n2 Crash; n2 FormView n2; n1 AnnounceRestart; n1 Exit; n1 Freeze; n1 Crash",
        },
        new("last-man", LastManStanding, Budget.Of(2, crashes: 1)) { Prefix = "n3 Grant a; n3 Start a; n2 FormView n2+n3" },
    ];

    /// <summary>The scenarios of the unit tests.</summary>
    public static IReadOnlyList<Scenario> Short { get; } =
        [.. Families.SelectMany(static family => family.ShortModes.Select(mode => family.In(mode, extraViews: 0))), .. Continuations];

    /// <summary>Every family in every mode that makes a difference to it. Two nodes get one more view than in the short search.</summary>
    public static IReadOnlyList<Scenario> Full { get; } =
    [
        .. from family in Families
           from mode in Enum.GetValues<QuorumMode>()
           where family.DependsOnVotes || family.ShortModes.Contains(mode) || mode is not (TieBreaker or LastManStanding)
           select family.In(mode, extraViews: mode is Majority or LastManStanding ? 0 : 1),
        .. Continuations,
    ];

    /// <summary>Returns a scenario that is too large to search, for random walks.</summary>
    public static Scenario Sampled(QuorumMode mode) =>
        new($"sampled/{mode}", mode, Budget.Of(7, 3, 2, 2, 1, 1, 2, 1, 2, 1, 1)) { HasReservations = true, StartsAtBoot = true };

    private static Scenario Of(string name, Budget budget) => new(name, Majority, budget);

    private sealed record Family(Scenario Template, QuorumMode[] ShortModes, bool DependsOnVotes = false)
    {
        public Scenario In(QuorumMode mode, int extraViews) =>
            Template with { Name = $"{Template.Name}/{mode}", Mode = mode, Budget = Template.Budget.Add(Cost.View, extraViews) };
    }
}
