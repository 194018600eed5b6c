using Membership.Keeper.Addresses;
using Membership.Keeper.Processes;
using Membership.Keeper.Routers;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>
/// Finds resources that run on this node although the cluster did not start them: started at boot, by hand, or by a socket or timer, or
/// configured as one of the host's own addresses.
/// </summary>
/// <remarks>
/// A <c>process</c> resource cannot be queried, because it cannot be told apart from other instances of the same program.
/// </remarks>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class UnmanagedResourceScanner(
    string directory, InterfaceMonitor interfaces, ChildProcesses children, KeeperLog log, IReadOnlyList<IResourceType> types,
    VirtualRouters routers, TimeProvider time)
{
    private readonly UnitDropIns _dropIns = new(directory, children, log, time);
    private readonly UnitScanner _units = new(directory, children, log);
    private readonly ScriptScanner _scripts = new(directory, children, log, time);

    /// <summary>Queries the state of the targets. Those with invalid settings, or of a type that cannot be queried, are omitted.</summary>
    /// <param name="held">The resources that the cluster runs on this node. They are checked only for other ways of being started.</param>
    public async Task<ScanFindings> ScanAsync(
        IReadOnlyList<KeeperCommand.AddScanTarget> targets, IReadOnlyList<KeeperCommand.AddScanTarget> held)
    {
        var units = _units.ScanAsync(GetUnits([.. targets, .. held]));
        var scripts = _scripts.ScanAsync([.. GetScripts(targets)]);
        var others = Task.WhenAll(types.Select(type => type.ScanAsync([.. targets.Where(target => target.Type == type.Name)])));
        await Task.WhenAll(units, scripts, others);
        var states = (await units).States.Concat(await scripts).Concat(ScanAddresses(targets))
            .Concat((await others).SelectMany(static each => each));
        return new ScanFindings(states.DistinctBy(static each => each.Key).ToDictionary(), (await units).Warnings);
    }

    /// <inheritdoc cref="UnitScanner.GetLoadState"/>
    public string? GetUnitLoadState(string unit) => _units.GetLoadState(unit);

    /// <summary>Updates the systemd drop-ins for the cluster's units, meaning those configured for this node or running on it.</summary>
    public Task UpdateDropInsAsync(IEnumerable<KeeperCommand.AddScanTarget> resources) =>
        _dropIns.UpdateAsync(GetUnits(resources).Select(static each => each.Unit));

    /// <summary>Removes the systemd drop-ins when the keeper shuts down permanently.</summary>
    public Task RemoveDropInsAsync() => _dropIns.RemoveAllAsync();

    private IEnumerable<KeyValuePair<string, ScannedState>> ScanAddresses(IEnumerable<KeeperCommand.AddScanTarget> targets)
    {
        foreach (var each in targets.Where(static each => each.Type == "ip"))
        {
            if (TryParse(() => IpSettings.Parse(each.Settings)) is not ({ } address, _, var nic)) continue;
            // During a migration, the other router runs on a node. The election takes the address from it.
            var isActive = routers.Find(each.Name) is null && interfaces.FindCurrentOwner(nic, address) is not null;
            yield return new(each.Name, isActive ? ScannedState.Active : ScannedState.Inactive);
        }
    }

    private static IEnumerable<(string Name, ScriptSettings Settings)> GetScripts(IEnumerable<KeeperCommand.AddScanTarget> targets)
    {
        foreach (var each in targets.Where(static each => each.Type == "script"))
        {
            if (TryParse(() => ScriptSettings.Parse(each.Settings)) is { } settings) yield return (each.Name, settings);
        }
    }

    private static List<(string Name, string Unit)> GetUnits(IEnumerable<KeeperCommand.AddScanTarget> resources) =>
        [
            .. resources.Where(static each => each.Type == "systemd")
                .Select(each => (each.Name, TryParse(() => SystemdSettings.Parse(each.Settings))?.Unit))
                .Where(static each => each.Unit is not null)
                .Select(static each => (each.Name, each.Unit!)),
        ];

    /// <summary>Parses settings and ignores errors. Invalid settings are reported when the resource is started.</summary>
    private static T? TryParse<T>(Func<T> parse)
    {
        try
        {
            return parse();
        }
        catch (ResourceException)
        {
            return default;
        }
    }
}
