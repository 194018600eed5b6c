using Membership.Failover;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>Nothing fails any more, and some machines have been switched off: the cluster switches them on again in time (I56). Where no view can, people do.</summary>
internal sealed class PowerReturn(World world)
{
    private const long Second = 1_000_000_000;

    /// <summary>After orders without success a node waits up to a minute, and for others that come first; a daemon that was to come back is waited for.</summary>
    private const long ReturnMax = 130 * Second;

    /// <summary>Whoever can see each other has a view by then.</summary>
    private const long ViewMax = 90 * Second;

    /// <summary>What operators say is done by then.</summary>
    private const long WordTime = 3 * Second;

    /// <summary>Returns when all machines have power, and nobody wants one off.</summary>
    public void Await()
    {
        if (world.BootMax == 0) return;
        var (able, unable, calm) = (0L, 0L, world.WasAnyUnwanted ? 0 : WordTime);
        while ((calm < WordTime || world.Hosts.Any(static host => host.IsSwitchedOff)) && world.History.Violations.Count == 0)
        {
            var actor = world.Hosts.FirstOrDefault(CanAct);
            if (actor is not null) TakeBackWords(actor);
            world.RunTo(world.Now + Second);
            if (actor is null) unable += Second;
            else able += Second;
            calm = actor is null || world.Hosts.Any(static host => host.IsSwitchedOff) ? 0 : calm + Second;
            foreach (var host in world.Hosts.Where(static host => host.IsSwitchedOff))
            {
                if (unable >= ViewMax || actor?.Node is { } node && node.Resources.GoneForGood.Contains(host.Id)) host.SwitchOnByHand();
                else if (able >= ReturnMax) throw new PromiseBrokenException("I56", $"node {host.Id} was switched off, and node {actor?.Id} has not switched it on again in {able / Second} s");
            }
        }

        world.RunTo(world.Now + world.BootMax, () => world.Hosts.All(static host => host.IsRunning));
    }

    private void TakeBackWords(Host actor)
    {
        foreach (var host in world.Hosts.Where(host => world.WasUnwanted(host.Id))) actor.Operate(new Operation.SwitchPower(host.Id, true));
    }

    private static bool CanAct(Host host) => host.Node is { Quorum: { IsQuorate: true, ProtocolVersion: >= 2 }, Resources.IsPrimary: true };
}
