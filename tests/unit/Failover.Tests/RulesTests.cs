using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests replicated tables during a protocol version upgrade, and with members that do not support the active version.</summary>
public sealed class RulesTests
{
    [Fact]
    public void What_is_under_way_when_newer_rules_come_into_force_is_written_anew_and_applied_once()
    {
        var cluster = Cluster.Formed(3, rules: 0);
        cluster[1].Note("first");
        cluster.Settle();
        cluster[1].Note("a");
        cluster[2].Note("b");

        cluster.Rules = static state => state with { ProtocolVersion = 1 };
        cluster.JudgeAll();
        cluster[3].Note("c");
        cluster.Settle();

        Assert.All(cluster.Machines, machine => Assert.Equal("first c a* b*", machine.Notes.Text));
        Assert.Equal(([1, 2], [1], [1]), (cluster[1].Done.ToArray(), cluster[2].Done.ToArray(), cluster[3].Done.ToArray()), (left, right) => left.Item1.SequenceEqual(right.Item1) && left.Item2.SequenceEqual(right.Item2) && left.Item3.SequenceEqual(right.Item3));
    }

    [Fact]
    public void Nothing_is_decided_by_old_rules_while_another_side_may_go_by_newer_ones()
    {
        var cluster = Cluster.Formed(3, rules: 0);
        cluster.Rules = static state => state with { IsProtocolUpgradePending = true };

        cluster.Views([1, 2], [3]);
        cluster[1].Note("a");
        cluster.Settle();
        Assert.False(cluster[1].Replication.IsPrimary);

        cluster.Rules = static state => state with { ProtocolVersion = 1 };
        cluster.JudgeAll();
        cluster.Settle();
        Assert.Equal((true, "a*"), (cluster[2].Replication.IsPrimary, cluster[2].Notes.Text));
    }

    [Fact]
    public void Tables_do_not_wait_for_a_member_that_does_not_know_the_rules()
    {
        var cluster = Cluster.Formed(3, rules: 0);
        cluster[3].Start();
        cluster.Rules = static state => state with { ProtocolVersion = 1, IsSynchronizing = true };
        cluster.Part([1, 2, 3]);
        cluster.Install();
        cluster[3].Companions = [];   // an older version ignores these messages and sends none
        cluster[1].Note("a");
        cluster.Settle();
        Assert.Equal([new NodeId(3)], cluster[1].Replication.AwaitedMembers);

        cluster.Rules = static state => state with { ProtocolVersion = 1, Outdated = [new NodeId(3)] };
        cluster.JudgeAll();
        cluster.Settle();

        Assert.Equal(("a*", "a*"), (cluster[1].Notes.Text, cluster[2].Notes.Text));
        Assert.Empty(cluster[1].Replication.AwaitedMembers);
    }
}
