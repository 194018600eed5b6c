using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>What a configuration says: the index of the instance's name, the real service that it stands for, and its traits.</summary>
internal sealed record Definition(int Instance, int Service, InstanceTraits Traits)
{
    public static readonly string[] Names = ["a", "b"];

    public string Name => Names[Instance];

    /// <summary>Returns the scenario's definition before or after its reload; null if the instance has not been added yet.</summary>
    public static Definition? Of(Scenario scenario, bool isReloaded)
    {
        var traits = new InstanceTraits
        {
            IsExclusive = scenario.Kind == InstanceKind.Exclusive,
            ServesBothPartitions = scenario.Kind == InstanceKind.ServeBoth,
            CanProbe = scenario.CanProbe,
            IsRunByKeeper = scenario.IsRunByKeeper,
            RenameKey = "type",
        };
        return (scenario.Change, isReloaded) switch
        {
            (ConfigurationChange.Add, false) => null,
            (ConfigurationChange.AllowAllNodes, false) => new(0, 0, traits with { Only = [NodeSets.Id(0)] }),
            (ConfigurationChange.RestrictToSecondNode, true) => new(0, 0, traits with { Only = [NodeSets.Id(1)] }),
            (ConfigurationChange.Redefine, true) => new(0, 1, traits),
            (ConfigurationChange.Rename, true) => new(1, 0, traits),
            (ConfigurationChange.ToggleExclusive, true) =>
                new(0, 0, traits with { IsExclusive = !traits.IsExclusive, ServesBothPartitions = false }),
            _ => new(0, 0, traits),
        };
    }
}
