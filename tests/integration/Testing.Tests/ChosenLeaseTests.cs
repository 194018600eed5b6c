using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests that a chosen lease runs in virtual time.</summary>
public sealed class ChosenLeaseTests
{
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Lock_outlasts_a_shorter_outage_and_can_then_be_released(int crashedNodes)
    {
        await using var cluster = await TestCluster.StartAsync();
        var held = await cluster.NewClient(1, Lease).Locks.AcquireAsync("orders").WaitAsync(TestTimeout);

        cluster.Partition([2, 3]);
        for (var node = 1; node <= crashedNodes; node++) cluster.Crash(node);
        await cluster.AdvanceAsync(Lease / 2);
        cluster.Heal();
        for (var node = 1; node <= crashedNodes; node++) cluster.Start(node);
        await cluster.AdvanceAsync(Lease * 2);

        Assert.True(held.IsHeld);
        Assert.Equal(held.FencingToken, (await cluster.Client(2).Locks.GetAsync("orders")).Leader?.FencingToken);
        await held.DisposeAsync();
        await using var next = await cluster.Client(2).Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Lock_is_lost_at_the_end_of_the_lease_and_is_free_only_later(bool crashes)
    {
        await using var cluster = await TestCluster.StartAsync();
        var held = await cluster.NewClient(1, Lease).Locks.AcquireAsync("orders").WaitAsync(TestTimeout);

        if (crashes) cluster.Crash(1);
        else cluster.Partition([2, 3]);
        await cluster.AdvanceAsync(Lease * 0.9);
        Assert.True(held.IsHeld);
        await cluster.AdvanceAsync(Lease * 0.2);

        Assert.True(held.Lost.IsCancellationRequested);
        Assert.Single((await cluster.Client(2).Locks.GetAsync("orders")).Holders);
        await cluster.AdvanceAsync(Lease);
        Assert.Empty((await cluster.Client(2).Locks.GetAsync("orders")).Holders);
    }
}
