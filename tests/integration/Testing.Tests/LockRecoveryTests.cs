using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests when a restarted daemon reports that live clients, such as the instances of a service, may still be missing.</summary>
public sealed class LockRecoveryTests
{
    [Theory]
    [InlineData(new[] { 3 }, false)]
    [InlineData(new[] { 1, 2, 3 }, true)]
    public async Task Last_daemon_to_restart_trusts_a_lock_table_only_if_the_others_have_kept_it(int[] restarted, bool isRecovering)
    {
        await using var cluster = await TestCluster.StartAsync(3);
        foreach (var node in restarted) cluster.Stop(node);
        await cluster.SettleAsync();
        foreach (var node in restarted[..^1]) cluster.Start(node);
        await cluster.SettleAsync();
        await using var held = await cluster.NewClient(1).Locks.AcquireAsync("first to return");

        cluster.Start(3);
        var stack = cluster.GetNode(3).ProtocolStack;
        await cluster.AdvanceUntilAsync(() => stack.Locks is { EarlierLeasesExpired: true, EntryCount: 1 }, TestCluster.SettleLimit);
        await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(200));

        Assert.Equal(isRecovering, stack.AreLocksRecovering);
        await cluster.AdvanceUntilAsync(() => !stack.AreLocksRecovering, TestCluster.SettleLimit);
    }

    [Fact]
    public async Task First_client_to_return_after_a_restart_of_all_daemons_does_not_end_the_recovery()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        foreach (var node in cluster.Nodes) cluster.Crash(node);
        foreach (var node in cluster.Nodes) cluster.Start(node);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(3));

        await using var held = await cluster.NewClient(1).Locks.AcquireAsync("first to return");
        await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(200));

        Assert.All(cluster.Nodes, node => Assert.True(cluster.GetNode(node).ProtocolStack.AreLocksRecovering));
    }
}
