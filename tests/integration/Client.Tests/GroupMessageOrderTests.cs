using Membership.Bench.Groups;
using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>
/// Tests that all members of every group see the same order while many clients join and leave at three real daemons, and that the order
/// checker detects violations.
/// </summary>
public sealed class GroupMessageOrderTests
{
    private static readonly Member FirstMember = new(1, 10, 1), SecondMember = new(2, 20, 1);

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Clients_joining_and_leaving_at_three_daemons_all_see_the_same_order()
    {
        const int Nodes = 3;
        await using var cluster = new LoopbackCluster(Nodes, timing: "wan");
        await cluster.StartAllAsync();
        var options = new ChurnOptions(Groups: 20, Clients: 12, TimeSpan.FromSeconds(3), Seed: 7) { GroupsPerClientMax = 6 };

        var result = await new GroupChurnWorkload(
            node => MembershipClient.Create(new MembershipClientOptions
            {
                Endpoint = cluster.GetSocketPath(node),
                ConnectFor = TimeSpan.FromSeconds(30),
                CallTimeout = TimeSpan.FromSeconds(30),
                ReconnectFor = TimeSpan.Zero,
            }),
            Nodes, options).RunAsync();

        Assert.True(result.InconclusiveReason is null, result.InconclusiveReason);
        Assert.Empty(result.Ledger.MismatchDescriptions);
        Assert.Equal(0, result.Ledger.MismatchCount);
        Assert.Equal(result.Joins, result.Leaves);
        Assert.InRange(result.Joins, options.Clients, long.MaxValue);
        // Each join is observed on at least three nodes.
        Assert.InRange(result.Ledger.ReceivedEventCount, 3 * result.Joins, long.MaxValue);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Churn_benchmark_ends_and_reports_a_disturbed_run_when_its_daemon_stops(bool stopsBeforeStart)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        if (stopsBeforeStart) await daemon.StopAsync();
        var options = new ChurnOptions(Groups: 4, Clients: 3, TimeSpan.FromMinutes(5), Seed: 7) { GroupsPerClientMax = 2 };

        var running = new GroupChurnWorkload(_ => daemon.CreateClient(client => client with { ReconnectFor = TimeSpan.Zero }), 1, options)
            .RunAsync();
        await Eventually.HoldsAsync(
            "a session for the observer and one for each client",
            () => stopsBeforeStart || running.IsCompleted || daemon.Groups.OpenedSessionCount >= 1 + options.Clients);
        await daemon.StopAsync();
        var result = await running.WaitAsync(TimeSpan.FromSeconds(60));

        Assert.NotNull(result.InconclusiveReason);
        Assert.Contains(stopsBeforeStart ? "an observer could not join" : "Groups:", result.InconclusiveReason, StringComparison.Ordinal);
    }

    [Fact]
    public void Order_checker_detects_two_members_that_saw_messages_in_different_orders()
    {
        var ledger = new GroupEventOrderChecker();
        var (first, second) = (new MemberEventRecorder(ledger, "g"), new MemberEventRecorder(ledger, "g"));
        foreach (var update in new GroupUpdate[] { CreateMembershipChange(1, FirstMember, SecondMember), Message(5, "a"), Message(6, "b") })
            first.Record(update);

        foreach (var update in new GroupUpdate[] { CreateMembershipChange(1, FirstMember, SecondMember), Message(6, "b"), Message(5, "a") })
            second.Record(update);

        Assert.Equal(2, ledger.MismatchCount);
        Assert.Contains(
            "for one member it follows change 1, for another message", ledger.MismatchDescriptions[1], StringComparison.Ordinal);
    }

    [Fact]
    public void Order_checker_detects_a_missed_or_different_membership_change_but_accepts_a_late_joiner()
    {
        var ledger = new GroupEventOrderChecker();
        MemberEventRecorder full = new(ledger, "g"), late = new(ledger, "g"), missing = new(ledger, "g"), other = new(ledger, "g");
        foreach (var update in new[]
        {
            CreateMembershipChange(1, FirstMember), CreateMembershipChange(2, FirstMember, SecondMember),
            CreateMembershipChange(3, SecondMember),
        })
            full.Record(update);

        foreach (var update in new[] { CreateMembershipChange(2, FirstMember, SecondMember), CreateMembershipChange(3, SecondMember) })
            late.Record(update);
        Assert.Equal(0, ledger.MismatchCount);
        foreach (var update in new[] { CreateMembershipChange(1, FirstMember), CreateMembershipChange(3, SecondMember) })
            missing.Record(update);
        Assert.Equal(1, ledger.MismatchCount);
        other.Record(CreateMembershipChange(2, FirstMember));
        Assert.Equal(2, ledger.MismatchCount);
    }

    private static GroupUpdate CreateMembershipChange(ulong change, params Member[] members) =>
        new GroupUpdate.MembersChanged(members, [], [], V1.GroupReason.Join, members[0], "1.1.0000000a", 1, change);

    private static GroupUpdate Message(ulong seq, string text) =>
        new GroupUpdate.Message(
            FirstMember, System.Text.Encoding.UTF8.GetBytes(text), new OrderPosition("1.1.0000000a", seq, 0), V1.DeliveryLevel.Agreed, seq,
            1, 0);
}
