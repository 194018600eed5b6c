using Membership.Configuration;
using Membership.Daemon.Problems;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Tests.Problems;

public sealed class HostInspectorTests : IDisposable
{
    private const string Text = "cluster: web\nkey_file: k\nnodes:\n  - { name: n1, id: 1, links: [\"127.0.0.1:5405\"] }\n";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-look-");

    /// <summary>A CA rotation has two steps. The second step removes the old CA and does not change the node's certificate file.</summary>
    [Fact]
    public void Removed_CA_no_longer_limits_the_certificate_expiry()
    {
        var old = CertificateAuthority.Create("old", DateTimeOffset.UtcNow, TimeSpan.FromDays(5));
        var next = CertificateAuthority.Create("next", DateTimeOffset.UtcNow, TimeSpan.FromDays(300));
        var nodeCertificate = Access.AccessControlTestServer
            .IssueCertificate(next, CertificateUse.Client, "n1", [], TimeSpan.FromDays(200));
        var file = Write(
            "m.yaml",
            $"{Text}  - {{ name: n2, id: 2, links: [\"127.0.0.2:5405\"] }}\nquorum: {{ witness: {{ address: \"127.0.0.1:5403\", algorithm: "
            + $"ffsplit, ca_file: ca.pem, certificate_file: node.pem, key_file: node.key }} }}\n");
        Write("ca.pem", old.CertificatePem + next.CertificatePem);
        Write("node.pem", nodeCertificate.CertificatePem);
        Write("node.key", nodeCertificate.KeyPem);
        var active = ConfigurationReader.ReadFile(file, "n1").Configuration!;   // not null: the file written above is valid
        var inspector = new HostInspector(file, _directory.FullName, TimeProvider.System);
        Assert.True(inspector.CollectFacts(active).WitnessCertificateLeft < TimeSpan.FromDays(6));

        Write("ca.pem", next.CertificatePem);

        Assert.True(inspector.CollectFacts(active).WitnessCertificateLeft > TimeSpan.FromDays(100));
    }

    private string Write(string name, string text)
    {
        var path = Path.Combine(_directory.FullName, name);
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return path;
    }

    public void Dispose() => _directory.Delete(recursive: true);
}
