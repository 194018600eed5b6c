using Membership.Failover;

namespace Membership.Configuration;

/// <summary>The operator commands in a backup. What an operator has confirmed about the lost hosts is no part of them.</summary>
/// <param name="Resources">Every resource or copy that the cluster had, also those without a command.</param>
/// <param name="Standby">The names of the nodes in standby.</param>
public sealed record SavedCommands(IReadOnlyList<SavedResource> Resources, IReadOnlyList<string> Standby)
{
    /// <summary>The commands of a backup that has no record of them.</summary>
    public static SavedCommands Unknown { get; } = new([], []);

    /// <summary>Returns the resources and copies without a record. They may have been stopped, so a restore holds them.</summary>
    public IReadOnlyList<string> ListUnknown(ClusterConfiguration configuration) =>
        [.. configuration.Resources.Select(static spec => spec.Name).Except(Resources.Select(static each => each.Name))];

    internal IEnumerable<Operation> ListOperations(ClusterConfiguration configuration)
    {
        var nodes = configuration.Nodes.ToLookup(static node => node.Name, static node => node.Id);
        foreach (var node in Standby.SelectMany(name => nodes[name])) yield return new Operation.Standby(node, IsOn: true);
        foreach (var name in ListUnknown(configuration)) yield return new Operation.ResourceCommand(name, ResourceAction.Hold, default);
        foreach (var (name, isStopped, isHeld, movedTo, servers) in Resources)
        {
            if (isStopped) yield return new Operation.ResourceCommand(name, ResourceAction.Stop, default);
            if (isHeld) yield return new Operation.ResourceCommand(name, ResourceAction.Hold, default);
            foreach (var node in nodes[movedTo ?? ""]) yield return new Operation.ResourceCommand(name, ResourceAction.Move, node);
            foreach (var server in servers)
            {
                var mode = server.Disabled ? ServerMode.Disabled : server.Drained ? ServerMode.Drained : ServerMode.Enabled;
                var intent = new ServerIntent(server.Name, mode, server.Weight);
                yield return new Operation.ServerCommand(name, intent, SetsWeight: false);
                yield return new Operation.ServerCommand(name, intent, SetsWeight: true);
            }
        }
    }
}

/// <summary>The operator commands for one resource or copy.</summary>
/// <param name="MovedTo">The name of a node, or null.</param>
/// <param name="Servers">The servers of a balancer that differ from the configuration.</param>
public sealed record SavedResource(string Name, bool Stopped, bool Held, string? MovedTo, IReadOnlyList<SavedServer> Servers);

/// <summary>The operator commands for one server of a balancer.</summary>
/// <param name="Weight">The weight that replaces the configured one, or null.</param>
public sealed record SavedServer(string Name, bool Drained, bool Disabled, ushort? Weight);
