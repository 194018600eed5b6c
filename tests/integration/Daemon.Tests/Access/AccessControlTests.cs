using Grpc.Core;
using Membership.Daemon.Access;
using Membership.Grpc.Errors;
using Membership.Grpc.Unix;
using Membership.V1;

namespace Membership.Daemon.Tests.Access;

/// <summary>
/// Tests the authorization check that every gRPC call passes, over real connections. Calls from other local users are tested in
/// tests/system/EndToEnd.
/// </summary>
public sealed class AccessControlTests
{
    [Fact]
    public async Task Daemons_own_user_has_the_admin_role()
    {
        await using var server = await AccessControlTestServer.StartAsync();
        var admin = new AdminService.AdminServiceClient(server.ConnectLocal());

        var response = await admin.WhoAmIAsync(new WhoAmIRequest { Can = "membership.v1.AdminService/SetVotes" });

        Assert.Equal((Role.Admin, true, Role.Admin), (response.Role, response.Allowed, response.Needed));
        Assert.Equal($"uid:{UnixPeer.OwnUserId} pid:{Environment.ProcessId}", response.Identity);
    }

    [Fact]
    public async Task Denial_reports_required_role_caller_and_remedy_in_text_and_error_metadata()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "read=cert:reader");
        var admin = new AdminService.AdminServiceClient(server.ConnectRemote("reader"));

        var failure = await Assert.ThrowsAsync<RpcException>(async () => await admin.LeaveAsync(new LeaveRequest()));

        Assert.Equal(StatusCode.PermissionDenied, failure.StatusCode);
        Assert.Equal(
            "membership.v1.AdminService/Leave requires the role operate; you are cert:reader with the role read (api.roles[0] lists "
            + "cert:reader). " +
            "To allow the call, add cert:reader to api.roles.operate in membership.yaml on this node and send SIGHUP to the daemon. "
            + "The root user needs no entry.",
            failure.Status.Detail);
        var error = RichError.From(failure);
        Assert.NotNull(error);
        Assert.Equal(AccessControl.DeniedReason, error.Reason);
        Assert.Equal(("operate", "read", "cert:reader", "membership.v1.AdminService/Leave"),
            (error.Metadata["role_needed"], error.Metadata["role"], error.Metadata["identity"], error.Metadata["method"]));
        Assert.Equal(1, server.Control.DeniedCallCount);
    }

    [Theory]
    [InlineData("", 0)]
    [InlineData("read=cert:c", 1)]
    [InlineData("app=cert:c", 2)]
    [InlineData("operate=cert:c", 3)]
    [InlineData("admin=cert:c", 4)]
    public async Task Each_role_can_call_exactly_the_methods_that_require_it_or_a_lower_role(string grant, int rank)
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: grant.Length == 0 ? [] : [grant]);
        var invoker = server.ConnectRemote("c").CreateCallInvoker();
        var raw = Marshallers.Create(bytes => bytes, (byte[] bytes) => bytes);

        // Every method can be called the same way, whatever its streaming type, because authorization happens before the first message.
        foreach (var method in MethodAccessTable.CreateDefault().All)
        {
            var name = method.Name.Split('/');
            using var timeout = new CancellationTokenSource(AccessControlTestServer.WaitTimeout);
            var call = invoker.AsyncDuplexStreamingCall(
                new Method<byte[], byte[]>(MethodType.DuplexStreaming, name[0], name[1], raw, raw), null,
                new CallOptions(cancellationToken: timeout.Token));
            await call.RequestStream.CompleteAsync();
            var status = await GetStatusCodeAsync(call);
            if (rank >= (int)method.RequiredRole) Assert.NotEqual(StatusCode.PermissionDenied, status);
            else Assert.True(status is StatusCode.PermissionDenied or StatusCode.Unimplemented, $"{method.Name}: {status}");
        }
    }

    [Fact]
    public async Task Streaming_calls_are_denied_before_their_first_message()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "read=cert:c");
        var membership = new MembershipService.MembershipServiceClient(server.ConnectRemote("c"));

        using var call = membership.Multicast();
        var failure = await Assert.ThrowsAsync<RpcException>(() => call.ResponseStream.MoveNext(CancellationToken.None));

        Assert.Equal(StatusCode.PermissionDenied, failure.StatusCode);
    }

    /// <summary>If requests were read first, a caller without any role could make the daemon read a request of the maximum size.</summary>
    [Fact]
    public async Task Unary_calls_are_denied_before_the_request_is_read()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "read=cert:c");
        var bytes = Marshallers.Create(static value => value, static (byte[] value) => value);
        var neverEndingRequest =
            new Method<byte[], byte[]>(MethodType.ClientStreaming, "membership.v1.MembershipService", "GetStatus", bytes, bytes);

        using var call = server.ConnectRemote("nobody").CreateCallInvoker().AsyncClientStreamingCall(neverEndingRequest, null, default);
        var failure = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync.WaitAsync(AccessControlTestServer.WaitTimeout));

        Assert.Equal(StatusCode.PermissionDenied, failure.StatusCode);
    }

    [Fact]
    public async Task Health_service_requires_the_read_role()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "read=cert:reader");
        var named = new global::Grpc.Health.V1.Health.HealthClient(server.ConnectRemote("reader"));
        var unnamed = new global::Grpc.Health.V1.Health.HealthClient(server.ConnectRemote("nobody"));

        var known = await Assert.ThrowsAsync<RpcException>(async () => await named.CheckAsync(new() { Service = "no such" }));
        var unknown = await Assert.ThrowsAsync<RpcException>(async () => await unnamed.CheckAsync(new()));

        Assert.Equal(StatusCode.NotFound, known.StatusCode);
        Assert.Equal(StatusCode.PermissionDenied, unknown.StatusCode);
    }

    [Fact]
    public async Task Revoking_a_role_ends_that_callers_active_calls_and_no_others()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: ["read=cert:loser", "read=cert:keeper"]);
        using var losing = new MembershipService.MembershipServiceClient(server.ConnectRemote("loser")).WatchViews(new WatchViewsRequest());
        using var keeping = new MembershipService.MembershipServiceClient(server.ConnectRemote("keeper"))
            .WatchViews(new WatchViewsRequest());
        Assert.True(await losing.ResponseStream.MoveNext(CancellationToken.None));
        Assert.True(await keeping.ResponseStream.MoveNext(CancellationToken.None));

        server.Control.ReplaceRoles(server.CreateRoleAssignments("read=cert:keeper"));

        var failure = await Assert.ThrowsAsync<RpcException>(
            () => losing.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(AccessControlTestServer.WaitTimeout));
        Assert.Equal(StatusCode.PermissionDenied, failure.StatusCode);
        Assert.False(keeping.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
    }

    [Fact]
    public async Task Mutating_calls_are_audited_with_their_arguments_and_outcome()
    {
        await using var server = await AccessControlTestServer.StartAsync(roles: "admin=cert:ops");
        var admin = new AdminService.AdminServiceClient(server.ConnectRemote("ops"));

        // A dry run, as mbr doctor requests it; not audited.
        await Assert.ThrowsAsync<RpcException>(async () => await admin.ReloadAsync(new ReloadRequest()));
        await Assert.ThrowsAsync<RpcException>(async () => await admin.SetVotesAsync(new SetVotesRequest { Node = 3, Votes = 5 }));
        await admin.WhoAmIAsync(new WhoAmIRequest());

        await server.Log.WaitForFirstLineAsync(6030).WaitAsync(AccessControlTestServer.WaitTimeout);
        var line = Assert.Single(server.Log.GetLines(6030));
        Assert.StartsWith(
            "audit: cert:ops (admin) called membership.v1.AdminService/SetVotes { \"node\": 3, \"votes\": \"5\" }: Unimplemented", line,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Denials_are_audited_and_repeats_are_collapsed_into_a_few_log_lines()
    {
        await using var server = await AccessControlTestServer.StartAsync();
        var admin = new AdminService.AdminServiceClient(server.ConnectRemote("knocker"));

        for (var i = 0; i < 1000; i++) await Assert.ThrowsAsync<RpcException>(async () => await admin.LeaveAsync(new LeaveRequest()));
        server.Audit.LogAllSummaries();

        Assert.Equal("audit: cert:knocker (none) was denied membership.v1.AdminService/Leave, which requires the role operate. " +
            "To allow the call, add the caller to api.roles.operate and send SIGHUP; otherwise investigate the caller",
            server.Log.GetLines(6031)[0]);
        Assert.InRange(server.Log.GetLines(6031).Count, 1, 10);
        Assert.Contains(server.Log.GetLines(6032), line => line.Contains("cert:knocker", StringComparison.Ordinal));
        Assert.Equal(1000, server.Control.DeniedCallCount);
    }

    [Fact]
    public async Task Control_characters_in_certificate_names_are_escaped_in_logs_and_errors()
    {
        await using var server = await AccessControlTestServer.StartAsync();
        var admin = new AdminService.AdminServiceClient(
            server.ConnectRemote(
                server.WriteTlsFiles(
                    "hostile", server.IssueCertificate(Membership.Grpc.Tls.CertificateUse.Client, "a\u001b[31m\nb<script>", []),
                    server.GetFilePath("ca.pem"))));

        var failure = await Assert.ThrowsAsync<RpcException>(async () => await admin.LeaveAsync(new LeaveRequest()));

        Assert.Contains("cert:a\\u{1b}[31m\\u{a}b<script>", failure.Status.Detail, StringComparison.Ordinal);
        Assert.DoesNotContain('\u001b', failure.Status.Detail);
        Assert.All(server.Log.GetLines(6031), line => Assert.DoesNotContain('\n', line));
    }

    [Fact]
    public async Task WhoAmI_returns_not_found_for_an_unknown_method()
    {
        await using var server = await AccessControlTestServer.StartAsync();
        var admin = new AdminService.AdminServiceClient(server.ConnectLocal());

        var failure = await Assert.ThrowsAsync<RpcException>(
            async () => await admin.WhoAmIAsync(new WhoAmIRequest { Can = "no.Such/Thing" }));

        Assert.Equal(StatusCode.NotFound, failure.StatusCode);
        Assert.Equal("UNKNOWN_METHOD", RichError.From(failure)?.Reason);
    }

    private static async Task<StatusCode> GetStatusCodeAsync(AsyncDuplexStreamingCall<byte[], byte[]> call)
    {
        try
        {
            // A first response, like a normal end of the stream, shows that the call was allowed.
            await call.ResponseStream.MoveNext(CancellationToken.None);
            return StatusCode.OK;
        }
        catch (RpcException failure)
        {
            return failure.StatusCode;
        }
        finally
        {
            call.Dispose();
        }
    }
}
