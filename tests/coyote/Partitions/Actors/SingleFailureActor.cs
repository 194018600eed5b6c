using Membership.Failover;
using Membership.Partitions.Hosting;
using Membership.Partitions.Monitors;

namespace Membership.Partitions.Actors;

/// <summary>Moves all resources to one node, lets the ranks settle, and then breaks one host, cable or path.</summary>
internal sealed class SingleFailureActor : FaultActor
{
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan TakeoverTimeMax = TimeSpan.FromSeconds(30);

    /// <summary>Long enough for the wrong side to have won, which in a pair takes until the second turn to fence.</summary>
    private TimeSpan ObservationTimeMin => TimeSpan.FromSeconds(Topology.IsFencedPair ? 14 : 5);

    protected override IEnumerator<TimeSpan> InjectFaults()
    {
        var (owner, victim) = (RandomInteger(Topology.NodeCount), RandomInteger(Topology.HostCount));
        foreach (var resource in NodeSettings.Resources)
        {
            var move = new Operation.ResourceCommand(resource.Name, ResourceAction.Move, Topology.IdOf(owner));
            Inject($"move the {resource.Name} to {Topology.NameOf(owner)}", Cluster.Hosts[owner], new OperatorCommand(move));
        }

        while (Statuses[owner].Resources < NodeSettings.Resources.Count) yield return PollInterval;
        if (victim != owner && victim < Topology.NodeCount && RandomInteger(3) == 0)
        {
            var standby = new Operation.Standby(Topology.IdOf(victim), true);
            Inject($"put {Topology.NameOf(victim)} in standby", Cluster.Hosts[owner], new OperatorCommand(standby));
        }

        yield return SettleTime + TimeSpan.FromMilliseconds(RandomInteger(200));
        var (failed, unplugged) = Choose<Func<int, (int?, int?)>>(CutPower, PullCable, PullCable, BreakPath, BreakPath)(victim);
        for (var failedAt = Now; Now - failedAt < TakeoverTimeMax;)
        {
            yield return PollInterval;
            var observed = new ServingSideMonitor.Observed(
                [.. Statuses.Where(node => node.Key != unplugged).Select(node => node.Value)], failed == owner ? null : Statuses[owner]);
            Monitor<ServingSideMonitor>(observed);
            if (observed.IsServed && Now - failedAt >= ObservationTimeMin) break;
        }
    }

    private (int? Failed, int? Unplugged) CutPower(int host)
    {
        Inject($"power loss of {Topology.NameOf(host)}", Cluster.Hosts[host], new Outage(OutageKind.PowerLoss, TakeoverTimeMax));
        return (host, null);
    }

    private (int? Failed, int? Unplugged) PullCable(int host)
    {
        var keepsWitness = Topology.HasWitness && host != Topology.WitnessHost && RandomInteger(2) == 0;
        SetCarrier(host, isPresent: false);
        Split(
            $"pull the cable of {Topology.NameOf(host)}{(keepsWitness ? ", which reaches the witness over another" : "")}",
            (from, to) => (from != host && to != host) || (keepsWitness && Math.Max(from, to) == Topology.WitnessHost));
        return (host, host);
    }

    private (int? Failed, int? Unplugged) BreakPath(int host)
    {
        var other = (host + 1 + RandomInteger(Topology.HostCount - 1)) % Topology.HostCount;
        Split(
            $"break the path between {Topology.NameOf(host)} and {Topology.NameOf(other)}",
            (from, to) => (from, to) != (host, other) && (from, to) != (other, host));
        return (null, null);
    }
}
