using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration.Review;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the key <c>conflict_check</c> beside older nodes.</summary>
public sealed class ConflictCheckKeyTests
{
    [Fact]
    public void Only_false_changes_the_settings_and_needs_version_7()
    {
        var (plain, on, off) = (Parse(""), Parse(", conflict_check: true"), Parse(", conflict_check: false"));
        var mixed = new QuorumState(null, true, 2, 2, 3, default!, [], 1, false, false, default)
        {
            ProtocolVersion = ProtocolVersions.V6,
            NodesBlockingUpgrade = [new NodeId(2)],
        };

        Assert.Equal("""{"address":"10.0.0.100/24"}""", on.Resources[0].Settings);
        Assert.Null(ProtocolVersionCheck.Check(on, plain, mixed, static node => $"n{node}"));
        Assert.Equal("resources.web.conflict_check", ProtocolVersionCheck.Check(off, plain, mixed, static node => $"n{node}")?.Path);
    }

    private static ClusterConfiguration Parse(string keys)
    {
        var text = "cluster: web\nkey_file: k\nnodes: [{ name: n1, id: 1, links: [\"10.0.0.1:5405\"] }]\n"
            + $"resources: [{{ name: web, type: ip, address: 10.0.0.100/24{keys} }}]\n";
        var result = ConfigurationReader.Read("/no/such/directory/membership.yaml", Encoding.UTF8.GetBytes(text), null);
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }
}
