using System.Net;
using Membership.Cli.Demo;
using Membership.Cli.Text;
using Membership.V1;

namespace Membership.Cli.Tests.Demo;

public class DemoScreenTests
{
    private readonly DemoClusterState _picture = new(2, TimeProvider.System);

    [Fact]
    public void The_screen_shows_nodes_views_and_the_proof_of_one_order()
    {
        for (var node = 1; node <= 2; node++)
        {
            _picture.Apply(new DemoEvent.Started(node, 4710 + node));
            _picture.Apply(new DemoEvent.StreamOpened(node));
            _picture.Apply(Piece(node, new RingEvent { View = View() }));
            _picture.Apply(Piece(node, new RingEvent { Message = new RingMessage { Seq = 9, Sender = 1, Counter = 5 } }));
        }

        var screen = DemoScreen.Draw(_picture, Terminal.Plain, "/tmp/x").ToString();

        Assert.Contains("4711", screen, StringComparison.Ordinal);
        Assert.Contains("n1 n2", screen, StringComparison.Ordinal);
        Assert.Contains("message order: identical on 2 nodes (n1 n2), 1 messages in this view", screen, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(80, 24)]
    [InlineData(60, 20)]
    [InlineData(120, 50)]
    public void Title_column_names_all_nodes_and_the_keys_are_in_sight_on_any_terminal(int width, int height)
    {
        var picture = new DemoClusterState(5, TimeProvider.System, new IPEndPoint(IPAddress.Loopback, 20_000));
        for (var node = 1; node <= 5; node++)
        {
            picture.Apply(new DemoEvent.Started(node, 4710 + node));
            picture.Apply(new DemoEvent.StreamOpened(node));
            picture.Apply(Piece(node, new RingEvent { View = View() }));
        }
        picture.Apply(new DemoEvent.Resources(2, Table(place: 9, owner: 2)));

        var lines = DemoScreen.Draw(picture, Terminal.Plain with { Width = width, Height = height - 1 }, "/tmp/membership-demo.12345.9f3c51d0").ToString().Split('\n', StringSplitOptions.None)[..^1];

        Assert.True(lines.Length < height, $"{lines.Length} lines");
        Assert.All(lines, line => Assert.True(line.Length <= width, line));
        Assert.Contains(lines, static line => line.Contains("/tmp/membership-demo.12345.9f3c51d0", StringComparison.Ordinal));
        Assert.Contains(lines, static line => line.StartsWith(" NODE  STATE", StringComparison.Ordinal));
        Assert.Equal(["n1", "n2", "n3", "n4", "n5"], lines.Where(static line => line.Contains("starting", StringComparison.Ordinal) || line.Contains("no response", StringComparison.Ordinal)).Select(static line => line[1..3]));
        Assert.EndsWith("quit", lines[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void The_screen_shows_the_service_as_the_node_knows_it_that_knows_most()
    {
        var picture = new DemoClusterState(2, TimeProvider.System, new IPEndPoint(IPAddress.Loopback, 20_000));
        picture.Apply(new DemoEvent.Resources(2, Table(place: 9, owner: 2)));
        picture.Apply(new DemoEvent.Resources(1, Table(place: 5, owner: 1))); // n1 was frozen, so its table is stale.

        var screen = DemoScreen.Draw(picture, Terminal.Plain, "/tmp/x").ToString();

        Assert.Contains("http://127.0.0.1:20000 is served by resource web: running on n2", screen, StringComparison.Ordinal);
    }

    [Fact]
    public void A_daemon_that_ends_by_itself_is_told_apart_from_one_that_was_ended()
    {
        _picture.Apply(new DemoEvent.Exited(1, 137, Expected: true));
        _picture.Apply(new DemoEvent.Exited(2, 70, Expected: false));

        Assert.Equal(["n2 exited unexpectedly with exit code 70"], _picture.UnexpectedExits);
    }

    private static DemoEvent.Stream Piece(int node, RingEvent item) => new(node, [item]);

    private static ResourceTable Table(ulong place, uint owner) =>
        new() { Quorate = true, Era = 1, Place = place, Resources = { new ResourceStatus { Name = "web", State = ResourceState.Running, Owner = owner } } };

    private static View View() => new()
    {
        Id = "1.2a.9f3c51d0",
        Number = 42,
        Members = { new ViewMember { Node = 1, Name = "n1" }, new ViewMember { Node = 2, Name = "n2" } },
    };
}
