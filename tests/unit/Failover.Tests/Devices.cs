namespace Membership.Failover.Tests;

/// <summary>The power devices of a <see cref="Cluster"/>: what they say, and what was asked of them. A machine that is switched off here leaves the views only when the test says so.</summary>
internal sealed class Devices(Cluster cluster)
{
    /// <summary>Machines without power.</summary>
    public SortedSet<int> Off { get; } = [];

    /// <summary>Machines whose devices do not answer.</summary>
    public HashSet<int> Dead { get; } = [];

    /// <summary>Machines whose devices say that all is done and do nothing.</summary>
    public HashSet<int> Lying { get; } = [];

    /// <summary>Nodes with a second level that reports "on" before the level that cut their power has answered.</summary>
    public HashSet<int> WithFasterLevelOn { get; } = [];

    /// <summary>Nodes with a second level that does not respond, so that a power-on is never confirmed by all devices.</summary>
    public HashSet<int> WithDeadLevel { get; } = [];

    /// <summary>Members whose keeper takes an order to switch somebody, and never answers.</summary>
    public HashSet<int> Silent { get; } = [];

    /// <summary>Devices take an order, and answer none before its time is over.</summary>
    public bool IsSlow { get; set; }

    /// <summary>What was switched, in its order; asking is not.</summary>
    public List<string> Switched { get; } = [];

    public int Asked { get; private set; }

    /// <summary>All machines have devices for all others.</summary>
    public void Install(double delay = 12, double offWithin = 10, bool staysOff = false)
    {
        foreach (var machine in cluster.Machines)
            machine.ReadDevices(new PowerPlan([.. cluster.Machines.Where(other => other != machine).Select(other => new PowerTarget(other.Id, TimeSpan.FromSeconds(offWithin), staysOff))], TimeSpan.FromSeconds(delay), false));
    }

    public (PowerAnswer Answer, string Reason)? Answer(Machine by, PowerOrder order)
    {
        var target = order.Node.Value;
        if (order.Deed == PowerDeed.Ask) Asked++;
        if (IsSlow || (order.Deed != PowerDeed.Ask && Silent.Contains(by.Id.Value))) return null;
        if (Dead.Contains(target)) return (PowerAnswer.Unknown, "no route to it");
        if (order.Deed != PowerDeed.Ask) Switched.Add($"{by.Id} switches {target} {(order.Deed == PowerDeed.SwitchOff ? "off" : "on")}");
        if (order.Deed == PowerDeed.SwitchOff && !Lying.Contains(target) && Off.Add(target)) cluster[target].Companions = [];
        if (order.Deed == PowerDeed.SwitchOn && Off.Remove(target)) cluster[target].Start();
        if (order.Deed == PowerDeed.Ask && WithFasterLevelOn.Contains(target)) return (PowerAnswer.On, "the second level is on");
        if (order.Deed == PowerDeed.SwitchOn && WithDeadLevel.Contains(target)) return (PowerAnswer.Unknown, "the second level is dead");
        return Off.Contains(target) ? (PowerAnswer.Off, "it is off") : (PowerAnswer.On, "it is on");
    }
}
