using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Grpc.Server.Connections;
using Membership.Grpc.Tls;
using Membership.V1;

namespace Membership.Daemon.Tests.Access;

/// <summary>Tests which connections mutual TLS rejects, and certificate rotation while the daemon runs. All connections use loopback.</summary>
public sealed class TlsTests
{
    [Theory]
    [InlineData("common-name", new string[0], "cert:common-name")]
    [InlineData("cn", new[] { "a.example" }, "cert:a.example")]
    [InlineData("cn", new[] { "a.example", "spiffe://example/b" }, "cert:spiffe://example/b")]
    [InlineData("cn", new[] { "10.0.0.7" }, "cert:cn")]
    public async Task The_name_of_a_certificate_is_its_uri_dns_name_or_common_name(string name, string[] alternatives, string identity)
    {
        await using var server = await AccessServer.StartAsync(roles: "read=cert:*");

        var answer = await new AdminService.AdminServiceClient(server.Remote(name, alternatives)).WhoAmIAsync(new WhoAmIRequest());

        Assert.Equal((identity, Role.Read), (answer.Identity, answer.Role));
    }

    /// <summary>When a certificate is renewed in place, the modification time of a symbolic link to it does not change. The reload must check the link's target.</summary>
    [Fact]
    public void Certificates_to_which_links_lead_are_read_again_too()
    {
        var directory = Directory.CreateTempSubdirectory("membership-tls-");
        string Write(string name, string text)
        {
            var path = Path.Combine(directory.FullName, name);
            File.WriteAllText(path, text);
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            return path;
        }

        var authority = CertificateAuthority.Create("test", DateTimeOffset.UtcNow, TimeSpan.FromDays(9));
        void Renew(TimeSpan lifetime)
        {
            var issued = AccessServer.Issue(authority, CertificateUse.Node, "n1", [], lifetime);
            Write("new.key", issued.KeyPem);
            Write("new.pem", issued.CertificatePem);
        }

        Renew(TimeSpan.FromDays(1));
        var (key, certificate) = (Path.Combine(directory.FullName, "node.key"), Path.Combine(directory.FullName, "node.pem"));
        File.CreateSymbolicLink(key, Path.Combine(directory.FullName, "new.key"));
        File.CreateSymbolicLink(certificate, Path.Combine(directory.FullName, "new.pem"));
        var credentials = TlsCredentials.Load(new TlsFiles { Authorities = Write("ca.pem", authority.CertificatePem), Certificate = certificate, Key = key });
        var before = credentials.Current.ExpiresAt;

        Renew(TimeSpan.FromDays(5));

        Assert.True(credentials.Refresh().ExpiresAt > before + TimeSpan.FromDays(3));
        directory.Delete(recursive: true);
    }

    [Fact]
    public async Task A_client_without_a_certificate_or_with_one_of_another_authority_fails_the_handshake()
    {
        await using var server = await AccessServer.StartAsync(roles: "admin=cert:*");
        var other = CertificateAuthority.Create("test authority", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));   // same name as the server's CA
        var foreign = server.Files("foreign", AccessServer.Issue(other, CertificateUse.Client, "ops", []), server.Path("ca.pem"));

        var strange = await Assert.ThrowsAsync<RpcException>(async () => await WhoAmI(server, foreign));
        var bare = await Assert.ThrowsAnyAsync<Exception>(() => TalkAsync(server, new SslClientAuthenticationOptions { EnabledSslProtocols = SslProtocols.Tls13 }));

