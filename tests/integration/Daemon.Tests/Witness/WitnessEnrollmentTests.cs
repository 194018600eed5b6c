using System.Security.Cryptography.X509Certificates;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Witness;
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
