using Membership.Failover;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>Remembers what operators asked for and were told to be done, and finds it in every later table (I43).</summary>
/// <param name="world">Whose clock it goes by.</param>
internal sealed class OperatorWords(World world)
{
    /// <summary>After the end of a process the others may still order what it had said.</summary>
    private const long Aftermath = 10_000_000_000;

    private readonly List<Word> _words = [];

    /// <summary>One wish that a resource be stopped, or not.</summary>
    private sealed record Word(Host Host, int Generation, ulong Number, string Resource, bool IsStopped, long Said)
    {
        public long Settled { get; set; } = long.MaxValue;

        /// <summary>Of the primary view in which it was told to be done; 0: it never was.</summary>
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

    /// <summary>A process has ended: nobody will tell what became of its words.</summary>
    public void Ended(Host host)
    {
        foreach (var word in _words.Where(word => word.Host == host && word.Settled == long.MaxValue)) word.Settled = world.Now + Aftermath;
    }

    /// <summary>A primary view has begun at a node: all that was done in earlier ones is in its table, unless something said since, or at the same time, may have changed it.</summary>
    public void Check(Host host, FailoverState state)
    {
        foreach (var resource in state.Resources)
        {
            var words = _words.Where(word => word.Resource == resource.Spec.Name).ToList();
            if (words.Where(word => word.Era > 0 && word.Era < state.Place.Era).MaxBy(word => word.Said) is not { } last) continue;
            if (resource.IsStopped == last.IsStopped || words.Exists(word => word.IsStopped != last.IsStopped && word.Settled > last.Said)) continue;
            throw new PromiseBrokenException(
                "I43", $"node {host.Id} has {resource.Spec.Name} {(resource.IsStopped ? "stopped" : "wanted")} in era {state.Place.Era:x}, and node {last.Host.Id} was told the opposite to be done in era {last.Era:x}");
        }
    }
}
