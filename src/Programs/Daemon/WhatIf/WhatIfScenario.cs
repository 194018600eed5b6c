using Membership.Failover;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.WhatIf;

/// <summary>A parsed what-if scenario, grouped by kind of event.</summary>
/// <param name="Lost">The members that fail or are partitioned away.</param>
/// <param name="Rejoining">The nodes that rejoin.</param>
/// <param name="LosesWitness">True if the witness's votes are lost.</param>
/// <param name="Operations">The operator commands, in request order.</param>
/// <param name="Notes">Messages about effects that the simulation result would not otherwise show.</param>
internal sealed record WhatIfScenario(
    IReadOnlySet<NodeId> Lost,
    IReadOnlySet<NodeId> Rejoining,
    bool LosesWitness,
    IReadOnlyList<Operation> Operations,
    IReadOnlyList<string> Notes)
{
    /// <summary>True if nothing fails, returns or is reconfigured.</summary>
    public bool HasOnlyCommands { get; private init; }

    /// <summary>The configuration file that all members would use, or null to keep the active configuration.</summary>
    public Proto.SupposedFile? ProposedFile { get; private init; }

    /// <summary>The lost nodes that lose power. The others are only partitioned.</summary>
    public IReadOnlySet<NodeId> NodesWithoutPower { get; private init; } = new SortedSet<NodeId>();

    /// <summary>The cables that are pulled.</summary>
    public IReadOnlyList<(NodeId Node, string Link)> PulledCables { get; private init; } = [];

    /// <summary>The pairs of nodes that lose contact. <see cref="TieForecast"/> decides which of them are lost.</summary>
    public IReadOnlyList<(NodeId One, NodeId Other)> BrokenPaths { get; private init; } = [];

    /// <summary>The nodes that pause, and for how long. <see cref="PauseForecast"/> decides which of them are lost.</summary>
    public IReadOnlyList<(NodeId Node, TimeSpan Duration)> Pauses { get; private init; } = [];

    /// <summary>Builds a scenario from the events in a what-if request.</summary>
    /// <param name="suppositions">The hypothetical events.</param>
    /// <param name="findNode">Resolves a node id, and throws if the node does not exist.</param>
    /// <param name="getRemainingLinks">
    /// Returns the links over which a node stays reachable when the given links fail. Throws if the node has no such link.
    /// </param>
    /// <param name="nameOf">Returns the name of a node.</param>
    public static WhatIfScenario Parse(
        IEnumerable<Proto.Supposition> suppositions,
        Func<uint, NodeId> findNode,
        Func<NodeId, IReadOnlyCollection<(NodeId Node, string Link)>, IReadOnlyList<string>> getRemainingLinks,
        Func<NodeId, string> nameOf)
    {
        SortedSet<NodeId> lost = [], rejoining = [];
        List<Operation> operations = [];
        List<(NodeId Node, string Link)> failedLinks = [];
        List<(NodeId Node, TimeSpan Duration)> pauses = [];
        List<(NodeId One, NodeId Other)> paths = [];
        List<string> notes = [];
        var losesWitness = false;
        var count = 0;
        Proto.SupposedFile? file = null;
        foreach (var supposition in suppositions)
        {
            count++;
            switch (supposition.WhatCase)
            {
                case Proto.Supposition.WhatOneofCase.Power: lost.Add(findNode(supposition.Power)); break;
                case Proto.Supposition.WhatOneofCase.Back: rejoining.Add(findNode(supposition.Back)); break;
                case Proto.Supposition.WhatOneofCase.Witness: losesWitness = true; break;
                case Proto.Supposition.WhatOneofCase.File: file = supposition.File; break;
                case Proto.Supposition.WhatOneofCase.Standby:
                    operations.Add(new Operation.Standby(findNode(supposition.Standby.Node), supposition.Standby.Standby));
                    break;
                case Proto.Supposition.WhatOneofCase.Act:
                    operations.Add(new Operation.ResourceCommand(
                        supposition.Act.Name, (ResourceAction)supposition.Act.Action,
                        supposition.Act.Node == 0 ? default : findNode(supposition.Act.Node)));
                    break;
                case Proto.Supposition.WhatOneofCase.Cable:
                    failedLinks.Add((findNode(supposition.Cable.Node), supposition.Cable.Link));
                    break;
                case Proto.Supposition.WhatOneofCase.Path:
                    paths.Add((findNode(supposition.Path.Node), findNode(supposition.Path.OtherNode)));
                    break;
                case Proto.Supposition.WhatOneofCase.Pause:
                    var milliseconds = Math.Min(supposition.Pause.DurationMs, uint.MaxValue);
                    pauses.Add((findNode(supposition.Pause.Node), TimeSpan.FromMilliseconds(milliseconds)));
                    break;
                default: break;   // ignore event types from a newer client
            }
        }

        SortedSet<NodeId> withoutPower = [.. lost];
        foreach (var node in failedLinks.Select(static each => each.Node).Distinct())
        {
            var remainingLinks = getRemainingLinks(node, failedLinks);
            if (remainingLinks.Count == 0) lost.Add(node);
            notes.Add(remainingLinks.Count == 0
                ? $"{nameOf(node)} has no link left and is isolated."
                : $"{nameOf(node)} stays in the cluster: it is still reachable on link "
                  + $"{string.Join(" and ", remainingLinks)}{(remainingLinks.Count == 1 ? ", with no redundancy left" : "")}.");
        }

        return new WhatIfScenario(lost, rejoining, losesWitness, operations, notes)
        {
            HasOnlyCommands = operations.Count == count,
            ProposedFile = file,
            Pauses = pauses,
            NodesWithoutPower = withoutPower,
            PulledCables = [.. failedLinks.Distinct()],
            BrokenPaths = paths.FindAll(static path => path.One != path.Other),
        };
    }
}
