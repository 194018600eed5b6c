using Membership.Daemon.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>What --check-config says of certificates: that they are there is not enough.</summary>
public sealed class CertificateCheckTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("membership-check-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("api: { tcp: \"10.0.0.0/24:7801\", tls: { ca: ca.pem, certificate: node.pem, key: node.key } }", "clients of other machines are refused")]
    [InlineData("quorum: { witness: { address: \"w:5403\", algorithm: ffsplit, ca_file: ca.pem, certificate_file: node.pem, key_file: node.key } }", "the witness refuses this node")]
    public async Task Certificates_that_are_missing_or_have_ended_are_warned_about_wherever_they_are_needed(string section, string then)
    {
        File.WriteAllText(Path.Combine(_folder, "m.yaml"), $$"""
            cluster: web
            key_file: web.key
            {{section}}
            nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }, { name: n2, id: 2, links: ["10.0.0.2:5405"] }]
            """);

        Assert.Equal(3, (await CheckAsync()).Split("does not exist here: the daemon will not start without it, because").Length - 1);
        Write(TimeSpan.FromDays(1));
        Assert.DoesNotContain(".pem", await CheckAsync(), StringComparison.Ordinal);
        Write(TimeSpan.FromDays(-1));
        Assert.Contains($"or an authority that it needs has: {then}. Make a new one with mbr ca issue. (warning)", await CheckAsync(), StringComparison.Ordinal);
    }

    private async Task<string> CheckAsync()
    {
        using var errors = new StringWriter();
        var code = await ConfigurationCheck.RunAsync(CommandLine.Parse(["--check-config", Path.Combine(_folder, "m.yaml")]), TextWriter.Null, errors);
        Assert.Equal(0, code);
        return errors.ToString();
    }

    // Made two days ago, so that the time may be over.
    private void Write(TimeSpan left)
    {
        var made = CertificateAuthority.Create("a", DateTimeOffset.UtcNow.AddDays(-2), TimeSpan.FromDays(2) + left);
        File.WriteAllText(Path.Combine(_folder, "ca.pem"), made.CertificatePem);
        File.WriteAllText(Path.Combine(_folder, "node.pem"), made.CertificatePem);
        File.WriteAllText(Path.Combine(_folder, "node.key"), made.KeyPem);
        File.SetUnixFileMode(Path.Combine(_folder, "node.key"), UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }
}
