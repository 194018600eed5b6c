using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Scans;

/// <summary>
/// Finds resources that run on this node although the cluster did not start them: started at boot, by hand, or by a socket or timer, or
/// configured as one of the host's own addresses.
/// </summary>
internal sealed class UnmanagedResourceScanner(IReadOnlyList<IResourceType> types, ProbeWarnings warnings)
{
    /// <summary>Queries the state of the targets. Those with invalid settings, or of a type that cannot be queried, are omitted.</summary>
    /// <param name="held">The resources that the cluster runs on this node. They are checked only for other ways of being started.</param>
    public async Task<ScanFindings> ScanAsync(
        IReadOnlyList<KeeperCommand.AddScanTarget> targets, IReadOnlyList<KeeperCommand.AddScanTarget> held)
    {
        // Addresses go last, so that their result does not age while the programs of other types run.
        var byAddress = types.ToLookup(static type => type.Descriptor.IsAddress);
        var others = await Task.WhenAll(byAddress[false].Select(ScanTypeAsync));
        var addresses = await Task.WhenAll(byAddress[true].Select(ScanTypeAsync));
        var states = others.Concat(addresses).SelectMany(static each => each).DistinctBy(static each => each.Key).ToDictionary();
        return new ScanFindings(states, [.. types.SelectMany(static type => type.ScanWarnings).Distinct(), .. warnings.Retain(states)]);

        Task<IReadOnlyDictionary<string, ScannedState>> ScanTypeAsync(IResourceType type) =>
            type.ScanAsync(Select(type, type.ScansHeldResources ? [.. targets, .. held] : targets));
    }

    /// <inheritdoc cref="IResourceType.ProbeAsync"/>
    public Task<ScannedState> ProbeAsync(KeeperCommand.AddScanTarget target) =>
        types.FirstOrDefault(type => type.Descriptor is { StopsByProgram: true } descriptor && descriptor.Name == target.Type)
            ?.ProbeAsync(target) ?? Task.FromResult(ScannedState.Unknown);

    /// <inheritdoc cref="IResourceType.UpdateHostAsync"/>
    public Task UpdateHostAsync(IReadOnlyList<KeeperCommand.AddScanTarget> resources) =>
        Task.WhenAll(types.Select(type => type.UpdateHostAsync(Select(type, resources))));

    /// <inheritdoc cref="IResourceType.RestoreHostAsync"/>
    public Task RestoreHostAsync() => Task.WhenAll(types.Select(static type => type.RestoreHostAsync()));

    private static List<KeeperCommand.AddScanTarget> Select(IResourceType type, IEnumerable<KeeperCommand.AddScanTarget> resources)
    {
        var name = type.Descriptor.Name;
        return [.. resources.Where(each => each.Type == name)];
    }
}
