using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Membership.Client;
using Membership.Grpc.Tls;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.Samples.Tests.Installation;

/// <summary>Tests the forms of credentials and the TLS versions with which an application can reach a real daemon.</summary>
[Trait("Depth", "system")]
[Collection(nameof(Installation))]
public sealed class ClientCredentialTests
{
    [Fact]
    public async Task Certificate_objects_are_requested_for_each_connection()
    {
        await using var cluster = CreateCluster();
        await cluster.StartAllAsync();
        var files = cluster.IssueClientCertificate("program");
        using var authority = X509CertificateLoader.LoadCertificateFromFile(files.Authorities);
        using var withoutKey = X509CertificateLoader.LoadCertificateFromFile(files.Certificate);
        using var withKey = X509Certificate2.CreateFromPemFile(files.Certificate, files.Key);
        var current = new TlsCertificates { Authorities = [authority], Certificate = withoutKey };
        await using var client = MembershipClient.Create(
            new MembershipClientOptions { Endpoint = $"{cluster.GetRemoteApiUri(1)}", CertificateProvider = () => current });

        await AssertFailsAsync(client, "has no private key");
        current = new TlsCertificates { Authorities = [], Certificate = withKey };
        await AssertFailsAsync(client, "no self-signed root");
        current = current with { Authorities = [authority] };
        Assert.Equal("n1", (await client.GetStatusAsync()).NodeName);
    }

    [Fact]
    public async Task World_readable_key_is_accepted_only_if_read_only_and_only_by_a_client()
    {
        await using var cluster = CreateCluster();
        await cluster.StartAllAsync();
        var files = cluster.IssueClientCertificate("program");
        await using var client = MembershipClient.Create(
            new MembershipClientOptions { Endpoint = $"{cluster.GetRemoteApiUri(1)}", Tls = files });

        ExternalCommand.Run("chmod", "0644", files.Key);
        await AssertFailsAsync(client, "chmod 0600");
        ExternalCommand.Run("chmod", "0444", files.Key);
        Assert.Equal("n1", (await client.GetStatusAsync()).NodeName);
        Assert.Throws<TlsFileException>(() => TlsCredentials.Load(files));
    }

    [Theory]
    [InlineData("", SslProtocols.Tls12, true, false)]
    [InlineData("allow_tls12: true,", SslProtocols.Tls12, true, true)]
    [InlineData("allow_tls12: true,", SslProtocols.Tls12, false, false)]
    [InlineData("allow_tls12: true,", SslProtocols.Tls13, true, true)]
    public async Task Tls_1_2_needs_the_setting_and_a_certificate(string setting, SslProtocols version, bool hasCertificate, bool connects)
    {
        await using var cluster = CreateCluster(setting);
        await cluster.StartAllAsync();
        var address = cluster.GetRemoteApiUri(1);
        var options = TlsChannel.LoadOptions(address, cluster.IssueClientCertificate("program"));
        options.EnabledSslProtocols = version;
        if (!hasCertificate) options.ClientCertificateContext = null;
        using var channel = TlsChannel.OpenWithOptions(address, () => options, TlsChannel.DefaultMaxReceiveBytes);

        using var call = new MembershipService.MembershipServiceClient(channel).GetStatusAsync(new GetStatusRequest());

        if (connects) Assert.Equal("n1", (await call).NodeName);
        else await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
    }

    private static LoopbackCluster CreateCluster(string setting = "")
    {
        var cluster = new LoopbackCluster(1, $$"""api: { {{setting}} tcp: "{api}", roles: { app: ["cert:program"] } }""" + "\n");
        cluster.CreateCertificates();
        return cluster;
    }

    private static async Task AssertFailsAsync(MembershipClient client, string message) => Assert.Contains(
        message, (await Assert.ThrowsAsync<MembershipException>(() => client.GetStatusAsync())).Message, StringComparison.Ordinal);
}
