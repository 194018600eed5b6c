using Membership.KeeperContract;

namespace Membership.Keeper.Balancing;

/// <summary>A balancer as the daemon has defined it, with the rules for the time in which it does not run on this node.</summary>
/// <remarks>Immutable.</remarks>
internal sealed class ConfiguredBalancer
{
    private readonly BalancerSettings _settings;
    private readonly List<ServerSettings> _local;
    private readonly Dictionary<string, ServerCondition> _conditions;
    private readonly BalancerRules _reservation;
    private readonly BalancerRules? _serving;

    public ConfiguredBalancer(BalancerDefinition definition, BalancerSettings settings, BalancerHost host)
    {
        (Definition, _settings, _local) = (definition, settings, host.ListLocalServers(settings));
        _conditions = definition.Servers.DistinctBy(static each => each.Name).ToDictionary(static each => each.Name);
        var terms = new RuleTerms(settings);
        _reservation = BalancerRules.Reserve(terms, hasLocalServer: _local.Count > 0);
        if (settings.IsNat || _local is not [var own, ..]) return;
        var conditions = settings.Servers.Select(server => GetCondition(server.Name));

        // A fallback on the director is out of reach from here.
        var plan = definition.IsStopped ? null : PlannedServer.Plan(settings, conditions, _local).FindAll(static each => !each.IsDirector);
        _serving = BalancerRules.Serve(terms, own, plan, definition.RunsElsewhere);
    }

    public BalancerDefinition Definition { get; }

    public ServerCondition GetCondition(string server) => _conditions.GetValueOrDefault(server) ?? new ServerCondition(server);

    /// <param name="held">The names of the resources that the keeper holds.</param>
    public BalancerRules? GetIdleRules(IEnumerable<string> held) => held.Any(Definition.Addresses.Contains) ? _reservation : _serving;

    /// <summary>Returns this balancer, or a new one if the node has gained or lost the address of a server.</summary>
    public ConfiguredBalancer Refresh(BalancerHost host) =>
        host.ListLocalServers(_settings).SequenceEqual(_local) ? this : new ConfiguredBalancer(Definition, _settings, host);
}
