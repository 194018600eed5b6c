using Membership.Configuration;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests that --check-config checks certificates for expiry as well as for existence.</summary>
public sealed class CertificateCheckTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("membership-check-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData(
        "api: { tcp: \"10.0.0.0/24:7801\", tls: { ca: ca.pem, certificate: node.pem, key: node.key } }", "remote clients will be rejected")]
    [InlineData(
        "quorum: { witness: { address: \"w:5403\", algorithm: ffsplit, ca_file: ca.pem, certificate_file: node.pem, key_file: node.key } }",
        "the witness will reject this node")]
    public async Task Missing_or_expired_api_and_witness_certificates_cause_a_warning(string section, string consequence)
    {
        File.WriteAllText(Path.Combine(_folder, "m.yaml"), $$"""
            cluster: web
            key_file: web.key
            {{section}}
            nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }, { name: n2, id: 2, links: ["10.0.0.2:5405"] }]
            """);

        Assert.Equal(
            3, (await CheckAsync()).Split("does not exist on this host. The daemon will not start without it, because").Length - 1);
        WriteCertificates(TimeSpan.FromDays(1));
        Assert.DoesNotContain(".pem", await CheckAsync(), StringComparison.Ordinal);
        WriteCertificates(TimeSpan.FromDays(-1));
        Assert.Contains(
            $", so {consequence}. Issue a new certificate with mbr ca issue. (warning)", await CheckAsync(), StringComparison.Ordinal);
    }

    private async Task<string> CheckAsync()
    {
        using var errors = new StringWriter();
        Assert.True(await new ConfigurationCheckPrinter(Path.Combine(_folder, "m.yaml"), null).RunAsync(TextWriter.Null, errors));
        return errors.ToString();
    }

    // The certificate is dated two days ago, so that a negative remaining time gives an expired certificate.
    private void WriteCertificates(TimeSpan remaining)
    {
        var authority = CertificateAuthority.Create("a", DateTimeOffset.UtcNow.AddDays(-2), TimeSpan.FromDays(2) + remaining);
        File.WriteAllText(Path.Combine(_folder, "ca.pem"), authority.CertificatePem);
        File.WriteAllText(Path.Combine(_folder, "node.pem"), authority.CertificatePem);
        File.WriteAllText(Path.Combine(_folder, "node.key"), authority.KeyPem);
        File.SetUnixFileMode(Path.Combine(_folder, "node.key"), UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }
}
