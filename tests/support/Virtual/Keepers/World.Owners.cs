using Membership.Failover;

namespace Membership.Virtual;

/// <content>Who may start a resource, seen by one who sees all machines at the same instant.</content>
public sealed partial class World
{
    /// <summary>
    /// I41: no machine starts a resource that a lease still covers on another one; only what is served on both sides of a cut may run there too.
    /// The first rules knew no keepers that answer late: what they gave is judged only where there are none.
    /// I51: what must never run twice starts only where no process of it is left on any machine, whatever its keeper or a lease says.
    /// I57: nothing starts on a machine that is about to be switched off.
    /// </summary>
    internal void CheckStart(Host host, ResourceSpec spec, ulong hold, uint rules)
    {
        if (Keepers is not null && rules == 0) return;
        if (KnowsWhoGoes && rules >= 2 && Hosts.FirstOrDefault(other => other.Keeper.IsSwitchingOff(host)) is { } shooter)
            throw new PromiseBrokenException("I57", $"node {host.Id} starts {spec.Name} ({hold:x}), and node {shooter.Id} is about to switch that machine off");
        var leastRules = Keepers is null ? 0u : 1;
        foreach (var other in Hosts)
        {
            if (other != host && !spec.ServesBothSides && other.Keeper.KeepsUntil(spec.Name, leastRules) is { } until)
                throw new PromiseBrokenException("I41", $"node {host.Id} starts {spec.Name} ({hold:x}) while node {other.Id} has it for {(until - Now) / 1e6:F1} ms more");
            if (spec.Exclusive && other.Keeper.Programs.Find(spec.Name) is { } program && program.Rules >= leastRules)
                throw new PromiseBrokenException("I51", $"node {host.Id} starts {spec.Name} ({hold:x}), which must never run twice, while it runs on node {other.Id} ({program.Hold:x}){(other.Keeper.IsAway ? ", whose keeper is away" : "")}");
        }
    }
}
