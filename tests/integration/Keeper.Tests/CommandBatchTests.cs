using System.Net.Sockets;
using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Checks starts and policies that arrive together, and therefore share one write of the state file.</summary>
[Trait("Depth", "daemons")]
public class CommandBatchTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);
    private static readonly LeaseExpiryPolicy Policy = new(LeaseExpiryAction.Run, GraceMs: null, Guarded: true, []);

    [Fact]
    public async Task Next_keeper_finds_every_confirmed_policy_of_a_batch()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await SendTogetherAsync(
            keeper, [Start("a", 1), SetPolicy("a", 1), Start("b", 2), Start("c", 3), SetPolicy("c", 3), SetPolicy("b", 2)],
            static events => events.Count(static each => each is KeeperEvent.ExpiryPolicySet or KeeperEvent.Running) == 6);

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        var held = (await daemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources;
        Assert.Equal(["a", "b", "c"], held.Select(static each => each.Name));
        Assert.All(held, static each => Assert.True(each is { State: RunState.Running, Policy.Action: LeaseExpiryAction.Run }));
        foreach (var each in held) await daemon.StopResourceAsync(each.Name, each.StartNumber);
        await keeper.WaitForNoResourceProcessesAsync();
    }

    [Fact]
    public async Task Second_start_of_a_resource_in_a_batch_replaces_the_first()
    {
        await using var keeper = await KeeperHarness.StartAsync();

        var events = await SendTogetherAsync(
            keeper, [Start("a", 1), Start("a", 2)], static events => events[^1] is KeeperEvent.Running { StartNumber: 2 });

        Assert.Contains(events, static each => each is KeeperEvent.Stopped { StartNumber: 1, Failed: false });
    }

    [Fact]
    public async Task Stop_directly_after_a_batch_finds_the_hold()
    {
        await using var keeper = await KeeperHarness.StartAsync();

        var events = await SendTogetherAsync(
            keeper, [Start("a", 1), new KeeperCommand.Stop("a", 1)], static events => events[^1] is KeeperEvent.Stopped);

        Assert.StartsWith("stopped on request", events.OfType<KeeperEvent.Stopped>().Single().Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Batch_that_cannot_be_saved_starts_and_confirms_nothing()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        Directory.CreateDirectory(Path.Combine(keeper.Directory, "held.json.new"));

        var events = await SendTogetherAsync(
            keeper, [Start("a", 1), SetPolicy("a", 1), Start("b", 2), Start("b", 2), new KeeperCommand.Ping()],
            static events => events[^1] is KeeperEvent.Pong);

        var stopped = events.OfType<KeeperEvent.Stopped>().ToList();
        Assert.Equal(["a", "b", "b"], stopped.Select(static each => each.Name));   // The repeated start gets its own response.
        Assert.All(stopped, static each => Assert.StartsWith("cannot write the keeper's state", each.Reason, StringComparison.Ordinal));
        Assert.DoesNotContain(events, static each => each is KeeperEvent.ExpiryPolicySet or KeeperEvent.Running);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    private static KeeperCommand.Start Start(string name, ulong hold) =>
        new(name, hold, "process", """{"command":["/bin/sleep","1000"]}""", 10_000);

    private static KeeperCommand.SetExpiryPolicy SetPolicy(string name, ulong hold) => new(name, hold, Policy);

    /// <summary>Sends a hello and the commands in one write, and returns the events up to the one that meets the condition.</summary>
    private static async Task<List<KeeperEvent>> SendTogetherAsync(
        KeeperHarness keeper, KeeperCommand[] commands, Func<List<KeeperEvent>, bool> isComplete)
    {
        using var timeout = new CancellationTokenSource(WaitTimeout);
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(KeeperDirectory.GetSocketPath(keeper.Directory)), timeout.Token);
        await using var stream = new NetworkStream(socket);
        var hello = new KeeperCommand.Hello("n1", "test", KeeperHandshake.OldestRelease);
        await stream.WriteAsync(commands.Prepend(hello).SelectMany(KeeperJson.SerializeLine).ToArray(), timeout.Token);

        var lines = new LineReader(stream);
        List<KeeperEvent> events = [];
        do
        {
            var line = await lines.ReadAsync(timeout.Token) ?? throw new IOException("the keeper closed the connection");
            Assert.True(KeeperJson.TryRead(line.Span, out KeeperEvent? keeperEvent, out var error), error);
            events.Add(keeperEvent);
        }
        while (!isComplete(events));
        return events;
    }
}
