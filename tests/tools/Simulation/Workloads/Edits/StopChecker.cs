using Membership.Failover;
using Membership.Links;
using Membership.ResourceTypes;
using Membership.Tests.Edits;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// Checks I83 and I84 from what the keepers do and what the operator has asked for. It uses nothing that the daemons report.
/// </summary>
internal sealed class StopChecker(SimulatedCluster world) : IServiceModel
{
    private readonly Dictionary<(string Type, string Settings), Service> _services = [];

    /// <summary>The intent at the last rest, and each later one.</summary>
    private readonly List<OperatorIntent> _intents = [];

    /// <summary>The things whose restart was requested, and that have not stopped on each host since.</summary>
    private readonly HashSet<(string Thing, SimulatedHost Host)> _restarts = [];

    /// <summary>The form of what it needs on which each service was last started on each host.</summary>
    private readonly Dictionary<(Service User, SimulatedHost Host), Service?> _supports = [];

    /// <summary>The services that a keeper has given up. They keep running, but their host no longer lists them.</summary>
    private readonly HashSet<(Service, SimulatedHost)> _abandoned = [];

    /// <summary>The last move under each name. A name that returns by a rollback still has it, whatever its successor was told.</summary>
    private readonly Dictionary<string, NodeId> _movesByName = [];

    private HashSet<ulong> _heldAtRest = [];

    /// <summary>The host that has had a fault since the last rest. That fault may be the cause of any stop.</summary>
    public SimulatedHost? FaultyHost { get; set; }

    public bool HasFault => FaultyHost is not null;

    public void OnIntent(OperatorIntent intent)
    {
        _intents.Add(intent);
        foreach (var service in intent.File) _services.TryAdd((service.Type, service.Settings), service);
    }

    /// <summary>A restart also concerns what is still running under the service's name.</summary>
    public void OnRestartRequested(Service service)
    {
        _restarts.UnionWith(world.Hosts.Select(host => (service.Thing, host)));
        AllowRestarts((_, spec) => spec.ConfiguredName == service.Name);
    }

    public void OnMoveRequested(string name, NodeId target) => _movesByName[name] = target;

    public void OnRest()
    {
        // The table keeps no settings for a grant whose lease has ended, so a rollback does not cancel the restart of one that returns.
        AllowRestarts((host, spec) => host == FaultyHost && _intents.Exists(intent => intent.File.Exists(
            service => service.Name == spec.ConfiguredName && (service.Type, service.Settings) != (spec.Type, spec.Settings))));
        _intents.RemoveRange(0, _intents.Count - 1);
        FaultyHost = null;
        var processes = world.Hosts.SelectMany(static host => host.ListProcesses());
        _heldAtRest = [.. processes.Where(each => _intents[0].Held.Contains(each.Spec.ConfiguredName)).Select(each => each.StartNumber)];
    }

    public IReadOnlyList<ResourceClaim> ResolveClaims(ResourceSpec spec) =>
        Describe(spec).Disk is { } disk ? [MountSettings.ClaimFileSystem(disk)] : [];

    public bool LooksActive(SimulatedHost host, ResourceSpec spec) => Describe(spec) is var probed
        && host.ListProcesses().Select(each => Describe(each.Spec)).Any(
            running => (running.Type, running.Thing, running.Disk) == (probed.Type, probed.Thing, probed.Disk));

    public void OnStarting(SimulatedHost host, ResourceSpec spec, ulong startNumber)
    {
        var service = Describe(spec);
        _supports[(service, host)] = host.ListProcesses()
            .Where(each => each.Spec.Name == spec.With || spec.WithCopy.Contains(each.Spec.ConfiguredName))
            .Select(each => Describe(each.Spec)).FirstOrDefault();
        foreach (var other in world.Hosts)
        {
            foreach (var (running, _) in other.ListProcesses())
            {
                var rival = Describe(running);
                var isSameThing = rival.Thing == service.Thing && (service.Disk is null ? service.IsExclusive : other == host);
                if (isSameThing || (service.Disk is not null && rival.Disk == service.Disk))
                    throw new InvariantViolationException(
                        "I84", $"node {host.Id} starts {spec.Name} while node {other.Id} uses the same thing as {running.Name}");
            }
        }
    }

