using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Failover.Tests;

/// <summary>A small test cluster in virtual time. The test defines the partitions; a partition with more than half of the nodes is quorate.</summary>
internal sealed class Cluster
{
    /// <summary>The time between two token visits.</summary>
    private static readonly TimeSpan Rotation = TimeSpan.FromMilliseconds(10);

    /// <param name="nodes">The number of nodes.</param>
    /// <param name="resources">The resources in every node's configuration file, in the syntax of <see cref="SpecLine"/>.</param>
    /// <param name="alone">How many nodes, counted from node 1, can be quorate alone.</param>
    /// <param name="rules">The active cluster protocol version.</param>
    public Cluster(int nodes, string resources = "", int alone = 0, uint rules = ProtocolVersions.Newest)
    {
        Rules = state => state with { ProtocolVersion = rules };
        _alone = [.. Enumerable.Range(1, alone).Select(id => new NodeId((ushort)id))];
        for (var id = 1; id <= nodes; id++) Machines.Add(new Machine(this, id, SpecLine.Parse(resources)));
    }

    private readonly NodeId[] _alone;

    private static readonly LeaseTimes Times = new(TimeSpan.FromMilliseconds(2200), TimeSpan.FromMilliseconds(600));

    /// <summary>The duration of a node's resource lease.</summary>
    public static TimeSpan Lease { get; } = ReplicationOptions.LeaseDurationFor(Times.LinkDown);

    public List<Machine> Machines { get; } = [];

    public Instant Now { get; private set; }

    /// <summary>The sequence number of the newest ring.</summary>
    public uint Rings { get; set; }

    /// <summary>The number of messages that have been sent through the ring.</summary>
    public int Messages { get; set; }

    /// <summary>Every message sent to the ring and every record written to a disk, in hexadecimal.</summary>
    public List<string> Said { get; } = [];

    /// <summary>The actions of all keepers, in order.</summary>
    public List<string> Log { get; } = [];

    /// <summary>The fence devices of the nodes.</summary>
    public Devices Devices => field ??= new Devices(this);

    private IEnumerable<Machine> Awake => Machines.Where(machine => machine.Companions.Length > 0);

    public Machine this[int id] => Machines[id - 1];

    /// <summary>Creates a cluster in which all nodes are in one view and at rest.</summary>
    public static Cluster Formed(int nodes, string resources = "", uint rules = ProtocolVersions.Newest)
    {
        var cluster = new Cluster(nodes, resources, rules: rules);
        cluster.Views([.. Enumerable.Range(1, nodes)]);
        cluster.Run(2);
        cluster.Log.Clear();
        return cluster;
    }

    /// <summary>Modifies each quorum state, for example to set the protocol version. A change reaches the nodes with <see cref="JudgeAll"/> or the next view.</summary>
    public Func<QuorumState, QuorumState> Rules { get; set; }

    /// <summary>The resource states as text. Asserts that all members of the primary view report the same.</summary>
    public string Resources
    {
        get
        {
            var texts = Awake.Where(machine => machine.Failover.State.IsPrimary).Select(machine => string.Join("; ", machine.Failover.State.Resources.Select(Text))).Distinct();
            return Assert.Single(texts);
        }
    }

    /// <summary>Forms a new ring for each partition and processes all resulting work. A node that is in no partition is powered off.</summary>
    public void Views(params int[][] sides)
    {
        Part(sides);
        Install();
        Settle();
    }

    /// <summary>Ends the current rings and installs transitional views, in which each node receives messages only from its own partition.</summary>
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

    /// <summary>Installs the regular view of each partition.</summary>
    public void Install()
    {
        Rings++;
        foreach (var machine in Awake)
        {
            var view = new View(ViewId.Regular(new RingId(machine.Companions[0].Id, Rings, 1)), Members(machine), machine.View?.Id, [], []);
            machine.Install(view, Verdict(machine, view));
        }
    }

    /// <summary>Changes the quorum state of a node's partition within its current view.</summary>
    public void Judge(int id, bool isQuorate, uint grant = 0, uint leastEra = 0)
    {
        foreach (var machine in this[id].Companions) machine.Judge(Verdict(machine, machine.View) with { IsQuorate = isQuorate, WitnessGranted = grant > 0, GrantNumber = grant, MinimumEra = leastEra });
        Settle();
    }

    /// <summary>Delivers a fresh quorum state to all members at the same position between two messages.</summary>
    public void JudgeAll()
    {
        foreach (var machine in Awake.Where(static machine => machine.View is not null)) machine.Judge(Verdict(machine, machine.View));
    }

    public void Operate(Operation operation)
    {
        Awake.First().Operate(operation);
        Settle();
    }

    /// <summary>Confirms that a node is down, as an operator would.</summary>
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

    /// <summary>Rotates the token once. Messages that the nodes submit in response stay queued.</summary>
    public void Rotate()
    {
        var before = Now;
        Now += Rotation;
        foreach (var machine in Awake) machine.Token(before);
        foreach (var machine in Awake) machine.Tick();
    }

    /// <summary>Advances time while the token is lost.</summary>
    public void RunWithoutToken(double seconds)
    {
        for (var end = Now + TimeSpan.FromSeconds(seconds); Now < end;)
        {
            Now += Rotation;
            Tick();
        }
    }

    /// <summary>Processes all pending messages and keeper commands.</summary>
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
