using System.Net;
using Membership.Cli.Demo;
using Membership.Cli.Text;
using Membership.V1;

namespace Membership.Cli.Tests.Demo;

public class DemoScreenTests
{
    private readonly DemoClusterState _cluster = new(2, TimeProvider.System);

    [Fact]
    public void Screen_shows_nodes_views_and_the_message_order_check()
    {
        for (var node = 1; node <= 2; node++)
        {
            _cluster.Apply(new DemoEvent.DaemonStarted(node, 4710 + node));
            _cluster.Apply(new DemoEvent.StreamOpened(node));
            _cluster.Apply(StreamEvent(node, new RingEvent { View = CreateView() }));
            _cluster.Apply(StreamEvent(node, new RingEvent { Message = new RingMessage { Seq = 9, Sender = 1, Counter = 5 } }));
        }

        var screen = DemoScreen.Draw(_cluster, Terminal.Plain, "/tmp/x").ToString();

        Assert.Contains("4711", screen, StringComparison.Ordinal);
        Assert.Contains("n1 n2", screen, StringComparison.Ordinal);
        Assert.Contains("message order: identical on 2 nodes (n1 n2), 1 messages in this view", screen, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(80, 24)]
    [InlineData(60, 20)]
    [InlineData(120, 50)]
    public void Title_headings_all_nodes_and_key_help_fit_on_each_terminal_size(int width, int height)
    {
        var cluster = new DemoClusterState(5, TimeProvider.System, new IPEndPoint(IPAddress.Loopback, 20_000));
        for (var node = 1; node <= 5; node++)
        {
            cluster.Apply(new DemoEvent.DaemonStarted(node, 4710 + node));
            cluster.Apply(new DemoEvent.StreamOpened(node));
            cluster.Apply(StreamEvent(node, new RingEvent { View = CreateView() }));
        }
        cluster.Apply(new DemoEvent.ResourceTableChanged(2, CreateResourceTable(position: 9, owner: 2)));

        var lines = DemoScreen
            .Draw(cluster, Terminal.Plain with { Width = width, Height = height - 1 }, "/tmp/membership-demo.12345.9f3c51d0")
            .ToString()
            .Split('\n', StringSplitOptions.None)[..^1];

        Assert.True(lines.Length < height, $"{lines.Length} lines");
        Assert.All(lines, line => Assert.True(line.Length <= width, line));
        Assert.Contains(lines, static line => line.Contains("/tmp/membership-demo.12345.9f3c51d0", StringComparison.Ordinal));
        Assert.Contains(lines, static line => line.StartsWith(" NODE  STATE", StringComparison.Ordinal));
        Assert.Equal(
            ["n1", "n2", "n3", "n4", "n5"],
            lines
                .Where(static line =>
                    line.Contains("starting", StringComparison.Ordinal) || line.Contains("no response", StringComparison.Ordinal))
                .Select(static line => line[1..3]));
        Assert.EndsWith("quit", lines[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void Screen_shows_the_service_from_the_newest_resource_table()
    {
        var cluster = new DemoClusterState(2, TimeProvider.System, new IPEndPoint(IPAddress.Loopback, 20_000));
        cluster.Apply(new DemoEvent.ResourceTableChanged(2, CreateResourceTable(position: 9, owner: 2)));
        // n1 was frozen, so its table is stale.
        cluster.Apply(new DemoEvent.ResourceTableChanged(1, CreateResourceTable(position: 5, owner: 1)));

        var screen = DemoScreen.Draw(cluster, Terminal.Plain, "/tmp/x").ToString();

        Assert.Contains("http://127.0.0.1:20000 is served by resource web: running on n2", screen, StringComparison.Ordinal);
    }

    [Fact]
    public void Only_unrequested_daemon_exits_are_reported_as_unexpected()
    {
        _cluster.Apply(new DemoEvent.DaemonExited(1, 137, Expected: true));
        _cluster.Apply(new DemoEvent.DaemonExited(2, 70, Expected: false));

        Assert.Equal(["n2 exited unexpectedly with exit code 70"], _cluster.UnexpectedExits);
    }

    private static DemoEvent.RingEventsReceived StreamEvent(int node, RingEvent item) => new(node, [item]);

    private static ResourceTable CreateResourceTable(ulong position, uint owner) =>
        new()
        {
            Quorate = true,
            Era = 1,
            Place = position,
            Resources = { new ResourceStatus { Name = "web", State = ResourceState.Running, Owner = owner } },
        };

    private static View CreateView() => new()
    {
        Id = "1.2a.9f3c51d0",
        Number = 42,
        Members = { new ViewMember { Node = 1, Name = "n1" }, new ViewMember { Node = 2, Name = "n2" } },
    };
}
