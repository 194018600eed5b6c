using Membership.Failover;
using Membership.Links;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Asks for forecasts in whatever state the faults have left. None may fail, or change the table that it predicts.</summary>
internal static class ForecastQueries
{
    public static void Ask(SimulationRun run, Step step)
    {
        if (step.Console().Node is not { FailoverForecast: { } forecast, Quorum: var quorum } node) return;
        List<NodeId> members = [.. quorum.Members.Where(static member => member.IsPresent).Select(static member => member.Node)];
        if (members.Count == 0) return;
        var lost = members[step.Random.Next(members.Count)];
        var withoutCarrier = node.Resources.Resources.Where(each => each.Spec.Type == "ip" && step.Random.Chance(0.3))
            .ToLookup(_ => lost, static each => each.Spec.Name);
        var before = Describe();
        if (members.Count > 1)
        {
            var rest = quorum with { Members = [.. quorum.Members.Select(it => it.Node == lost ? it with { IsPresent = false } : it)] };
            forecast.Without([lost], rest);
            forecast.FindFirstToFence(members[0], members[1], withoutCarrier);
            forecast.After([.. members.Except([lost])], rest, []).Next.After(members, quorum, [new Operation.Standby(lost, true)]);
        }

        forecast.After(members, quorum, [], withoutCarrier: withoutCarrier);
        Forecast.CreateEmpty(members, node.Resources.Standby, quorum).After(members, quorum, [], run.Options.Resources);
        if (Describe() != before) throw new InvariantViolationException("I83", "a forecast has changed the state from which it predicts");

        string Describe() =>
            string.Join(' ', forecast.After(members, quorum, []).State.Resources.Select(static each => $"{each.State}@{each.Owner}"));
    }
}
