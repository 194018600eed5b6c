using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Failover.Tests;

/// <summary>A few machines on virtual time. The test says who sees whom; more than half of all are quorate.</summary>
internal sealed class Cluster
{
    /// <summary>Between two visits of the token.</summary>
    private static readonly TimeSpan Rotation = TimeSpan.FromMilliseconds(10);

    /// <param name="nodes">How many machines.</param>
    /// <param name="resources">In all their files.</param>
    /// <param name="alone">So many machines, the first ones, are quorate all alone.</param>
    /// <param name="rules">Number of the rules in force.</param>
    public Cluster(int nodes, string resources = "", int alone = 0, uint rules = QuorumOptions.NewestRules)
    {
        Rules = state => state with { ProtocolVersion = rules };
        _alone = [.. Enumerable.Range(1, alone).Select(id => new NodeId((ushort)id))];
        for (var id = 1; id <= nodes; id++) Machines.Add(new Machine(this, id, SpecLine.Parse(resources)));
    }

    private readonly NodeId[] _alone;

    private static readonly LeaseTimes Times = new(TimeSpan.FromMilliseconds(2200), TimeSpan.FromMilliseconds(600));

    /// <summary>How long a machine holds what it has.</summary>
    public static TimeSpan Lease { get; } = ReplicationOptions.LeaseDurationFor(Times.LinkDown);

    public List<Machine> Machines { get; } = [];

    public Instant Now { get; private set; }

    /// <summary>Sequence of the newest ring.</summary>
    public uint Rings { get; set; }

    /// <summary>That a ring has taken.</summary>
    public int Messages { get; set; }

    /// <summary>Each message to the ring and each record on a disk, as bytes.</summary>
    public List<string> Said { get; } = [];

    /// <summary>What the keepers did, in its order.</summary>
    public List<string> Log { get; } = [];

    /// <summary>What cuts the power of these machines.</summary>
    public Devices Devices => field ??= new Devices(this);

    private IEnumerable<Machine> Awake => Machines.Where(machine => machine.Companions.Length > 0);

    public Machine this[int id] => Machines[id - 1];

    /// <summary>All together and at rest.</summary>
    public static Cluster Formed(int nodes, string resources = "", uint rules = QuorumOptions.NewestRules)
    {
        var cluster = new Cluster(nodes, resources, rules: rules);
        cluster.Views([.. Enumerable.Range(1, nodes)]);
        cluster.Run(2);
        cluster.Log.Clear();
        return cluster;
    }

    /// <summary>What quorum says of the rules; told to all by <see cref="JudgeAll"/>, and with the next view.</summary>
    public Func<QuorumState, QuorumState> Rules { get; set; }

    /// <summary>What all members of the primary view say of the resources.</summary>
    public string Resources
    {
        get
        {
            var texts = Awake.Where(machine => machine.Failover.State.IsPrimary).Select(machine => string.Join("; ", machine.Failover.State.Resources.Select(Text))).Distinct();
            return Assert.Single(texts);
        }
    }

    /// <summary>New rings, one for each side; who is on none is without power.</summary>
    public void Views(params int[][] sides)
    {
        Part(sides);
        Install();
        Settle();
    }

    /// <summary>The rings end: each machine hears only those of its side, in the transitional view.</summary>
    public void Part(params int[][] sides)
    {
        foreach (var machine in Machines) machine.Companions = [];
        foreach (var side in sides)
        {
            foreach (var id in side) this[id].Companions = [.. side.Select(other => this[other])];
        }

        foreach (var machine in Machines)
        {
            if (machine.View is not { } old || machine.Companions.Length == 0) continue;
            var next = new ViewId(new RingId(machine.Companions[0].Id, Rings + 1, 1), old.Id.Ring);
            machine.Install(new View(next, Members(machine), old.Id, [], []), Verdict(machine, null));
        }
    }

    /// <summary>The regular views of the sides begin.</summary>
    public void Install()
    {
        Rings++;
        foreach (var machine in Awake)
        {
            var view = new View(ViewId.Regular(new RingId(machine.Companions[0].Id, Rings, 1)), Members(machine), machine.View?.Id, [], []);
            machine.Install(view, Verdict(machine, view));
        }
    }

    /// <summary>Quorum says something else about a view that runs already.</summary>
    public void Judge(int id, bool isQuorate, uint grant = 0, uint leastEra = 0)
    {
        foreach (var machine in this[id].Companions) machine.Judge(Verdict(machine, machine.View) with { IsQuorate = isQuorate, WitnessGranted = grant > 0, GrantNumber = grant, MinimumEra = leastEra });
        Settle();
    }

    /// <summary>The verdict comes between two messages, at all members alike.</summary>
    public void JudgeAll()
    {
        foreach (var machine in Awake.Where(static machine => machine.View is not null)) machine.Judge(Verdict(machine, machine.View));
    }

    public void Operate(Operation operation)
    {
        Awake.First().Operate(operation);
        Settle();
    }

    /// <summary>An operator vouches that a machine is down.</summary>
    public void ConfirmDown(int node) => Operate(new Operation.ConfirmDown(new NodeId((ushort)node)));

    public void Act(string name, ResourceAction action, int node = 0) => Operate(new Operation.Act(name, action, new NodeId((ushort)node)));

    public void Standby(int node, bool isOn = true) => Operate(new Operation.Standby(new NodeId((ushort)node), isOn));

    public void Run(double seconds)
    {
        for (var end = Now + TimeSpan.FromSeconds(seconds); Now < end;)
        {
            var before = Now;
            Now += Rotation;
            foreach (var machine in Awake) machine.Token(before);
            Tick();
        }
    }

    /// <summary>The token comes round once, and what the machines say then waits for the ring.</summary>
    public void Rotate()
    {
        var before = Now;
        Now += Rotation;
        foreach (var machine in Awake) machine.Token(before);
        foreach (var machine in Awake) machine.Tick();
    }

    /// <summary>Time goes by and the token is lost.</summary>
    public void RunWithoutToken(double seconds)
    {
        for (var end = Now + TimeSpan.FromSeconds(seconds); Now < end;)
        {
            Now += Rotation;
            Tick();
        }
    }

    /// <summary>Everything that is under way happens.</summary>
    public void Settle()
    {
        for (var isBusy = true; isBusy;)
        {
            isBusy = false;
            foreach (var machine in Awake) isBusy |= machine.Step();
        }
    }

    private void Tick()
    {
        foreach (var machine in Awake) machine.Tick();
        Settle();
    }

    private static ViewMember[] Members(Machine machine) => [.. machine.Companions.Select(other => new ViewMember(other.Id, other.Boot))];

    public QuorumState Verdict(Machine machine, View? view) => Rules(
        new(
            view, machine.Companions.Length * 2 > Machines.Count || _alone.Length > 0, (ulong)machine.Companions.Length, _alone.Length > 0 ? 1 : ((ulong)Machines.Count / 2) + 1, (ulong)Machines.Count, "",
            [.. Machines.Select(other => new QuorumMember(other.Id, 1, machine.Companions.Contains(other)))], 0, false, false, _alone.Length > 0 ? ["two-node"] : [])
        {
            LongestLeases = Times,
            QuorateAlone = _alone,
        });

    private static string Text(ResourceStatus resource)
    {
        var state = resource.State.ToString().ToLowerInvariant();
        return resource.Owner is { } owner ? $"{resource.Spec.Name}@{owner} {state}" : $"{resource.Spec.Name} {state}: {resource.Reason}";
    }
}
