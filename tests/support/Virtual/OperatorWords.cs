using Membership.Failover;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>Records operator start and stop commands, and checks that every later resource table reflects the acknowledged ones (I43).</summary>
/// <param name="world">The simulation that provides the clock.</param>
internal sealed class OperatorWords(World world)
{
    /// <summary>How long after a daemon ends, in nanoseconds, the other nodes may still order a command that it submitted.</summary>
    private const long Aftermath = 10_000_000_000;

    private readonly List<Word> _words = [];

    /// <summary>An operator command to stop or start a resource.</summary>
    private sealed record Word(Host Host, int Generation, ulong Number, string Resource, bool IsStopped, long Said)
    {
        public long Settled { get; set; } = long.MaxValue;

        /// <summary>The era of the primary view in which the command was acknowledged, or 0 if it never was.</summary>
        public ulong Era { get; set; }
    }

    public void Said(Host host, Operation operation, ulong number)
    {
        if (operation is Operation.Act { Action: ResourceAction.Stop or ResourceAction.Start } act)
            _words.Add(new Word(host, host.Generation, number, act.Name, act.Action == ResourceAction.Stop, world.Now));
    }

    public void Done(Host host, ulong number, LogPosition place)
    {
        if (_words.Find(word => word.Host == host && word.Generation == host.Generation && word.Number == number) is { } done) (done.Settled, done.Era) = (world.Now, place.Era);
    }

    /// <summary>Records that a daemon has ended, so the outcome of its pending commands will never be reported.</summary>
    public void Ended(Host host)
    {
        foreach (var word in _words.Where(word => word.Host == host && word.Settled == long.MaxValue)) word.Settled = world.Now + Aftermath;
    }

    /// <summary>Checks at the start of a primary view that the table reflects the commands acknowledged in earlier views, unless a later or concurrent command may have overridden them.</summary>
    public void Check(Host host, FailoverState state)
    {
        foreach (var resource in state.Resources)
        {
            var words = _words.Where(word => word.Resource == resource.Spec.Name).ToList();
            if (words.Where(word => word.Era > 0 && word.Era < state.Place.Era).MaxBy(word => word.Said) is not { } last) continue;
            if (resource.IsStopped == last.IsStopped || words.Exists(word => word.IsStopped != last.IsStopped && word.Settled > last.Said)) continue;
            throw new PromiseBrokenException(
                "I43", $"node {host.Id} has {resource.Spec.Name} {(resource.IsStopped ? "stopped" : "enabled")} in era {state.Place.Era:x}, but node {last.Host.Id} acknowledged the opposite command in era {last.Era:x}");
        }
    }
}
