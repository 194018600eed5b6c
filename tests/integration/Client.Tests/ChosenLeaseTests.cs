using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests clients with a lease of their choice, and the default options otherwise, against real daemons.</summary>
[Trait("Depth", "daemons")]
public sealed class ChosenLeaseTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(45);

    /// <summary>Longer than any wait here, so a lock that is handed over has not waited for it.</summary>
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Lock_and_value_survive_a_crash_of_the_only_daemon_which_then_grants_other_locks()
    {
        await using var cluster = new LoopbackCluster(nodes: 1);
        await cluster.StartAllAsync();
        await using var client = Connect(cluster.GetSocketPath(1));
        await using var idle = Connect(cluster.GetSocketPath(1));
        await using var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        await (await idle.Locks.AcquireAsync("released").WaitAsync(TestTimeout)).DisposeAsync();
        held.Write([42]);

        cluster.Kill(1);
        await cluster.StartAllAsync();

        await using var other = MembershipClient.Create(cluster.GetSocketPath(1));
        await using var released = await other.Locks.AcquireAsync("released").WaitAsync(TestTimeout);
        Assert.Null(await other.Locks.TryAcquireAsync("orders"));
        var state = await WaitForAsync(other, static state => state.Value.Span is [42]);
        Assert.Equal((true, held.FencingToken, Lease), (held.IsHeld, state.Leader?.FencingToken, state.Leader?.Lease));
    }

    [Fact]
    public async Task Lock_moves_from_a_killed_daemon_to_the_next()
    {
        await using var cluster = new LoopbackCluster();
        await cluster.StartAllAsync();
        await using var client = Connect($"{cluster.GetSocketPath(1)},{cluster.GetSocketPath(2)}");
        await using var other = MembershipClient.Create(cluster.GetSocketPath(3));
        var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);

        cluster.Kill(1);

        var state = await WaitForAsync(other, static state => state.Leader?.Node == 2);
        Assert.Equal((true, held.FencingToken), (held.IsHeld, state.Leader?.FencingToken));
        await held.DisposeAsync();
        await using var next = await other.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Revoked_client_is_notified_and_gives_up_its_lease()
    {
        await using var cluster = new LoopbackCluster(nodes: 1);
        await cluster.StartAllAsync();
        await using var client = Connect(cluster.GetSocketPath(1));
        await using var other = MembershipClient.Create(cluster.GetSocketPath(1));
        await using var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        var (lost, holder) = (held.Lost, (await other.Locks.GetAsync("orders")).Holders[0]);

        await other.Locks.RevokeAsync(holder.Node, holder.Session, CancellationToken.None);

        await using var next = await other.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        Assert.True(lost.IsCancellationRequested);
    }

    [Fact]
    public async Task Lease_above_the_limit_is_refused_with_the_limit()
    {
        await using var cluster = new LoopbackCluster(nodes: 1, "api: { lock_lease_max: 30s }\n");
        await cluster.StartAllAsync();
        await using var client = Connect(cluster.GetSocketPath(1));

        var refused = await Assert.ThrowsAsync<MembershipException>(() => client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout));

        Assert.Equal((MembershipReason.Invalid, "LOCK_LEASE_TOO_LONG"), (refused.Reason, refused.ErrorCode));
        Assert.Contains("limit of 30 s", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Leader_with_the_ordinary_lease_leads_again_after_a_crash_of_its_daemon()
    {
        await using var cluster = new LoopbackCluster(nodes: 1);
        await cluster.StartAllAsync();
        await using var client = MembershipClient.Create(cluster.GetSocketPath(1));
        var (elected, deposed) = (new TaskCompletionSource(), new TaskCompletionSource());
        var election = client.Locks.ElectAsync("orders", async (_, lost) =>
        {
            if (!elected.TrySetResult()) return;
            await Task.Delay(Timeout.Infinite, lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            deposed.SetResult();
        });
        await elected.Task.WaitAsync(TestTimeout);

        cluster.Kill(1);
        await deposed.Task.WaitAsync(TestTimeout);
        await cluster.StartAllAsync();

        await election.WaitAsync(TestTimeout);
        Assert.True(election.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task Survivor_of_a_pair_without_resources_grants_locks_once_its_peer_is_confirmed_down()
    {
        await using var cluster = new LoopbackCluster(nodes: 2, quorumMode: "two-node");
        await cluster.StartAllAsync();
        await using var client = MembershipClient.Create(cluster.GetSocketPath(2));
        await (await client.Locks.AcquireAsync("earlier").WaitAsync(TestTimeout)).DisposeAsync();
        cluster.Kill(1);
        await Eventually.HoldsAsync(
            "a view that waits for the peer", TestTimeout, async () => await client.Locks.ListAsync() is { Quorate: true, Clear: false });

        await client.Resources.ConfirmDownAsync(1);

        await using var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        Assert.True(held.IsHeld);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Services_work_through_a_list_of_endpoints(bool includesUnixSocket)
    {
        await using var cluster = new DualTransportCluster(nodes: 1);
        await cluster.InitializeAsync();
        var options = cluster.CreateClientOptions(Transport.Tls, 1);
        options.Endpoint += $",{(includesUnixSocket ? cluster.Daemons.GetSocketPath(1) : options.Endpoint)}";
        await using var client = MembershipClient.Create(options);

        await using var registration = await client.Services.RegisterAsync("web", "a:1").WaitAsync(TestTimeout);

        Assert.Equal("a:1", Assert.Single((await client.Services.GetAsync("web")).Instances).Value);
    }

    private static MembershipClient Connect(string endpoint) =>
        MembershipClient.Create(new MembershipClientOptions { Endpoint = endpoint, LockLease = Lease });

    private static async Task<LockSnapshot> WaitForAsync(MembershipClient client, Func<LockSnapshot, bool> condition) =>
        await client.Locks.WatchAsync("orders").FirstAsync(condition).AsTask().WaitAsync(TestTimeout);
}
