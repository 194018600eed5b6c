using Membership.Daemon.Configuration;
using Membership.Daemon.Problems;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Tests.Problems;

public sealed class MachineLookTests : IDisposable
{
    private const string Text = "cluster: web\nkey_file: k\nnodes:\n  - { name: n1, id: 1, links: [\"127.0.0.1:5405\"] }\n";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-look-");

    /// <summary>The daemon may have reloaded the file between two inspections, so a stale result would be reported as a pending change.</summary>
    [Fact]
    public void A_file_is_seen_as_it_is_however_soon_the_next_look_comes()
    {
        var file = Path.Combine(_directory.FullName, "m.yaml");
        File.WriteAllText(file, Text);
        var inForce = ConfigurationReader.ReadFile(file, "n1").Configuration!;   // not null: the file written above is valid
        var look = new HostInspector(file, _directory.FullName, new HandTime());
        var before = look.Collect(inForce).ConfigurationText;

        File.WriteAllText(file, $"{Text}timing: fast\n");

        Assert.NotEqual(before, look.Collect(inForce).ConfigurationText);
        Assert.Equal(EffectiveConfiguration.Format(ConfigurationReader.ReadFile(file, "n1").Configuration!), look.Collect(inForce).ConfigurationText);   // not null: the file is valid
    }

    /// <summary>A CA rotation has two steps. The second step removes the old CA and does not change the node's certificate file.</summary>
    [Fact]
    public void An_authority_that_was_let_go_ends_no_certificate_any_more()
    {
        var old = CertificateAuthority.Create("old", DateTimeOffset.UtcNow, TimeSpan.FromDays(5));
        var next = CertificateAuthority.Create("next", DateTimeOffset.UtcNow, TimeSpan.FromDays(300));
        var own = Access.AccessServer.Issue(next, CertificateUse.Client, "n1", [], TimeSpan.FromDays(200));
        var file = Write("m.yaml", $"{Text}  - {{ name: n2, id: 2, links: [\"127.0.0.2:5405\"] }}\nquorum: {{ witness: {{ address: \"127.0.0.1:5403\", algorithm: ffsplit, ca_file: ca.pem, certificate_file: node.pem, key_file: node.key }} }}\n");
        Write("ca.pem", old.CertificatePem + next.CertificatePem);
        Write("node.pem", own.CertificatePem);
        Write("node.key", own.KeyPem);
        var inForce = ConfigurationReader.ReadFile(file, "n1").Configuration!;   // not null: the file written above is valid
        var look = new HostInspector(file, _directory.FullName, TimeProvider.System);
        Assert.True(look.Collect(inForce).WitnessCertificateLeft < TimeSpan.FromDays(6));

        Write("ca.pem", next.CertificatePem);

        Assert.True(look.Collect(inForce).WitnessCertificateLeft > TimeSpan.FromDays(100));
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
