using Membership.Corosync.Cluster;
using Membership.V1;

namespace Membership.Corosync.Tests;

public class SbdWaitTests
{
    private const string Sbd = "sbd (pid 7)";

    private static readonly TimeSpan Token = TimeSpan.FromSeconds(10);

    private readonly SteppedClock _clock = new();

    [Theory]
    [InlineData("pacemakerd (pid 7)", "", false)]
    [InlineData(Sbd, "SBD_DEVICE=\"/dev/sdb;/dev/sdc\"", false)]
    [InlineData(Sbd, "", true)]
    [InlineData(Sbd, "#SBD_DEVICE=/dev/sdb", true)]
    [InlineData(Sbd, "SBD_DEVICE=/dev/sdb\nSBD_DEVICE=\"\"", true)]
    public void Lost_node_is_awaited_only_for_sbd_without_a_disk(string client, string settings, bool isAwaited)
    {
        var wait = CreateWait(client, settings);

        wait.Observe(CreateView(1, 2, 3, 4));

        Assert.Equal(isAwaited ? [5U] : [], wait.ListAwaited(Token));
    }

    [Fact]
    public void Each_node_is_awaited_for_the_token_timeout_or_until_it_returns()
    {
        var wait = CreateWait(Sbd, "");
        wait.Observe(CreateView(1, 2, 3, 4));
        _clock.Now += Token / 2;
        wait.Observe(CreateView(1, 2, 3));

        _clock.Now += Token / 2;
        Assert.Equal([4U], wait.ListAwaited(Token));

        wait.Observe(CreateView(1, 2, 3, 4));
        Assert.Empty(wait.ListAwaited(Token));
    }

    private static View CreateView(params uint[] nodes) =>
        new() { Members = { nodes.Select(static node => new ViewMember { Node = node }) } };

    private SbdWait CreateWait(string client, string settings)
    {
        var wait = new SbdWait(() => settings.Split('\n'), _clock);
        wait.Observe(CreateView(1, 2, 3, 4, 5));
        wait.OnClient(client);
        return wait;
    }

    private sealed class SteppedClock : TimeProvider
    {
        public TimeSpan Now { get; set; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Now.Ticks;
    }
}
