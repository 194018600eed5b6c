using Membership.Grpc.Tls;
using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests the SDK against real daemons as a remote client, with TCP and mutual TLS instead of a Unix socket.</summary>
[Trait("Depth", "daemons")]
public sealed class RemoteTests : IAsyncLifetime, IAsyncDisposable
{
    private const int NodeCount = 2;
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);
    private readonly LoopbackCluster _cluster =
        new(NodeCount, "api: { tcp: \"{api}\", roles: { app: [\"cert:program\"], read: [\"cert:reader\"] } }\n", timing: "wan");

    public Task InitializeAsync()
    {
        _cluster.CreateCertificates();
        return _cluster.StartAllAsync();
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();

    [Fact]
    public async Task Views_groups_and_messages_work_over_mutual_tls()
    {
        var files = _cluster.IssueClientCertificate("program");
        await using var first = CreateRemoteClient(1, files);
        await using var second = CreateRemoteClient(2, files);

        await using var views = first.WatchViewsAsync().GetAsyncEnumerator();
        Assert.True(await views.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
        await using var reading = await first.JoinAsync("orders").WaitAsync(TestTimeout);
        await using var sending = await second.JoinAsync("orders").WaitAsync(TestTimeout);
        var receipt = await sending.SendAsync("over the wire"u8.ToArray(), V1.DeliveryLevel.Safe).WaitAsync(TestTimeout);
        var message = await FirstMessageAsync(reading);

        Assert.Equal(NodeCount, views.Current.Members.Count);
        Assert.Equal(("over the wire", receipt.Position, sending.Self), (message.Text, message.Position, message.Sender));
        Assert.Equal(0U, sending.Self.ProcessId);   // A remote client has no known process ID.
        Assert.Equal(["orders"], (await first.ListGroupsAsync()).Select(group => group.Name));
    }

    [Fact]
    public async Task Group_over_mutual_tls_is_rejoined_after_its_daemon_was_killed()
    {
        await using var client = CreateRemoteClient(1, _cluster.IssueClientCertificate("program"));
        await using var group = await client.JoinAsync("orders").WaitAsync(TestTimeout);

        _cluster.Kill(1);
        _cluster.Start(1);
        var seen = await GroupUpdateReader.ReadAsync(group, 3, TestTimeout);

        Assert.Equal(["+1 =1", "interrupted Unavailable", "+1 =1"], seen.Select(GroupUpdateReader.Describe));
    }

    [Fact]
    public async Task Certificate_without_the_required_role_is_denied_and_the_error_names_that_role()
    {
        await using var client = CreateRemoteClient(1, _cluster.IssueClientCertificate("reader"));

        var status = await client.GetStatusAsync().WaitAsync(TestTimeout);
        var refused = await Assert.ThrowsAsync<MembershipException>(() => client.JoinAsync("orders").WaitAsync(TestTimeout));

        Assert.Equal("n1", status.NodeName);
        Assert.Equal(
            (MembershipReason.Denied, "PERMISSION_DENIED", "app"), (refused.Reason, refused.Word, refused.Metadata["role_needed"]));
        Assert.Equal("cert:reader", refused.Metadata["identity"]);
    }

    [Fact]
    public async Task Client_rejects_a_daemon_whose_certificate_is_from_an_untrusted_ca()
    {
        var files = _cluster.IssueClientCertificate("program");
        // A different CA with the same name.
        var other = CertificateAuthority.Create("loopback authority", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        var authorities = Path.Combine(_cluster.Folder, "other.pem");
        await File.WriteAllTextAsync(authorities, other.CertificatePem);
        await using var client = CreateRemoteClient(1, files with { Authorities = authorities });

        var refused = await Assert.ThrowsAsync<MembershipException>(() => client.GetStatusAsync().WaitAsync(TestTimeout));

        Assert.Equal((MembershipReason.Denied, null), (refused.Reason, refused.Word));
    }

    private MembershipClient CreateRemoteClient(int node, TlsFiles files) => MembershipClient.Create(new MembershipClientOptions
    {
        Endpoint = _cluster.GetRemoteApiUri(node).GetLeftPart(UriPartial.Authority),
        Tls = files,
        ConnectFor = TestTimeout,
        ReconnectDelayMin = TimeSpan.FromMilliseconds(20),
        CallTimeout = TimeSpan.FromSeconds(10),
    });

    private static async Task<GroupUpdate.Message> FirstMessageAsync(ProcessGroup group)
    {
        using var limit = new CancellationTokenSource(TestTimeout);
        await foreach (var update in group.ReadAllAsync(limit.Token))
        {
            if (update is GroupUpdate.Message message) return message;
        }
        throw new InvalidOperationException("the group ended");
    }
}
