using Membership.Failover;
using Membership.Links;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Problems;

/// <summary>Reports the failing probes of running resources, except for the required ones.</summary>
/// <remarks>Most failures are only notes, because a probe may select a node, such as a secondary for the address of readers.</remarks>
internal static class WeightedProbeProblems
{
    /// <summary>Limits the delay of a warning for probes that run seldom.</summary>
    private static readonly TimeSpan RecoveryTimeMax = TimeSpan.FromSeconds(30);

    public static IEnumerable<Problem> Detect(ProblemFacts facts) =>
        from resource in facts.Resources?.State is { IsPrimary: true } state ? state.Resources : []
        where resource is { State: ResourceState.Running, IsStopped: false, IsHeld: false, IsRemoved: false }
        from failed in resource.FailedWeightedProbes.GroupBy(static each => each.Node, static each => each.Probe)
        where resource.Spec.MayRunOn(failed.Key)
        select CreateProblem(facts, resource, failed.Key, [.. failed]);

    private static Problem CreateProblem(ProblemFacts facts, ResourceStatus resource, NodeId node, List<string> failed)
    {
        var (name, where) = (resource.Spec.Name, facts.NameOf(node));
        var probes = NameListFormatter.Join([.. failed.Select(probe => FormatProbe(resource.Spec, probe))]);
        var failure = failed.Count == 1 ? $"probe {probes} fails" : $"probes {probes} fail";

        // The ids differ, so that the delay of the warning begins when the resource arrives on the node.
        var problem = node == resource.Owner
            && failed.Count == resource.Spec.WeightedProbes.Count(probe => ResourceProbe.Parse(probe).RunsOn(node))
            ? new Problem(
                ProblemKind.WeightedProbesFail, name, ProblemLevel.Warning,
                $"{name} may not be serving: it runs on {where}, where its {failure}.", $"Repair what is probed on {where}.")
            { ListedAfter = failed.Min(GetRecoveryTime) }
            : new Problem(
                ProblemKind.WeightedProbesFail, $"{name}:{where}", ProblemLevel.Note, $"{name}: its {failure} on {where}.",
                $"Repair what is probed on {where}, unless the probe is meant to fail there.")
            { MergeKey = probes };
        return problem with { SuggestedCommand = $"mbr why {name}" };
    }

    /// <summary>Names a probe by its program and, among several, its position. The arguments may contain a password.</summary>
    private static string FormatProbe(ResourceSpec spec, string probe)
    {
        var program = ResourceProbe.Parse(probe).Command[0];
        return spec.Probes.Count == 1 ? program : $"{spec.Probes.TakeWhile(each => each != probe).Count() + 1} ({program})";
    }

    /// <summary>Returns how long a probe still counts as failed after a start or a move has made it pass.</summary>
    private static TimeSpan GetRecoveryTime(string text)
    {
        var probe = ResourceProbe.Parse(text);
        var time = TimeSpan.FromMilliseconds(((long)probe.Rise * probe.EveryMs) + probe.TimeoutMs);
        return time < RecoveryTimeMax ? time : RecoveryTimeMax;
    }
}
