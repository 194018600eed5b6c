using System.Runtime.CompilerServices;
using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests that counters and durations do not overflow at their largest values.</summary>
public sealed class OverflowTests
{
    [Theory]
    [InlineData(0, 1)]
    [InlineData(5, 32)]
    [InlineData(6, 60)]
    [InlineData(64, 60)]
    [InlineData(int.MaxValue, 60)]
    public void A_backoff_doubles_up_to_its_limit(int failures, int seconds) =>
        Assert.Equal(TimeSpan.FromSeconds(seconds), Delays.ComputeBackoff(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1), failures));

    [Fact]
    public void A_backoff_reaches_the_largest_duration_without_overflow() =>
        Assert.Equal(TimeSpan.MaxValue, Delays.ComputeBackoff(TimeSpan.MaxValue, TimeSpan.MaxValue, int.MaxValue));

    [Fact]
    public void Sum_of_an_infinite_and_a_finite_timeout_is_infinite() =>
        Assert.Equal(Timeout.InfiniteTimeSpan, Delays.AddTimeouts(TimeSpan.FromSeconds(5), Timeout.InfiniteTimeSpan));

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Locks_groups_and_calls_work_with_the_largest_timeouts()
    {
        await using var cluster = new LoopbackCluster(1, timing: "wan");
        await cluster.StartAllAsync();
        foreach (var limit in new[] { TimeSpan.FromHours(1), TimeSpan.FromDays(60), TimeSpan.MaxValue, Timeout.InfiniteTimeSpan })
        {
            await using var client = MembershipClient.Create(
                new MembershipClientOptions
                {
                    Endpoint = cluster.GetSocketPath(1),
                    CallTimeout = limit,
                    SendTimeout = limit,
                    ConnectFor = limit,
                });

            await UseAsync(client).WaitAsync(TimeSpan.FromSeconds(30));
        }

        static async Task UseAsync(MembershipClient client)
        {
            Assert.True((await client.GetQuorumAsync()).Quorate);
            Assert.NotNull(await client.Locks.TryAcquireAsync("orders"));
            await using var group = await client.JoinAsync("orders");
            Assert.NotEqual(0UL, (await group.SendAsync(new byte[1])).Position.Seq);
        }
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Group_handles_wrap_around_and_skip_those_in_use()
    {
        await using var cluster = new LoopbackCluster(1, timing: "wan");
        await cluster.StartAllAsync();
        await using var client = MembershipClient.Create(cluster.GetSocketPath(1));
        await using var old = await client.JoinAsync("old");
        LastHandle(Groups(client)) = uint.MaxValue;

        await using var late = await client.JoinAsync("late");

        Assert.Equal((1U, 2U), (old.Handle, late.Handle));
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_groups")]
    private static extern ref GroupStream Groups(MembershipClient client);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_lastHandle")]
    private static extern ref uint LastHandle(GroupStream groups);
}
