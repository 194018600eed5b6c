using Membership.Daemon.Balancing;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Detects servers of running balancers that get no new connections.</summary>
internal static class BalancerProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts) =>
        from balancer in BalancerStatusMapper.ListObserved(facts.Resources?.State)
        from problem in Detect(balancer.Name, balancer.Status)
        select problem with { SuggestedCommand = $"mbr balancer show {balancer.Name}" };

    /// <summary>Describes a balancer that has too few servers.</summary>
    public static string DescribeLackOfServers(Failover.ResourceStatus resource)
    {
        var balancer = BalancerStatusMapper.ToProto(resource)!;   // not null: only a balancer lacks servers
        var effect = balancer.Servers[^1] is { Fallback: true } last ? $"they go to the fallback {last.Name}" : "it refuses them";
        return $"{resource.Spec.Name} has {(balancer.MinServers > 1 ? $"fewer than {balancer.MinServers} servers" : "no server")} "
            + $"for new connections, so {effect}";
    }

    private static IEnumerable<Problem> Detect(string name, BalancerStatus balancer)
    {
        var servers = balancer.Servers.Where(static each => !each.Fallback).ToList();
        if (servers.FindAll(static each => each is { Mode: BalancerServerMode.Enabled, Health: BalancerServerHealth.Down }) is
            [var first, ..] down)
            yield return new Problem(
                ProblemKind.BalancerServerDown, name,
                $"The health check of {name} fails on {down.Count} of {servers.Count} servers ({first.Name}: {first.Failure}).",
                "Repair the server. It gets connections again when its check passes.");
        if (servers.Count(static each => each.Mode != BalancerServerMode.Enabled) is > 0 and var count)
            yield return new Problem(
                ProblemKind.BalancerServerDrained, name,
                $"An operator has drained or disabled {count} of {servers.Count} servers of {name}.",
                $"After the maintenance, run mbr balancer enable {name} SERVER.");
    }
}
