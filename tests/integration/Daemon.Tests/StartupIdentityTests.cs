using System.Text;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.State;
using Membership.Links;

namespace Membership.Daemon.Tests;

/// <summary>Tests as which node a daemon starts on a state directory that has a record.</summary>
public sealed class StartupIdentityTests : IDisposable
{
    private readonly string _state = Directory.CreateTempSubdirectory("membership-identity-").FullName;

    public StartupIdentityTests() => new NodeRecord("web", new NodeId(1), "n1").Write(_state);

    public void Dispose() => Directory.Delete(_state, recursive: true);

    [Fact]
    public void Record_prevails_over_the_host_name() =>
        Assert.Equal("n1", Choose($"n1:1 {System.Net.Dns.GetHostName().Split('.')[0]}:2").Name);

    [Fact]
    public void Node_whose_id_was_changed_still_starts() => Assert.Equal(new NodeId(7), Choose("n1:7 n2:2", "--node", "n1").Id);

    [Theory]
    [InlineData("n2:2 n3:3", 78, "was removed from the cluster")]
    [InlineData("n1:1 n2:2", 65, "state directory of n1", "--node", "n2")]
    public void Removed_node_and_another_nodes_state_are_named(string nodes, int code, string text, params string[] arguments)
    {
        var error = Assert.Throws<DaemonStartException>(() => Choose(nodes, arguments));

        Assert.Equal(code, error.ExitCode);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }

    private NodeConfiguration Choose(string nodes, params string[] arguments)
    {
        var entries = nodes.Split(' ').Select(static node => node.Split(':'))
            .Select(static node => $"{{ name: \"{node[0]}\", id: {node[1]}, links: [\"203.0.113.{node[1]}:5405\"] }}");
        var text = $"cluster: web\nkey_file: k\nnodes: [{string.Join(", ", entries)}]\n";
        var file = ConfigurationReader.Read("/m.yaml", Encoding.UTF8.GetBytes(text), null).Configuration!;
        return StartupIdentity.Choose(CommandLine.Parse(["--state-dir", _state, .. arguments]), file);
    }
}