    public void OnStopping(SimulatedHost host, ResourceSpec spec, ulong startNumber)
    {
        var service = Describe(spec);
        if (HasFault) return;
        if (host.ListProcesses().FirstOrDefault(each => Uses(host, Describe(each.Spec), service)).Spec is { } user)
            throw Violation(host, spec, $"under {user.Name}");
        if (_heldAtRest.Contains(startNumber) && _intents.TrueForAll(intent => intent.Held.Contains(spec.ConfiguredName)))
            throw Violation(host, spec, "although it is on hold");
        if (!HasCause(host, spec)) throw Violation(host, spec, "although nothing asks for that");
        if (host.ListProcesses().Select(each => Describe(each.Spec)).All(each => each == service || each.Thing != service.Thing))
            _restarts.Remove((service.Thing, host));
    }

    public void OnAbandoned(SimulatedHost host, ResourceSpec spec)
    {
        _abandoned.Add((Describe(spec), host));
        if (!HasFault && _intents.TrueForAll(intent => intent.File.Exists(service => service.Name == spec.ConfiguredName)))
            throw new InvariantViolationException("I83", $"node {host.Id} forgets {spec.Name}, which is configured");
    }

    public Service Describe(ResourceSpec spec) => _services[(spec.Type, spec.Settings)];

    private static InvariantViolationException Violation(SimulatedHost host, ResourceSpec spec, string how) =>
        new("I83", $"node {host.Id} stops {spec.Name} {how}");

    private void AllowRestarts(Func<SimulatedHost, ResourceSpec, bool> isConcerned) => _restarts.UnionWith(
        from host in world.Hosts
        from process in host.ListProcesses()
        where isConcerned(host, process.Spec)
        select (Describe(process.Spec).Thing, host));

    /// <summary>A service that is not exclusive may run in two forms for a while. Its user needs the one on which it was started.</summary>
    private bool Uses(SimulatedHost host, Service user, Service support) => user.Needs == support.Thing
        && (_supports.GetValueOrDefault((user, host)) is not { } used || used == support
            || (!_abandoned.Contains((used, host)) && host.ListProcesses().All(each => Describe(each.Spec) != used)));

    private bool HasCause(SimulatedHost host, ResourceSpec spec)
    {
        var running = Describe(spec);
        if (_restarts.Contains((running.Thing, host)) || _intents.Exists(intent => AsksForStop(intent, host, spec))) return true;
        if (_movesByName.GetValueOrDefault(spec.ConfiguredName, host.Id) != host.Id) return true;
        if (running.Needs is null) return false;

        // A service that is not exclusive may run in two forms for a while, and this one may be using either.
        var supports = host.ListProcesses().Where(each => Describe(each.Spec).Thing == running.Needs).ToList();
        return supports.Count == 0 || supports.Exists(support => HasCause(host, support.Spec));
    }

    private bool AsksForStop(OperatorIntent intent, SimulatedHost host, ResourceSpec spec)
    {
        var running = Describe(spec);

        // A rename asks for no stop, unless it meets another change.
        var configured = intent.File.Find(service => service.Name == spec.ConfiguredName)
            ?? (_intents.Count == 2 && intent.FindByThing(running.Thing) is { } renamed
                && !_intents[0].File.Exists(service => service.Name == renamed.Name) ? renamed : null);
        return configured is null || (configured.Type, configured.Settings) != (spec.Type, spec.Settings)
            || intent.Stopped.Contains(running.Thing) || intent.Vacated.Contains(host.Id)
            || intent.Moves.GetValueOrDefault(running.Thing, host.Id) != host.Id;
    }
}
