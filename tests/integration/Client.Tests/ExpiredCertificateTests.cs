using Membership.Grpc.Tls;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests that the client itself reports its expired certificate, because the server would only close the connection.</summary>
public sealed class ExpiredCertificateTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("ended-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Expired_certificate_is_reported_with_its_file_and_expiry_time()
    {
        var expired = CertificateAuthority.Create("a", DateTimeOffset.UtcNow.AddDays(-2), TimeSpan.FromDays(1));
        var files = new TlsFiles
        {
            Authorities = Path.Combine(_folder, "ca.pem"),
            Certificate = Path.Combine(_folder, "own.pem"),
            Key = Path.Combine(_folder, "own.key"),
        };
        await File.WriteAllTextAsync(files.Authorities, expired.CertificatePem);
        await File.WriteAllTextAsync(files.Certificate, expired.CertificatePem);
        await File.WriteAllTextAsync(files.Key, expired.KeyPem);
        File.SetUnixFileMode(files.Key, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = "https://127.0.0.1:1", Tls = files });

        var failure = await Assert.ThrowsAsync<MembershipException>(() => client.GetStatusAsync());

        Assert.Equal(MembershipReason.Unavailable, failure.Reason);
        Assert.Contains(
            $"{files.Certificate}: the certificate has expired ({expired.NotAfter:yyyy-MM-dd HH:mm} UTC). Issue a new one", failure.Message,
            StringComparison.Ordinal);
    }
}
