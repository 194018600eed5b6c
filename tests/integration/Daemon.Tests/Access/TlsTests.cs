using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Membership.Configuration;
using Membership.Grpc.Server.Connections;
using Membership.Grpc.Tls;
using Membership.Namespaces;
using Membership.V1;

namespace Membership.Daemon.Tests.Access;

/// <summary>
/// Tests which connections mutual TLS rejects, and certificate rotation while the daemon runs. All connections use loopback.
/// </summary>
public sealed class TlsTests
{
    [Theory]
    [InlineData("common-name", new string[0], "cert:common-name")]
    [InlineData("cn", new[] { "a.example" }, "cert:a.example")]
    [InlineData("cn", new[] { "a.example", "spiffe://example/b" }, "cert:spiffe://example/b")]
    [InlineData("cn", new[] { "10.0.0.7" }, "cert:cn")]
    public async Task Certificate_identity_is_its_uri_then_its_dns_name_then_its_common_name(
        string name, string[] alternatives, string identity)
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "read=cert:*");

        var response = await new AdminService.AdminServiceClient(server.ConnectRemote(name, alternatives)).WhoAmIAsync(new WhoAmIRequest());

        Assert.Equal((identity, Role.Read), (response.Identity, response.Role));
    }

    /// <summary>
    /// When a certificate is renewed in place, the modification time of a symbolic link to it does not change. The reload must check the
    /// link's target.
    /// </summary>
    [Fact]
    public void Certificates_behind_symbolic_links_are_reloaded_when_renewed()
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
            var issued = AccessControlTestServer.IssueCertificate(authority, CertificateUse.Node, "n1", [], lifetime);
            Write("new.key", issued.KeyPem);
            Write("new.pem", issued.CertificatePem);
        }

        Renew(TimeSpan.FromDays(1));
        var (key, certificate) = (Path.Combine(directory.FullName, "node.key"), Path.Combine(directory.FullName, "node.pem"));
        File.CreateSymbolicLink(key, Path.Combine(directory.FullName, "new.key"));
        File.CreateSymbolicLink(certificate, Path.Combine(directory.FullName, "new.pem"));
        var credentials = TlsCredentials.Load(
            new TlsFiles { Authorities = Write("ca.pem", authority.CertificatePem), Certificate = certificate, Key = key });
        var before = credentials.Current.ExpiresAt;

        Renew(TimeSpan.FromDays(5));

        Assert.True(credentials.Refresh().ExpiresAt > before + TimeSpan.FromDays(3));
        directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Client_without_a_certificate_or_with_one_from_another_CA_fails_the_handshake()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "admin=cert:*");
        // Same name as the server's CA.
        var other = CertificateAuthority.Create("test authority", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        var foreign = server.WriteTlsFiles(
            "foreign", AccessControlTestServer.IssueCertificate(other, CertificateUse.Client, "ops", []), server.GetFilePath("ca.pem"));

        var foreignCaFailure = await Assert.ThrowsAsync<RpcException>(async () => await WhoAmI(server, foreign));
        var noCertificateFailure = await Assert.ThrowsAnyAsync<Exception>(
            () => HandshakeAndReadAsync(server, new SslClientAuthenticationOptions { EnabledSslProtocols = SslProtocols.Tls13 }));

        Assert.True(foreignCaFailure.StatusCode is StatusCode.Unavailable or StatusCode.Unauthenticated, foreignCaFailure.ToString());
        Assert.True(noCertificateFailure is IOException or AuthenticationException, noCertificateFailure.ToString());
        var rejections = server.Log.GetLines(6055);
        Assert.Contains(rejections, line => line.Contains("its certificate (CN=ops) is not valid", StringComparison.Ordinal));
        Assert.Contains(rejections, line => line.Contains("it has no certificate", StringComparison.Ordinal));
        Assert.Equal(0, server.Control.DeniedCallCount);
    }

    [Fact]
    public async Task Expired_or_non_client_certificate_fails_the_handshake()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "admin=cert:*");
        using var signer = X509Certificate2.CreateFromPem(server.Authority.CertificatePem, server.Authority.KeyPem);
        var expired = CertificateAuthority.Issue(
            signer, CertificateUse.Client, "ended", [], DateTimeOffset.UtcNow, TimeSpan.FromMinutes(-1));
        var selfSigned = CertificateAuthority.Create("self", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));

        foreach (var (name, issued) in new[] { ("ended", expired), ("self", selfSigned) })
        {
            var failure = await Assert.ThrowsAsync<RpcException>(
                async () => await WhoAmI(server, server.WriteTlsFiles(name, issued, server.GetFilePath("ca.pem"))));
            Assert.True(failure.StatusCode is StatusCode.Unavailable or StatusCode.Unauthenticated, failure.ToString());
        }
    }

    [Fact]
    public async Task Tls_versions_before_1_3_are_rejected()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "admin=cert:*");
        var files = server.IssueClientFiles("old");
        using var certificate = X509Certificate2.CreateFromPemFile(files.Certificate, files.Key);

        await Assert.ThrowsAnyAsync<Exception>(() =>
            HandshakeAndReadAsync(
                server,
                new SslClientAuthenticationOptions { EnabledSslProtocols = SslProtocols.Tls12, ClientCertificates = [certificate] }));
        await HandshakeAndReadAsync(
            server,
            new SslClientAuthenticationOptions
            {
                EnabledSslProtocols = SslProtocols.Tls13,
                ClientCertificates = [certificate],
                ApplicationProtocols = [SslApplicationProtocol.Http2],
            });
    }

    [Fact]
    public async Task Client_rejects_a_server_certificate_with_the_wrong_CA_host_name_or_usage()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "admin=cert:*");
        var good = server.IssueClientFiles("c");
        var other = CertificateAuthority.Create("other", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        server.ReplaceFileAtomically("other.pem", other.CertificatePem);

        var authority = await Assert.ThrowsAsync<RpcException>(
            async () => await WhoAmI(server, good with { Authorities = server.GetFilePath("other.pem") }));
        ReplaceServerCertificate(server, CertificateUse.Node, ["another.host"]);
        var name = await Assert.ThrowsAsync<RpcException>(async () => await WhoAmI(server, good));
        ReplaceServerCertificate(server, CertificateUse.Client, ["127.0.0.1"]);
        var purpose = await Assert.ThrowsAsync<RpcException>(async () => await WhoAmI(server, good));
        ReplaceServerCertificate(server, CertificateUse.Node, ["127.0.0.1"]);
        await WhoAmI(server, good);

        Assert.Equal(
            [StatusCode.Unauthenticated, StatusCode.Unauthenticated, StatusCode.Unauthenticated],
            [authority.StatusCode, name.StatusCode, purpose.StatusCode]);
    }

    [Fact]
    public async Task Server_certificate_rotates_without_ending_calls_and_invalid_files_are_ignored()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "admin=cert:*");
        var files = server.IssueClientFiles("c");
        using var running = new MembershipService.MembershipServiceClient(server.ConnectRemote(files)).WatchViews(new WatchViewsRequest());
        Assert.True(await running.ResponseStream.MoveNext(CancellationToken.None));

        var before = await GetServerSerialNumberAsync(server, files);
        ReplaceServerCertificate(server, CertificateUse.Node, ["127.0.0.1"]);
        var after = await GetServerSerialNumberAsync(server, files);
        server.ReplaceFileAtomically("node.pem", "garbage");
        var garbled = await GetServerSerialNumberAsync(server, files);

        Assert.NotEqual(before, after);
        Assert.Equal(after, garbled);
        Assert.False(running.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
    }

    [Fact]
    public async Task Removing_a_CA_disconnects_only_the_clients_whose_certificates_it_signed()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "admin=cert:*");
        var second = CertificateAuthority.Create("second", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        server.ReplaceFileAtomically("both.pem", server.Authority.CertificatePem + second.CertificatePem);
        server.ReplaceFileAtomically("ca.pem", server.Authority.CertificatePem + second.CertificatePem);
        server.Listener.Refresh();
        using var first = Watch(server, server.IssueClientFiles("first") with { Authorities = server.GetFilePath("both.pem") });
        using var other = Watch(
            server,
            server.WriteTlsFiles(
                "other", AccessControlTestServer.IssueCertificate(second, CertificateUse.Client, "other", []),
                server.GetFilePath("both.pem")));
        Assert.True(await first.ResponseStream.MoveNext(CancellationToken.None));
        Assert.True(await other.ResponseStream.MoveNext(CancellationToken.None));

        server.ReplaceFileAtomically("ca.pem", server.Authority.CertificatePem);
        server.Listener.Refresh();

        await Assert.ThrowsAsync<RpcException>(
            () => other.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(AccessControlTestServer.WaitTimeout));
        Assert.False(first.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
        Assert.Contains(server.Log.GetLines(6055), line => line.Contains("is no longer signed by a trusted CA", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Client_certified_by_an_intermediate_CA_stays_connected_after_a_reload()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "admin=cert:*");
        var (root, intermediate, leaf) = IssueWithIntermediateCa();
        server.ReplaceFileAtomically("ca.pem", server.Authority.CertificatePem + root.ExportCertificatePem() + "\n");
        var files = server.WriteTlsFiles(
            "leaf", leaf with { CertificatePem = leaf.CertificatePem + intermediate.CertificatePem }, server.GetFilePath("ca.pem"));
        using var watch = Watch(server, files);
        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None));

        server.Listener.Refresh();

        Assert.Equal(Role.Admin, (await WhoAmI(server, files)).Role);
        Assert.False(watch.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
        Assert.DoesNotContain(
            server.Log.GetLines(6055), static line => line.Contains("no longer signed by a trusted CA", StringComparison.Ordinal));
    }

    private static (X509Certificate2 Root, IssuedCertificate Between, IssuedCertificate Leaf) IssueWithIntermediateCa()
    {
        using var rootKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var root = CreateCaRequest("CN=root", rootKey)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddMinutes(-1), DateTimeOffset.UtcNow.AddHours(1));
        using var signed = CreateCaRequest("CN=between", key)
            .Create(root, DateTimeOffset.UtcNow.AddMinutes(-1), DateTimeOffset.UtcNow.AddMinutes(50), [7]);
        var intermediate = CertificateAuthority.Create("any", DateTimeOffset.UtcNow, TimeSpan.FromDays(1)) with
        {
            CertificatePem = signed.ExportCertificatePem() + "\n",
            KeyPem = key.ExportPkcs8PrivateKeyPem(),
        };
        return (root, intermediate,
            AccessControlTestServer.IssueCertificate(intermediate, CertificateUse.Client, "leaf", [], TimeSpan.FromMinutes(10)));
    }

    private static CertificateRequest CreateCaRequest(string name, ECDsa key)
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
    public void Listener_waits_for_an_address_if_the_host_has_none_in_the_configured_network(string tcp, string at, string? awaited)
    {
        var listenAddress = TcpListenAddress.Resolve(
            tcp, [IPAddress.Parse("10.0.0.1")], [IPAddress.Parse("10.0.0.0"), IPAddress.Parse("192.0.2.8"), IPAddress.Parse("192.0.2.7")]);

        Assert.Equal((at, awaited), (listenAddress.At.ToString(), listenAddress.Awaited?.ToString()));
    }

    [Fact]
    public async Task Listener_waiting_for_an_address_rejects_connections_to_addresses_outside_its_network()
    {
        await using var server = await AccessControlTestServer.StartAsync(within: IPNetwork.Parse("127.0.0.1/32"), roles: "read=cert:*");
        var files = server.IssueClientFiles("c");

        var served = await new AdminService.AdminServiceClient(server.ConnectRemote(files, "127.0.0.1")).WhoAmIAsync(new WhoAmIRequest());
        var refused = await Assert.ThrowsAsync<RpcException>(async () =>
            await new AdminService.AdminServiceClient(server.ConnectRemote(files, "127.0.0.2")).WhoAmIAsync(new WhoAmIRequest()));

        Assert.Equal((Role.Read, StatusCode.Unavailable), (served.Role, refused.StatusCode));
        Assert.Contains(server.Log.GetLines(6055), line =>
            line.Contains("the local address 127.0.0.2 is outside the configured network", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Connections_over_the_per_source_limit_are_rejected_and_existing_ones_stay_open()
    {
        await using var server = await AccessControlTestServer.StartAsync(new ConnectionLimits(10, 2), roles: "read=cert:*");
        using var first = Watch(server, server.IssueClientFiles("c"));
        Assert.True(await first.ResponseStream.MoveNext(CancellationToken.None));
        using var idle = new TcpClient();
        // Never starts the TLS handshake, but counts towards the limit.
        await idle.ConnectAsync(server.TcpAddress.Host, server.TcpAddress.Port);

        var failure = await RepeatUntilRefusedAsync(() => WhoAmI(server, server.IssueClientFiles("d")));

        Assert.Equal(StatusCode.Unavailable, failure.StatusCode);
        Assert.Contains(server.Log.GetLines(6055), line => line.Contains("the per-source limit", StringComparison.Ordinal));
        Assert.Equal(Role.Admin, (await new AdminService.AdminServiceClient(server.ConnectLocal()).WhoAmIAsync(new WhoAmIRequest())).Role);
        Assert.False(first.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
    }

    /// <summary>This test takes five seconds of real time. Kestrel measures the timeout, so a fake clock cannot shorten it.</summary>
    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Client_that_connects_and_sends_nothing_is_disconnected()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "read=cert:*");
        using var silent = new TcpClient();
        await silent.ConnectAsync(server.TcpAddress.Host, server.TcpAddress.Port);

        var read = await silent.GetStream().ReadAsync(new byte[1]).AsTask().WaitAsync(AccessControlTestServer.WaitTimeout);

        Assert.Equal(0, read);
    }

    /// <summary>This test takes five seconds of real time. The kernel measures the timeout, so a fake clock cannot shorten it.</summary>
    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Client_that_never_reads_a_long_stream_is_disconnected_after_the_timeout()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "app=cert:*");
        var files = server.IssueClientFiles("deaf");
        await using var nonReadingClient = await TlsChannel.ConnectAsync(server.TcpAddress, files, CancellationToken.None);

        await nonReadingClient.WriteAsync(RawHttp2.EncodeCall("/membership.v1.MembershipService/Subscribe"));
        await server.Services.SubscribeStarted.WaitAsync(AccessControlTestServer.WaitTimeout);
        var startedAt = Stopwatch.GetTimestamp();
        await server.Services.SubscribeEnded.WaitAsync(AccessControlTestServer.WaitTimeout);
        await Eventually.HoldsAsync("the end of the connection", () => server.Listener.Count == 0);

        Assert.True(Stopwatch.GetElapsedTime(startedAt) >= HalfOpenConnections.CutAfter / 2);
    }

    [Fact]
    public void Errors_for_unusable_tls_files_state_the_problem_and_the_fix()
    {
        var directory = Directory.CreateTempSubdirectory("membership-tls-").FullName;
        var authority = CertificateAuthority.Create("a", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        var otherAuthority = CertificateAuthority.Create("b", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        var files = new TlsFiles
        {
            Authorities = Path.Combine(directory, "ca"),
            Certificate = Path.Combine(directory, "cert"),
            Key = Path.Combine(directory, "key"),
        };

        Assert.Contains("does not exist. Create it with mbr ca issue", GetLoadError(), StringComparison.Ordinal);
        File.WriteAllText(files.Authorities, "nothing");
        Assert.Contains("contains no PEM certificate", GetLoadError(), StringComparison.Ordinal);
        File.WriteAllText(files.Authorities, IssueWithIntermediateCa().Between.CertificatePem);
        Assert.Contains("contains only intermediate CA certificates", GetLoadError(), StringComparison.Ordinal);
        File.WriteAllText(files.Authorities, authority.CertificatePem);
        File.WriteAllText(files.Certificate, authority.CertificatePem);
        File.WriteAllText(files.Key, authority.KeyPem);
        File.SetUnixFileMode(files.Key, UnixFileMode.UserRead | UnixFileMode.GroupRead);
        TlsIdentity.Load(files);
        File.SetUnixFileMode(files.Key, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead);
        Assert.Contains($"Run: chmod 0600 {files.Key}", GetLoadError(), StringComparison.Ordinal);
        File.SetUnixFileMode(files.Key, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        TlsIdentity.Load(files);
        File.WriteAllText(files.Key, otherAuthority.KeyPem);
        Assert.Contains("is not the PEM private key", GetLoadError(), StringComparison.Ordinal);
        Directory.Delete(directory, true);

        string GetLoadError() => Assert.Throws<TlsFileException>(() => TlsIdentity.Load(files)).Message;
    }

    private static async Task<WhoAmIResponse> WhoAmI(AccessControlTestServer server, TlsFiles files)
    {
        using var channel = TlsChannel.Open(server.TcpAddress, files);
        using var timeout = new CancellationTokenSource(AccessControlTestServer.WaitTimeout);
        return await new AdminService.AdminServiceClient(channel).WhoAmIAsync(new WhoAmIRequest(), cancellationToken: timeout.Token);
    }

    private static AsyncServerStreamingCall<WatchViewsResponse> Watch(AccessControlTestServer server, TlsFiles files) =>
        new MembershipService.MembershipServiceClient(server.ConnectRemote(files)).WatchViews(new WatchViewsRequest());

    private static void ReplaceServerCertificate(AccessControlTestServer server, CertificateUse use, string[] alternatives)
    {
        var issued = server.IssueCertificate(use, "n1", alternatives);
        server.ReplaceFileAtomically("node.key", issued.KeyPem);
        server.ReplaceFileAtomically("node.pem", issued.CertificatePem);
    }

    private static async Task<string> GetServerSerialNumberAsync(AccessControlTestServer server, TlsFiles files)
    {
        await using var stream = await TlsChannel.ConnectAsync(server.TcpAddress, files, CancellationToken.None);
        return stream.RemoteCertificate!.GetSerialNumberString();   // not null, because the handshake succeeded
    }

    // In TLS 1.3 the client finishes its handshake before the server checks the client certificate. A rejection therefore shows only on the
    // first read.
    private static async Task HandshakeAndReadAsync(AccessControlTestServer server, SslClientAuthenticationOptions options)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(server.TcpAddress.Host, server.TcpAddress.Port);
        // This test does not verify the server's certificate.
        await using var stream = new SslStream(client.GetStream(), false, (_, certificate, _, _) => certificate is not null);
        options.TargetHost = "127.0.0.1";
        await stream.AuthenticateAsClientAsync(options).WaitAsync(AccessControlTestServer.WaitTimeout);
        await stream.WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0"u8.ToArray());
        if (await stream.ReadAsync(new byte[9]).AsTask().WaitAsync(AccessControlTestServer.WaitTimeout) == 0)
            throw new IOException("the server closed the connection");
    }

    private static async Task<RpcException> RepeatUntilRefusedAsync(Func<Task<WhoAmIResponse>> call)
    {
        Exception? failure = null;
        await Eventually.HoldsAsync("a refused call", async () => (failure = await Record.ExceptionAsync(call)) is not null);
        return Assert.IsType<RpcException>(failure);
    }
}
