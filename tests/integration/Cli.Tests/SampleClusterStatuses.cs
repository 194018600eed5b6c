using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Sample status responses, as a daemon would report them.</summary>
internal static class SampleClusterStatuses
{
    /// <summary>Returns n2's status of a five-node cluster with two links that has been healthy for 3 h 12 min.</summary>
    public static GetStatusResponse Healthy()
    {
        const long age = ((3 * 60) + 12) * 60_000L;
        var status = CreateStatus(ClusterState.Healthy, self: 2, members: [1, 2, 3, 4, 5], age);
        foreach (var node in status.Nodes)
            SetNodeState(node, NodeState.Member, age, node.Node == 2 ? [] : [UpLink("A", 180 + (node.Node * 10)), UpLink("B", 320)]);
        foreach (var node in status.Nodes) node.Groups = 10 + node.Node;
        status.Counters["rotation_ns"] = 175_400;
        status.NextFailure = "Any two nodes can fail, and everything goes on.";
        return status;
    }

    /// <summary>Returns n2's status of a quorate cluster in which n3 is missing and link B to n4 is down.</summary>
    public static GetStatusResponse Degraded()
    {
        var status = CreateStatus(ClusterState.Degraded, self: 2, members: [1, 2, 4, 5], 14_000);
        foreach (var node in status.Nodes)
            SetNodeState(node, NodeState.Member, 14_000, node.Node == 2 ? [] : [UpLink("A", 200), UpLink("B", 300)]);
        SetNodeState(status.Nodes[2], NodeState.Unreachable, 14_000, [DownLink("A", 14_000), DownLink("B", 14_000)]);
        SetNodeState(status.Nodes[3], NodeState.Member, 14_000, [UpLink("A", 200), DownLink("B", 5_000)]);
        status.NextFailure = "Any one node can fail, and everything goes on.";
        status.Problems.Add(new Problem
        {
            Id = "node-lost:n3",
            SinceMs = 14_000,
            Level = ProblemLevel.Warning,
            About = "n3",
            Text = "n3 was stopped and left the cluster.",
            Next = "Start it.",
            Command = "systemctl start membershipd",
            On = "n3",
            ToldBy = { 1, 2 },
        });
        status.Problems.Add(new Problem
        {
            Id = "link-down:B:n2-n4",
            SinceMs = 5_000,
            Level = ProblemLevel.Warning,
            About = "B:n2-n4",
            Text = "Link B between n2 and n4 is down.",
            Next = "Look at the cable, the switch and the interface.",
            ToldBy = { 2 },
        });
        return status;
    }

    /// <summary>Returns n4's status in the minority partition (n4 and n5) of a five-node cluster.</summary>
    public static GetStatusResponse NoQuorum()
    {
        var status = CreateStatus(ClusterState.NoQuorum, self: 4, members: [4, 5], 14_000);
        foreach (var node in status.Nodes)
            SetNodeState(node, NodeState.Unreachable, 14_000, [DownLink("A", 14_000), DownLink("B", 14_000)]);
        SetNodeState(status.Nodes[3], NodeState.Member, 14_000, []);
        SetNodeState(status.Nodes[4], NodeState.Member, 14_000, [UpLink("A", 200), UpLink("B", 200)]);
        status.NextFailure = "Nothing is served here that could be lost.";
        status.Problems.Add(new Problem
        {
            Id = "no-quorum:web",
            SinceMs = 14_000,
            Level = ProblemLevel.Critical,
            About = "web",
            Text = "This side may not act: 2 of 5 votes, need 3.",
            Next = "It goes on by itself as soon as enough nodes are back.",
            Command = "mbr quorum status",
            ToldBy = { 4 },
        });
        status.Problems.Add(new Problem
        {
            Id = "node-lost:n1",
            SinceMs = 14_000,
            Level = ProblemLevel.Note,
            About = "n1",
            Text = "n1 cannot be reached: probably a network split, or these nodes are down.",
            Command = "mbr link matrix",
            ToldBy = { 4 },
        });
        return status;
    }

