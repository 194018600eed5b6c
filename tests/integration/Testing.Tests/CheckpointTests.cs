using Membership.Client;
using Xunit;

namespace Membership.Testing.Tests;

public sealed class CheckpointTests
{
    private static readonly byte[] One = [1];
    private static readonly byte[] Two = [2];

    [Fact]
    public async Task A_cursor_passes_to_the_next_holder_and_survives_a_restart_of_all_nodes()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var first = await cluster.Client(1).Locks.AcquireAsync("orders");
        var former = await first.OpenCheckpointAsync();
        await former.WriteAsync(One);

        cluster.Partition([1], [2, 3]);
        await cluster.SettleAsync();
        await AssertFailsAsync(CheckpointError.Unavailable, former.WriteAsync(Two));
        var cursor = await (await cluster.Client(2).Locks.AcquireAsync("orders")).OpenCheckpointAsync();
        Assert.Equal(One, cursor.Value.ToArray());
        cluster.Heal();
        await cluster.SettleAsync();
        await AssertFailsAsync(CheckpointError.Fenced, former.WriteAsync(Two));
        await AssertFailsAsync(CheckpointError.Fenced, former.DeleteAsync());
        await AssertFailsAsync(CheckpointError.Fenced, first.OpenCheckpointAsync());
        await cursor.WriteAsync(Two);

        foreach (var node in cluster.Nodes) cluster.Crash(node);
        foreach (var node in cluster.Nodes) cluster.Start(node);
        await cluster.SettleAsync();
        Assert.Equal(Two, (await cluster.Client(3).Checkpoints.GetAsync("orders"))?.Value.ToArray());
    }

    [Fact]
    public async Task Changes_need_the_current_version_which_a_deletion_does_not_reset()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var checkpoints = cluster.Client(1).Checkpoints;
        var first = await checkpoints.PutAsync("a/2", One, 0);
        await AssertFailsAsync(CheckpointError.Conflict, cluster.NewClient(1).Checkpoints.PutAsync("a/2", One, 0));
        await AssertFailsAsync(CheckpointError.Conflict, checkpoints.DeleteAsync("a/2", 0));
        await AssertFailsAsync(CheckpointError.Full, checkpoints.PutAsync("a/2", new byte[2049], first.Version));
        var invalid = await Assert.ThrowsAsync<MembershipException>(() => checkpoints.GetAsync(new string('n', 256)));
        Assert.Equal(MembershipReason.Invalid, invalid.Reason);

        await checkpoints.DeleteAsync("a/2", first.Version);
        await AssertFailsAsync(CheckpointError.Conflict, checkpoints.DeleteAsync("a/2", first.Version));
        foreach (var name in (string[])["a/2", "b", "a/1"]) Assert.True((await checkpoints.PutAsync(name, Two, 0)).Version > first.Version);
        Assert.Equal(["a/1", "a/2"], (await checkpoints.ListAsync("a/")).Select(static each => each.Name));
    }

    [Fact]
    public async Task Deletions_fence_a_former_holder_and_no_present_one()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var (locks, checkpoints) = (cluster.Client(1).Locks, cluster.Client(1).Checkpoints);
        await using var leader = await locks.AcquireAsync("leader");
        var former = await locks.AcquireAsync("orders");
        await former.OpenCheckpointAsync();
        await former.DisposeAsync();

        // This is what mbr checkpoint prune does.
        var left = Assert.Single(await checkpoints.ListAsync());
        await checkpoints.DeleteAsync(left.Name, left.Version, left.Token);
        var other = cluster.NewClient(1).Locks;
        await using var successor = await other.AcquireAsync("orders");
        await AssertFailsAsync(CheckpointError.Fenced, checkpoints.PutAsync("orders", One, 0, left.Token));

        // More deletions than the table remembers by name.
        for (var job = 0; job < 40; job++)
        {
            await using var held = await other.AcquireAsync($"job-{job}");
            await (await held.OpenCheckpointAsync()).DeleteAsync();
        }

        await AssertFailsAsync(CheckpointError.Fenced, checkpoints.PutAsync("orders", One, 0, left.Token));
        await (await successor.OpenCheckpointAsync()).DeleteAsync();
        await successor.OpenCheckpointAsync();
        Assert.Equal(leader.FencingToken, (await checkpoints.PutAsync("progress", One, 0, leader.FencingToken)).Token);
    }

    [Fact]
    public async Task A_write_outlasts_a_view_change()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var first = await cluster.Client(1).Checkpoints.PutAsync("a", One, 0);
        cluster.Partition([1, 2], [3]);

        var second = await cluster.Client(1).Checkpoints.PutAsync("a", Two, first.Version);
        Assert.Equal(first.Version + 1, second.Version);
    }

    [Fact(Timeout = 120_000)]
    public async Task A_stopped_state_starts_again_after_an_application_has_filled_the_table()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var client = cluster.Client(1);
        await (await client.ReplicateDictionaryAsync("prices", ValueCodec.Bytes)).DisposeAsync();
        for (int size = Checkpoint.ValueBytesMax, name = 0; size > 0; name++)
        {
            if (await Record.ExceptionAsync(() => client.Checkpoints.PutAsync($"{name}", new byte[size], 0)) is not null) size /= 2;
        }

        await using var prices = await client.ReplicateDictionaryAsync("prices", ValueCodec.Bytes);
        Assert.True(await prices.TryAddAsync("a", One));
    }

    private static async Task AssertFailsAsync(CheckpointError expected, Task call) =>
        Assert.Equal(expected, (await Assert.ThrowsAsync<CheckpointException>(() => call)).Error);
}
