using System.Text;
using Membership.Configuration;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the key <c>conflict_check</c>.</summary>
public sealed class ConflictCheckKeyTests
{
    [Fact]
    public void Only_false_changes_the_settings()
    {
        var (on, off) = (Parse(", conflict_check: true"), Parse(", conflict_check: false"));

        Assert.Equal("""{"address":"10.0.0.100/24"}""", on.Resources[0].Settings);
        Assert.NotEqual(on.Resources[0].Settings, off.Resources[0].Settings);
    }

    private static ClusterConfiguration Parse(string keys)
    {
        var text = "cluster: web\nkey_file: k\nnodes: [{ name: n1, id: 1, links: [\"10.0.0.1:5405\"] }]\n"
            + $"resources: [{{ name: web, type: ip, address: 10.0.0.100/24{keys} }}]\n";
        var result = ConfigurationReader.Read("/no/such/directory/membership.yaml", Encoding.UTF8.GetBytes(text), null);
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }
}