    /// <summary>
    /// Returns n1's status with one-way link failures: n2 receives from n1, but neither n1 nor n3 receives from n2. Each node has one link.
    /// </summary>
    public static GetStatusResponse OneWayLinkFailure()
    {
        var status = CreateStatus(ClusterState.Degraded, self: 1, members: [1, 3], 12_000, nodes: 3);
        var oneWay = new LinkStatus
        {
            Name = "A",
            State = LinkState.OneWay,
            Hears = false,
            HeardByPeer = true,
            LastHeardMs = 12_000,
            DatagramBytes = 1472,
        };
        SetNodeState(status.Nodes[0], NodeState.Member, 12_000, []);
        SetNodeState(status.Nodes[1], NodeState.HeldOut, 12_000, [oneWay]);
        SetNodeState(status.Nodes[2], NodeState.Member, 12_000, [UpLink("A", 240)]);
        status.Nodes[1].Hears.Clear();
        status.Nodes[1].Hears.Add(3);
        status.Nodes[2].Hears.Clear();
        status.Nodes[2].Hears.Add(1);
        return status;
    }

    /// <summary>Creates a view as a daemon would send it.</summary>
    public static View CreateView(ulong revision, uint[] members, bool transitional = false, uint[]? joined = null, uint[]? left = null)
    {
        var id = $"{members[0]}.{41 + revision:x}.9f3c51d0";
        var view = new View
        {
            Id = transitional ? $"t:{id}/1.29.9f3c51d0" : id,
            Transitional = transitional,
            Number = 41 + revision,
            Previous = revision == 1 ? "" : "1.29.9f3c51d0",
            TNs = (long)revision * 1_000_000_000,
            Revision = revision,
        };
        view.Members.AddRange(members.Select(CreateViewMember));
        view.Joined.AddRange((joined ?? []).Select(CreateViewMember));
        view.Left.AddRange((left ?? []).Select(CreateViewMember));
        return view;
    }

    public static ViewMember CreateViewMember(uint node) => new() { Node = node, Name = $"n{node}", Boot = $"9f3c00000000000{node}" };

    private static GetStatusResponse CreateStatus(ClusterState state, uint self, uint[] members, long age, uint nodes = 5)
    {
        var needed = (nodes / 2) + 1;
        var quorate = members.Length >= needed;
        var status = new GetStatusResponse
        {
            Cluster = "web",
            State = state,
            Node = self,
            NodeName = $"n{self}",
            Version = "0.3.0",
            View = CreateView(1, members),
            ViewSinceMs = age,
            Quorate = quorate,
            Votes = (ulong)members.Length,
            VotesNeeded = needed,
            VotesExpected = nodes,
            QuorumReason = $"{members.Length} of {nodes} votes, need {needed}",
            RingState = "operational",
            Profile = "lan",
            Boot = "9f3c000000000002",
            UptimeMs = 20_000_000,
            TNs = 21_000_000_000,
        };
        status.Counters.Add("tokens_received", 12345);
        status.Dropped.Add("bad_tag", 1);
        for (uint node = 1; node <= nodes; node++)
            status.Nodes.Add(new NodeStatus { Node = node, Name = $"n{node}", Votes = 1, Version = "0.3.0" });
        return status;
    }

    private static void SetNodeState(NodeStatus node, NodeState state, long since, LinkStatus[] links)
    {
        node.State = state;
        node.SinceMs = since;
        node.Links.Clear();
        node.Links.AddRange(links);
        node.Hears.Clear();
        if (state == NodeState.Member)
            node.Hears.AddRange(Enumerable.Range(1, 5).Select(static other => (uint)other).Where(other => other != node.Node));
    }

    private static LinkStatus UpLink(string name, long rttUs) => new()
    {
        Name = name,
        State = LinkState.Up,
        RttUs = rttUs,
        Hears = true,
        HeardByPeer = true,
        DatagramBytes = 1472,
        LastHeardMs = 40,
    };

    private static LinkStatus DownLink(string name, long lastHeard) =>
        new() { Name = name, State = LinkState.Down, LastHeardMs = lastHeard, Loss = 1 };
}
