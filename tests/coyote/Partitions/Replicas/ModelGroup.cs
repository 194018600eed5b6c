using Membership.Client;

namespace Membership.Partitions.Replicas;

/// <summary>A process group with extended virtual synchrony, including the gaps of transitional views. Each node has one client.</summary>
internal sealed class ModelGroup(int nodeCount, Func<int, ModelReplica> client)
{
    private readonly ModelNode[] _nodes = [.. Enumerable.Range(0, nodeCount).Select(static _ => new ModelNode())];
    private uint _lastSession;

    public bool IsQuorate(int node) => 2 * _nodes[node].ViewSize > nodeCount;

    public bool SeesAllNodes(int node) => _nodes[node].ViewSize == nodeCount;

    /// <summary>Ends the node's session, and opens a new one.</summary>
    public void Rejoin(int node)
    {
        _nodes[node].Own = new Member((uint)node, 0, ++_lastSession);
        _nodes[node].Ring.Add(new Ordered(_nodes[node].Own, null));
    }

    public void RestartDaemon(int node)
    {
        _nodes[node] = new ModelNode();
        Rejoin(node);
    }

    public bool OrderNext(int node)
    {
        if (!client(node).Outbox.TryDequeue(out var payload)) return false;
        _nodes[node].Ring.Add(new Ordered(_nodes[node].Own, payload));
        return true;
    }

    public bool DeliverNext(int node)
    {
        var target = _nodes[node];
        if (target.Cursor == target.Ring.Count) return false;
        var (sender, payload) = target.Ring[target.Cursor++];
        if (payload is null) Change(node, [.. target.Members.Where(member => member.Node != sender.Node), sender]);
        else if (target.Members.Contains(target.Own)) client(node).Receive(sender, payload);
        return true;
    }

    /// <summary>Installs a view. Of the messages that no member had, so many are recovered; then only the members' own are.</summary>
    public void Form(int[] view, int recovered = 0)
    {
        foreach (var companions in view.GroupBy(node => _nodes[node].Ring))
        {
            var gapAt = companions.Max(node => _nodes[node].Cursor) + recovered;
            foreach (var node in companions)
            {
                for (var target = _nodes[node]; target.Cursor < target.Ring.Count;)
                {
                    if (target.Cursor < gapAt || companions.Contains((int)target.Ring[target.Cursor].Sender.Node)) DeliverNext(node);
                    else target.Cursor++;
                }

                Change(node, [.. _nodes[node].Members.Where(member => companions.Contains((int)member.Node))]);
            }
        }

        List<Ordered> ring = [];
        Member[] members = [.. view.SelectMany(node => _nodes[node].Members).Distinct()];
        foreach (var node in view)
        {
            (_nodes[node].Ring, _nodes[node].Cursor, _nodes[node].ViewSize) = (ring, 0, view.Length);
            Change(node, members);
        }
    }

    private void Change(int node, Member[] members)
    {
        var (own, former) = (_nodes[node].Own, _nodes[node].Members);
        _nodes[node].Members = members;
        if (!members.Contains(own) || members.ToHashSet().SetEquals(former)) return;
        Member[] left = former.Contains(own) ? [.. former.Except(members)] : [];
        client(node).OnMembersChanged(own, members, left);
    }

    /// <summary>A message, or without a payload the sender's join.</summary>
    private sealed record Ordered(Member Sender, byte[]? Payload);

    private sealed class ModelNode
    {
        public List<Ordered> Ring { get; set; } = [];

        public int Cursor { get; set; }

        public int ViewSize { get; set; } = 1;

        public Member Own { get; set; }

        public Member[] Members { get; set; } = [];
    }
}