        Assert.True(strange.StatusCode is StatusCode.Unavailable or StatusCode.Unauthenticated, strange.ToString());
        Assert.True(bare is IOException or AuthenticationException, bare.ToString());
        var refusals = server.Log.Of(6055);
        Assert.Contains(refusals, line => line.Contains("its certificate (CN=ops) is not valid", StringComparison.Ordinal));
        Assert.Contains(refusals, line => line.Contains("it has no certificate", StringComparison.Ordinal));
        Assert.Equal(0, server.Control.DeniedCount);
    }

    [Fact]
    public async Task A_certificate_that_has_ended_or_is_not_for_clients_fails_the_handshake()
    {
        await using var server = await AccessServer.StartAsync(roles: "admin=cert:*");
        using var signer = X509Certificate2.CreateFromPem(server.Authority.CertificatePem, server.Authority.KeyPem);
        var ended = CertificateAuthority.Issue(signer, CertificateUse.Client, "ended", [], DateTimeOffset.UtcNow, TimeSpan.FromMinutes(-1));
        var lone = CertificateAuthority.Create("self", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));

        foreach (var (name, issued) in new[] { ("ended", ended), ("self", lone) })
        {
            var failure = await Assert.ThrowsAsync<RpcException>(async () => await WhoAmI(server, server.Files(name, issued, server.Path("ca.pem"))));
            Assert.True(failure.StatusCode is StatusCode.Unavailable or StatusCode.Unauthenticated, failure.ToString());
        }
    }

    [Fact]
    public async Task Tls_of_before_1_3_is_refused()
    {
        await using var server = await AccessServer.StartAsync(roles: "admin=cert:*");
        var files = server.ClientFiles("old");
        using var certificate = X509Certificate2.CreateFromPemFile(files.Certificate, files.Key);

        await Assert.ThrowsAnyAsync<Exception>(() => TalkAsync(server, new SslClientAuthenticationOptions { EnabledSslProtocols = SslProtocols.Tls12, ClientCertificates = [certificate] }));
        await TalkAsync(server, new SslClientAuthenticationOptions { EnabledSslProtocols = SslProtocols.Tls13, ClientCertificates = [certificate], ApplicationProtocols = [SslApplicationProtocol.Http2] });
    }

    [Fact]
    public async Task A_client_does_not_talk_to_a_server_of_another_authority_name_or_purpose()
    {
        await using var server = await AccessServer.StartAsync(roles: "admin=cert:*");
        var good = server.ClientFiles("c");
        var other = CertificateAuthority.Create("other", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        server.Write("other.pem", other.CertificatePem);

        var authority = await Assert.ThrowsAsync<RpcException>(async () => await WhoAmI(server, good with { Authorities = server.Path("other.pem") }));
        Replace(server, CertificateUse.Node, ["another.host"]);
        var name = await Assert.ThrowsAsync<RpcException>(async () => await WhoAmI(server, good));
        Replace(server, CertificateUse.Client, ["127.0.0.1"]);
        var purpose = await Assert.ThrowsAsync<RpcException>(async () => await WhoAmI(server, good));
        Replace(server, CertificateUse.Node, ["127.0.0.1"]);
        await WhoAmI(server, good);

        Assert.Equal([StatusCode.Unauthenticated, StatusCode.Unauthenticated, StatusCode.Unauthenticated], [authority.StatusCode, name.StatusCode, purpose.StatusCode]);
    }

    [Fact]
    public async Task Certificates_of_the_server_rotate_while_calls_go_on_and_bad_files_change_nothing()
    {
        await using var server = await AccessServer.StartAsync(roles: "admin=cert:*");
        var files = server.ClientFiles("c");
        using var running = new MembershipService.MembershipServiceClient(server.Remote(files)).WatchViews(new WatchViewsRequest());
        Assert.True(await running.ResponseStream.MoveNext(CancellationToken.None));

        var before = await ServerSerialAsync(server, files);
        Replace(server, CertificateUse.Node, ["127.0.0.1"]);
        var after = await ServerSerialAsync(server, files);
        server.Write("node.pem", "garbage");
        var garbled = await ServerSerialAsync(server, files);

        Assert.NotEqual(before, after);
        Assert.Equal(after, garbled);
        Assert.False(running.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
    }

    [Fact]
    public async Task Taking_an_authority_away_cuts_those_it_vouched_for_and_nobody_else()
    {
        await using var server = await AccessServer.StartAsync(roles: "admin=cert:*");
        var second = CertificateAuthority.Create("second", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        server.Write("both.pem", server.Authority.CertificatePem + second.CertificatePem);
        server.Write("ca.pem", server.Authority.CertificatePem + second.CertificatePem);
        server.Listener.Refresh();
        using var first = Watch(server, server.ClientFiles("first") with { Authorities = server.Path("both.pem") });
        using var other = Watch(server, server.Files("other", AccessServer.Issue(second, CertificateUse.Client, "other", []), server.Path("both.pem")));
        Assert.True(await first.ResponseStream.MoveNext(CancellationToken.None));
        Assert.True(await other.ResponseStream.MoveNext(CancellationToken.None));

        server.Write("ca.pem", server.Authority.CertificatePem);
        server.Listener.Refresh();

        await Assert.ThrowsAsync<RpcException>(() => other.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(AccessServer.Patience));
        Assert.False(first.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
        Assert.Contains(server.Log.Of(6055), line => line.Contains("is no longer signed by a trusted CA", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_connection_with_the_certificate_of_an_authority_in_between_stays()
    {
        await using var server = await AccessServer.StartAsync(roles: "admin=cert:*");
        var (root, between, leaf) = IssueThrough();
        server.Write("ca.pem", server.Authority.CertificatePem + root.ExportCertificatePem() + "\n");
        var files = server.Files("leaf", leaf with { CertificatePem = leaf.CertificatePem + between.CertificatePem }, server.Path("ca.pem"));
        using var watch = Watch(server, files);
        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None));

        server.Listener.Refresh();

        Assert.Equal(Role.Admin, (await WhoAmI(server, files)).Role);
        Assert.False(watch.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
        Assert.DoesNotContain(server.Log.Of(6055), static line => line.Contains("no longer signed by a trusted CA", StringComparison.Ordinal));
    }

    private static (X509Certificate2 Root, IssuedCertificate Between, IssuedCertificate Leaf) IssueThrough()
    {
        using var rootKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var root = AuthorityRequest("CN=root", rootKey).CreateSelfSigned(DateTimeOffset.UtcNow.AddMinutes(-1), DateTimeOffset.UtcNow.AddHours(1));
        using var signed = AuthorityRequest("CN=between", key).Create(root, DateTimeOffset.UtcNow.AddMinutes(-1), DateTimeOffset.UtcNow.AddMinutes(50), [7]);
        var between = CertificateAuthority.Create("any", DateTimeOffset.UtcNow, TimeSpan.FromDays(1)) with { CertificatePem = signed.ExportCertificatePem() + "\n", KeyPem = key.ExportPkcs8PrivateKeyPem() };
        return (root, between, AccessServer.Issue(between, CertificateUse.Client, "leaf", [], TimeSpan.FromMinutes(10)));
    }

    private static CertificateRequest AuthorityRequest(string name, ECDsa key)
    {
        var request = new CertificateRequest(name, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        return request;
    }

    [Theory]
    [InlineData("10.0.0.0/24:7801", "10.0.0.1:7801", null)]             // the node's own address is preferred
    [InlineData("192.0.2.0/24:7801", "192.0.2.7:7801", null)]
    [InlineData("198.51.100.0/24:7801", "0.0.0.0:7801", "198.51.100.0/24")]
    [InlineData("[fd00::]/64:7801", "[::]:7801", "fd00::/64")]
    [InlineData("198.51.100.9:7801", "198.51.100.9:7801", null)]         // can be bound before the host has the address
    [InlineData("0.0.0.0:7801", "0.0.0.0:7801", null)]
    public void A_network_in_which_the_machine_has_no_address_yet_is_awaited(string tcp, string at, string? awaited)
    {
        var place = TcpListenAddress.Resolve(tcp, [IPAddress.Parse("10.0.0.1")], [IPAddress.Parse("10.0.0.0"), IPAddress.Parse("192.0.2.8"), IPAddress.Parse("192.0.2.7")]);

        Assert.Equal((at, awaited), (place.At.ToString(), place.Awaited?.ToString()));
    }

    [Fact]
    public async Task Who_awaits_an_address_serves_nobody_at_another_one()
    {
        await using var server = await AccessServer.StartAsync(within: IPNetwork.Parse("127.0.0.1/32"), roles: "read=cert:*");
        var files = server.ClientFiles("c");

        var served = await new AdminService.AdminServiceClient(server.Remote(files, "127.0.0.1")).WhoAmIAsync(new WhoAmIRequest());
        var refused = await Assert.ThrowsAsync<RpcException>(async () => await new AdminService.AdminServiceClient(server.Remote(files, "127.0.0.2")).WhoAmIAsync(new WhoAmIRequest()));

        Assert.Equal((Role.Read, StatusCode.Unavailable), (served.Role, refused.StatusCode));
        Assert.Contains(server.Log.Of(6055), line => line.Contains("the local address 127.0.0.2 is outside the configured network", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Connections_beyond_the_limit_of_a_source_are_refused_and_those_within_go_on()
    {
        await using var server = await AccessServer.StartAsync(new ConnectionLimits(10, 2), roles: "read=cert:*");
        using var first = Watch(server, server.ClientFiles("c"));
        Assert.True(await first.ResponseStream.MoveNext(CancellationToken.None));
        using var idle = new TcpClient();
        await idle.ConnectAsync(server.TcpAddress.Host, server.TcpAddress.Port);   // never starts the TLS handshake, but counts towards the limit

        var failure = await EventuallyFailsAsync(() => WhoAmI(server, server.ClientFiles("d")));

        Assert.Equal(StatusCode.Unavailable, failure.StatusCode);
        Assert.Contains(server.Log.Of(6055), line => line.Contains("the per-source limit", StringComparison.Ordinal));
        Assert.Equal(Role.Admin, (await new AdminService.AdminServiceClient(server.Local()).WhoAmIAsync(new WhoAmIRequest())).Role);
        Assert.False(first.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
    }

    /// <summary>This test takes five seconds of real time. Kestrel measures the timeout, so a fake clock cannot shorten it.</summary>
    [Fact]
    public async Task Who_connects_and_says_nothing_is_cut_off()
    {
        await using var server = await AccessServer.StartAsync(roles: "read=cert:*");
        using var silent = new TcpClient();
        await silent.ConnectAsync(server.TcpAddress.Host, server.TcpAddress.Port);

        var read = await silent.GetStream().ReadAsync(new byte[1]).AsTask().WaitAsync(AccessServer.Patience);

        Assert.Equal(0, read);
    }

    /// <summary>This test takes five seconds of real time. The kernel measures the timeout, so a fake clock cannot shorten it.</summary>
    [Fact]
    public async Task Who_asks_for_a_long_stream_and_never_reads_it_is_cut_off_within_five_seconds()
    {
        await using var server = await AccessServer.StartAsync(roles: "app=cert:*");
        var files = server.ClientFiles("deaf");
        await using var deaf = await TlsChannel.ConnectAsync(server.TcpAddress, files, CancellationToken.None);

        await deaf.WriteAsync(RawHttp2.Call("/membership.v1.MembershipService/Subscribe"));
        await server.Services.FloodBegan.WaitAsync(AccessServer.Patience);
        var from = Stopwatch.GetTimestamp();
        await server.Services.FloodEnded.WaitAsync(AccessServer.Patience);
        await EventuallyAsync(() => server.Listener.Count == 0);   // the connection is cleaned up shortly afterwards

        Assert.True(Stopwatch.GetElapsedTime(from) >= HalfOpenConnections.CutAfter / 2);
    }

    [Fact]
    public void Unusable_files_are_named_with_the_remedy()
    {
        var directory = Directory.CreateTempSubdirectory("membership-tls-").FullName;
        var authority = CertificateAuthority.Create("a", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        var stranger = CertificateAuthority.Create("b", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        var files = new TlsFiles { Authorities = Path.Combine(directory, "ca"), Certificate = Path.Combine(directory, "cert"), Key = Path.Combine(directory, "key") };

        Assert.Contains("does not exist. Create it with mbr ca issue", Refused(), StringComparison.Ordinal);
        File.WriteAllText(files.Authorities, "nothing");
        Assert.Contains("contains no PEM certificate", Refused(), StringComparison.Ordinal);
        File.WriteAllText(files.Authorities, IssueThrough().Between.CertificatePem);
        Assert.Contains("contains only intermediate CA certificates", Refused(), StringComparison.Ordinal);
        File.WriteAllText(files.Authorities, authority.CertificatePem);
        File.WriteAllText(files.Certificate, authority.CertificatePem);
        File.WriteAllText(files.Key, authority.KeyPem);
        File.SetUnixFileMode(files.Key, UnixFileMode.UserRead | UnixFileMode.GroupRead);
        Assert.Contains($"Run: chmod 0600 {files.Key}", Refused(), StringComparison.Ordinal);
        File.SetUnixFileMode(files.Key, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        TlsIdentity.Load(files);
        File.WriteAllText(files.Key, stranger.KeyPem);
        Assert.Contains("is not the PEM private key", Refused(), StringComparison.Ordinal);
        Directory.Delete(directory, true);

        string Refused() => Assert.Throws<TlsFileException>(() => TlsIdentity.Load(files)).Message;
    }

    private static async Task<WhoAmIResponse> WhoAmI(AccessServer server, TlsFiles files)
    {
        using var channel = TlsChannel.Open(server.TcpAddress, files);
        using var limit = new CancellationTokenSource(AccessServer.Patience);
        return await new AdminService.AdminServiceClient(channel).WhoAmIAsync(new WhoAmIRequest(), cancellationToken: limit.Token);
    }

    private static AsyncServerStreamingCall<WatchViewsResponse> Watch(AccessServer server, TlsFiles files) =>
        new MembershipService.MembershipServiceClient(server.Remote(files)).WatchViews(new WatchViewsRequest());

    private static void Replace(AccessServer server, CertificateUse use, string[] alternatives)
    {
        var issued = server.Issue(use, "n1", alternatives);
        server.Write("node.key", issued.KeyPem);
        server.Write("node.pem", issued.CertificatePem);
    }

    private static async Task<string> ServerSerialAsync(AccessServer server, TlsFiles files)
    {
        await using var stream = await TlsChannel.ConnectAsync(server.TcpAddress, files, CancellationToken.None);
        return stream.RemoteCertificate!.GetSerialNumberString();   // not null, because the handshake succeeded
    }

    // In TLS 1.3 the client finishes its handshake before the server checks the client certificate. A rejection therefore shows only on the first read.
    private static async Task TalkAsync(AccessServer server, SslClientAuthenticationOptions options)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(server.TcpAddress.Host, server.TcpAddress.Port);
        await using var stream = new SslStream(client.GetStream(), false, (_, certificate, _, _) => certificate is not null); // this test does not verify the server's certificate
        options.TargetHost = "127.0.0.1";
        await stream.AuthenticateAsClientAsync(options).WaitAsync(AccessServer.Patience);
        await stream.WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0"u8.ToArray());
        if (await stream.ReadAsync(new byte[9]).AsTask().WaitAsync(AccessServer.Patience) == 0) throw new IOException("the server closed the connection");
    }

    private static async Task EventuallyAsync(Func<bool> condition)
    {
        using var limit = new CancellationTokenSource(AccessServer.Patience);
        while (!condition()) await Task.Delay(20, limit.Token);
    }

    private static async Task<RpcException> EventuallyFailsAsync(Func<Task<WhoAmIResponse>> call)
    {
        using var limit = new CancellationTokenSource(AccessServer.Patience);
        while (true)
        {
            limit.Token.ThrowIfCancellationRequested();
            try
            {
                await call();
            }
            catch (RpcException failure)
            {
                return failure;
            }
        }
    }
}
