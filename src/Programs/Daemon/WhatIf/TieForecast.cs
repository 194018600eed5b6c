using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.Witness;

namespace Membership.Daemon.WhatIf;

/// <summary>Predicts which nodes continue when running nodes lose contact with each other.</summary>
/// <param name="configuration">The active configuration.</param>
/// <param name="quorum">The input of the current quorum decision.</param>
/// <param name="forecast">The resources; null if there are none.</param>
/// <param name="withoutCarrier">For each node, the addresses that lose their carrier in the scenario.</param>
/// <param name="reachesWitness">Returns false for a node that loses its route to the witness in the scenario.</param>
internal sealed class TieForecast(
    ClusterConfiguration configuration, QuorumInput quorum, Forecast? forecast, ILookup<NodeId, string> withoutCarrier,
    Func<NodeId, bool> reachesWitness)
{
    /// <summary>Returns the scenario in which the nodes that lose the tie are lost, and no others that have power.</summary>
    public WhatIfScenario Resolve(WhatIfScenario scenario)
    {
        var running = quorum.Present.Select(static present => present.Node).Union(scenario.Rejoining)
            .Except(scenario.NodesWithoutPower).Order().ToList();
        var connected = running.Except(scenario.Lost).ToList();
        var paths = scenario.BrokenPaths.Where(path => connected.Contains(path.One) && connected.Contains(path.Other)).ToList();
        if (running is [var low, var high] && (connected.Count < 2 || paths.Count > 0)
            && FindWinnerOfPair(low, high, scenario) is var (winner, reason))
        {
            return scenario with
            {
                Lost = new SortedSet<NodeId>(scenario.Lost.Union(running).Except([winner])),
                Notes = [.. scenario.Notes, $"{configuration.NameOf(winner)} continues: {reason}."],
            };
        }

        if (paths.Count == 0) return scenario;
        var rings = FormRings(connected, paths);
        var quorate = rings.FindAll(each => IsQuorate(each, scenario));
        var chosen = quorate.Count > 1 && configuration.Quorum.Witness is { } witness ? AskWitness(witness, quorate) : null;
        var ring = chosen ?? quorate.FirstOrDefault() ?? rings[0];
        var excluded = connected.Except(ring).ToList();
        var notes = excluded.Select(node => $"{configuration.NameOf(node)} is left out, because all members must reach each other.");
        return scenario with { Lost = new SortedSet<NodeId>(scenario.Lost.Union(excluded)), Notes = [.. scenario.Notes, .. notes] };
    }

    /// <summary>Returns the best ring, then the best ring of the remaining nodes, and so on.</summary>
    private List<IReadOnlyList<NodeId>> FormRings(List<NodeId> nodes, List<(NodeId One, NodeId Other)> brokenPaths)
    {
        var votes = configuration.Nodes.ToDictionary(static node => node.Id, static node => node.Votes);
        var hasTieBreaker = configuration.Quorum.TieBreaker != TieBreakerKind.None;
        var remaining = nodes.ToDictionary(static node => node, node => hasTieBreaker ? NodeRank.None : GetRank(node));
        List<IReadOnlyList<NodeId>> rings = [];
        while (remaining.Count > 0 && MembershipForecast.FindBestRing(votes, remaining, brokenPaths) is { Count: > 0 } ring)
        {
            rings.Add(ring);
            foreach (var node in ring) remaining.Remove(node);
        }

        return rings;
    }

    private (NodeId Node, string Reason)? FindWinnerOfPair(NodeId low, NodeId high, WhatIfScenario scenario)
    {
        var quorate = new[] { low, high }.Where(node => IsQuorate([node], scenario)).ToList();
        if (quorate.Count < 2) return quorate is [var only] ? (only, "only it can keep quorum") : null;
        if (configuration.Quorum.Witness is { } witness)
            return AskWitness(witness, [[low], [high]]) is [var chosen] ? (chosen, "both nodes reach the witness, which prefers it") : null;
        if (forecast?.FindFirstToFence(low, high, withoutCarrier) is { } first)
            return (first, "it has the earlier turn to fence. This assumes that it still reaches the fence devices");
        return scenario.Lost.Overlaps(quorate)
            ? null
            : (GetRank(high) > GetRank(low) ? high : low, "both nodes keep quorum, and the forecast shows only this one");
    }

    private bool IsQuorate(IReadOnlyList<NodeId> ring, WhatIfScenario scenario)
    {
        var alone = quorum.WithoutMembers([.. quorum.Present.Select(static present => present.Node).Except(ring)]);
        var hasWitness = alone.IsWitnessGranted && !scenario.LosesWitness && ring.Any(reachesWitness);
        return alone.Present.Count > 0 && QuorumRule.IsQuorate(alone with { IsWitnessGranted = hasWitness });
    }

    private IReadOnlyList<NodeId>? AskWitness(WitnessConfiguration witness, List<IReadOnlyList<NodeId>> rings)
    {
        var total = configuration.Nodes.Aggregate(0UL, static (sum, node) => sum + node.Votes);
        var reports =
            from ring in rings
            let members = ring.Select(node => new WeightedMember(node, 1, configuration.FindNode(node)?.Votes ?? 0)).ToArray()
            from node in ring
            select new WitnessNodeReport(node, 1, new RingId(ring[0], 1, 1), members, total, true, 0, HeuristicsResult.None, default)
            {
                Rank = witness.TieBreaker == TieBreakerKind.None ? GetRank(node) : NodeRank.None,
            };
        var input = new WitnessDecisionInput
        {
            Algorithm = witness.Algorithm,
            TieBreaker = new WitnessTieBreaker(witness.TieBreaker, witness.TieBreakerNodes),
            FailureDetectionTime = TimeSpan.Zero,
            ReportTimeout = TimeSpan.Zero,
            Reports = [.. reports],
        };
        var granted = WitnessVoteRule.Decide(input, default).Ring;
        return rings.Find(ring => ring[0] == granted?.Representative);
    }

    private NodeRank GetRank(NodeId node) => forecast?.GetRank(node, withoutCarrier[node]) ?? NodeRank.None;
}
