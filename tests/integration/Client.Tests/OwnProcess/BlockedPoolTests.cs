using Xunit;

namespace Membership.Client.Tests.OwnProcess;

/// <summary>
/// Tests the SDK in a process whose thread pool is permanently blocked. Any work that the SDK queued to the pool would never run.
/// </summary>
[Trait("Depth", "daemons")]
public sealed class BlockedPoolTests
{
    [Fact]
    public async Task Lock_lease_from_the_local_daemon_is_renewed_with_a_blocked_thread_pool()
    {
        await using var cluster = new DualTransportCluster(nodes: 1);
        await cluster.InitializeAsync();

        using var program = new ScenarioProcess("renew", cluster.Daemons.GetSocketPath(1));

        Assert.Equal("renewed", await program.ReadNextStepAsync());
    }

    [Theory]
    [InlineData(Transport.FastPath)]
    [InlineData(Transport.Tls)]
    public async Task Every_Lost_token_is_cancelled_even_if_the_thread_pool_and_each_callback_block(Transport transport)
    {
        await using var cluster = new DualTransportCluster(nodes: 1);
        await cluster.InitializeAsync();
        var options = cluster.CreateClientOptions(transport, 1);
        using var program = new ScenarioProcess("lose", options.Endpoint, options.Tls);
        Assert.Equal("blocked", await program.ReadNextStepAsync());

        cluster.Daemons.Daemon(1).Pause();

        Assert.Equal("cancelled", await program.ReadNextStepAsync());
    }

    [Fact]
    public async Task Failover_consumer_is_cancelled_on_lease_expiry_with_a_blocked_thread_pool()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        using var program = new ScenarioProcess("consume", daemon.SocketPath);
        var call = await daemon.Resources.Calls.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(60));
        call.LeaseDuration = TimeSpan.FromSeconds(2);

        await call.StartAsync(7);

        Assert.Equal("blocked", await program.ReadNextStepAsync());
        Assert.Equal("cancelled", await program.ReadNextStepAsync());
    }
}
