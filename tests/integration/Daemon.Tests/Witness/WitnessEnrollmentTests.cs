using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Witness;
using Membership.Daemon.Witness.Server;
using Membership.Grpc.Tls;
using Membership.Settings.Enrollment;

namespace Membership.Daemon.Tests.Witness;

public sealed class WitnessEnrollmentTests
{
    // Computed with OpenSSL for the cluster web and a key of zeros. With another value, an upgraded node would lose its witness.
    private const string Fingerprint = "d99b26b5330cb8aaa79d6fa55604f5c6b21792f17ed8ad2d62d435e0a0ac5dd3";

    [Fact]
    public void Derived_authority_never_changes()
    {
        using var authority = X509Certificate2.CreateFromPem(DerivedAuthority.ExportCertificate("web", new byte[32]));

        Assert.Equal(("CN=membership cluster", Fingerprint), (authority.Subject, PinnedTls.GetFingerprint(authority)));
    }

    [Theory]
    [InlineData("Web", 0, true)]
    [InlineData("Web", 1, false)]
    [InlineData("db", 0, false)]
    public void Only_the_same_cluster_and_key_give_a_trusted_certificate(string cluster, byte firstKeyByte, bool isTrusted)
    {
        var pem = DerivedAuthority.ExportCertificate("Web", new byte[32]);
        using var node = DerivedAuthority.Issue(cluster, [firstKeyByte, .. new byte[31]], NodeCertificate.FormatNodeUri("Web", "n1"));
        using var chain = new X509Chain
        {
            ChainPolicy = { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck },
        };
        chain.ChainPolicy.CustomTrustStore.ImportFromPem(pem);

        Assert.Equal(isTrusted, chain.Build(node));
        Assert.Null(NodeCertificate.Validate(node, "Web", "n1"));
        Assert.DoesNotContain("PRIVATE", pem, StringComparison.Ordinal);
    }

    [Fact]
    public void Witness_follows_a_rotation_across_restarts_until_it_is_invited_again()
    {
        var folder = Directory.CreateTempSubdirectory("enrolled").FullName;
        try
        {
            var files = new TlsFiles { Authorities = $"{folder}/ca.pem", Certificate = $"{folder}/own.pem", Key = $"{folder}/own.pem" };
            using var identity = PinnedTls.CreateIdentity();
            using var key = identity.GetECDsaPrivateKey();
            File.WriteAllText(files.Key, $"{identity.ExportCertificatePem()}\n{key?.ExportPkcs8PrivateKeyPem()}\n");
            File.SetUnixFileMode(files.Key, UnixFileMode.UserRead);
            File.WriteAllText(files.Authorities, Authority(1));
            var configuration = new WitnessServerConfiguration(new IPEndPoint(IPAddress.Loopback, 0), files, [new("web", null)]);
            EnrolledAuthorities Start() => Assert.IsType<EnrolledAuthorities>(EnrolledAuthorities.Open(configuration, folder));
            var witness = Start();

            Assert.Contains("lock itself out", witness.Replace([Authority(2)], Node(1)), StringComparison.Ordinal);
            Assert.Contains("derived", witness.Replace([Authority(1), "text"], Node(1)), StringComparison.Ordinal);
            Assert.Null(witness.Replace([Authority(1), Authority(2)], Node(1)));
            Assert.Equal([1, 2], ListTrusted(witness));
            Assert.Null(witness.Replace([Authority(2)], Node(2)));
            Assert.Contains("no longer trusted", witness.Replace([Authority(1)], Node(1)), StringComparison.Ordinal);
            Assert.Equal([2], ListTrusted(Start()));

            File.WriteAllText(files.Authorities, Authority(3));
            Assert.Equal([3], ListTrusted(Start()));
            File.WriteAllText(files.Authorities, identity.ExportCertificatePem());
            Assert.Null(EnrolledAuthorities.Open(configuration, folder));
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }

        static string Authority(int key) => DerivedAuthority.ExportCertificate("web", [(byte)key, .. new byte[31]]);
        static X509Certificate2 Node(int key) => DerivedAuthority.Issue("web", [(byte)key, .. new byte[31]], "membership://web/node/n1");
        static IEnumerable<int> ListTrusted(EnrolledAuthorities witness) =>
            Enumerable.Range(1, 3).Where(key => witness.Credentials.Current.Vouches(Node(key)));
    }

    [Theory]
    [InlineData($"key_id: 1, fingerprint: {Fingerprint}", "")]
    [InlineData($"key_id: 1, fingerprint: {Fingerprint}, ca_file: a", "quorum.witness.ca_file")]
    [InlineData($"key_id: 0, fingerprint: {Fingerprint}", "quorum.witness.key_id")]
    [InlineData($"fingerprint: {Fingerprint}", "quorum.witness.key_id")]
    [InlineData("key_id: 1, fingerprint: ab", "quorum.witness.fingerprint")]
    [InlineData("key_id: 1", "quorum.witness.fingerprint")]
    public void Fingerprint_and_key_id_together_replace_the_files(string settings, string errors)
    {
        var result = ConfigurationReader.Read("/m.yaml", Encoding.UTF8.GetBytes($$"""
            cluster: web
            key_file: web.key
            quorum: { witness: { address: "w:5403", algorithm: ffsplit, {{settings}} } }
            nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }, { name: n2, id: 2, links: ["10.0.0.2:5405"] }]
            """), null);

        Assert.Equal(errors, string.Join(' ', result.Errors.Select(static error => error.Path)));
    }
}
