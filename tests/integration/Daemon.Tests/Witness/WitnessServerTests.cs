using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Grpc.Core;
using Membership.Daemon.Witness.Server;
using Membership.Quorum;
using Membership.V1;
using static Membership.Daemon.Tests.Witness.TestWitnessServer;
using WitnessAnswer = Membership.V1.WitnessAnswer;

namespace Membership.Daemon.Tests.Witness;

/// <summary>
/// Tests the witness over real TCP and mutual TLS: which clients it accepts, how it responds, and how it handles invalid input.
/// </summary>
public sealed class WitnessServerTests
{
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Authenticated_node_gets_the_votes_for_the_lease_that_it_requests()
    {
        await using var witness = await StartAsync();
        var hello = CreateHello();
        hello.LeaseMs = 1000;
        using var session = OpenSession(witness, "n1", hello);

        var responses = new List<WitnessAnswer>();
        // Paced like a node's reports, because the witness disconnects a node that exceeds its rate limit.
        for (ulong number = 1; responses.Count == 0 || responses[^1].Verdict != WitnessVerdict.Granted; number++)
        {
            await session.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(number) });
            responses.Add(await NextResponseAsync(session));
            await Task.Delay(100);
        }

        Assert.Equal((1UL, 1000u), (responses[^1].Epoch, responses[^1].LeaseMs));
    }

    [Fact]
    public async Task Started_witness_waits_for_unknown_grants_to_expire()
    {
        await using var witness = await StartAsync();
        using var session = OpenSession(witness, "n1", CreateHello());

        await session.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(1) });

        Assert.Equal(WitnessVerdict.Wait, (await NextResponseAsync(session)).Verdict);
    }

    [Fact]
    public async Task Cluster_with_an_unreadable_state_file_is_rejected_and_other_clusters_are_served()
    {
        await using var witness = await StartAsync();
        witness.MakeStateUnreadable("other");
        using var refused = witness.Connect(witness.IssueCertificate("other", "n1")).Session();
        var hello = CreateHello();
        hello.Cluster = "other";
        await refused.RequestStream.WriteAsync(new WitnessRequest { Hello = hello });

        var refusal = await ReadUntilErrorAsync(refused);
        using var session = OpenSession(witness, "n1", CreateHello());
        await session.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(1) });

        Assert.Contains("cluster-other.0", refusal.Status.Detail, StringComparison.Ordinal);
        Assert.Equal(WitnessVerdict.Wait, (await NextResponseAsync(session)).Verdict);
    }

    [Theory]
    [InlineData("web", "n2", "n1", StatusCode.PermissionDenied, "membership://web/node/n1")]
    [InlineData("other", "n1", "n1", StatusCode.PermissionDenied, "membership://web/node/n1")]
    public async Task Certificate_of_another_node_or_cluster_is_rejected_with_the_required_name(
        string cluster, string node, string claimed, StatusCode code, string expectedName)
    {
        await using var witness = await StartAsync();
        using var session = witness.Connect(witness.IssueCertificate(cluster, node)).Session();
        await session.RequestStream.WriteAsync(new WitnessRequest { Hello = CreateHello(1, claimed) });

        var refusal = await ReadUntilErrorAsync(session);

        Assert.Equal(code, refusal.StatusCode);
        Assert.Contains(expectedName, refusal.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Certificate_from_an_untrusted_CA_fails_the_handshake()
    {
        await using var witness = await StartAsync();
        using var session = witness.Connect(witness.IssueUntrustedCertificate("n1")).Session();

        var refusal = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            await session.RequestStream.WriteAsync(new WitnessRequest { Hello = CreateHello() });
            while (await session.ResponseStream.MoveNext(CancellationToken.None))
            {
            }
        });

        // The status depends on which layer noticed the closed connection first.
        Assert.True(refusal.StatusCode is StatusCode.Unavailable or StatusCode.Cancelled, refusal.ToString());
    }

    [Fact]
    public async Task Client_without_a_certificate_is_rejected_with_TLS_1_3_and_TLS_1_2()
    {
        await using var witness = await StartAsync();
        Assert.False(await CanConnectWithoutCertificateAsync(witness, SslProtocols.Tls13));
        Assert.False(await CanConnectWithoutCertificateAsync(witness, SslProtocols.Tls12));
    }

    [Fact]
    public async Task Cluster_is_rejected_if_it_requests_another_algorithm_than_the_witness_allows()
    {
        await using var witness = await StartAsync(
            new WitnessedCluster("db", null), new WitnessedCluster(Cluster, WitnessAlgorithm.LastManStanding));
        using var session = OpenSession(witness, "n1", CreateHello());

        var refusal = await ReadUntilErrorAsync(session);

        Assert.Equal(StatusCode.PermissionDenied, refusal.StatusCode);
        Assert.Contains("lms", refusal.Status.Detail, StringComparison.Ordinal);
    }

    public static TheoryData<string, Action<WitnessHello>> BadHellos => new()
    {
        { "cluster", hello => hello.Cluster = "../etc" },
        { "cluster", hello => hello.Cluster = "\u001b[31mred" },
        { "node", hello => hello.NodeName = new string('n', 64) },
        { "node", hello => hello.Node = 0 },
        { "node", hello => hello.Node = 70000 },
        { "digest", hello => hello.ConfigDigest = "none" },
        { "algorithm", hello => hello.Method = (WitnessMethod)9 },
        { "lease", hello => hello.LeaseMs = 0 },
        { "lease", hello => hello.LeaseMs = uint.MaxValue },
        { "failure detection time", hello => hello.SettleMs = 0 },
        { "tie-breaker", hello => hello.Tie = (WitnessTie)9 },
        { "tie-breaker", hello => hello.TieNodes.Add(0) },
    };

    [Theory]
    [MemberData(nameof(BadHellos))]
    public async Task Invalid_hello_is_rejected_with_the_name_of_the_invalid_field(string expectedText, Action<WitnessHello> corrupt)
    {
        await using var witness = await StartAsync();
        var hello = CreateHello();
        corrupt(hello);
        using var session = OpenSession(witness, "n1", hello);

        var refusal = await ReadUntilErrorAsync(session);

        Assert.Equal(StatusCode.InvalidArgument, refusal.StatusCode);
        Assert.Contains(expectedText, refusal.Status.Detail, StringComparison.Ordinal);
        Assert.DoesNotContain('\u001b', refusal.Status.Detail);
    }

    [Fact]
    public async Task Daemon_that_does_not_report_its_voting_number_is_rejected()
    {
        await using var witness = await StartAsync();
        var hello = CreateHello();
        hello.SaysTerms = false;
        using var session = OpenSession(witness, "n1", hello);

        var refusal = await ReadUntilErrorAsync(session);

        Assert.Equal(StatusCode.FailedPrecondition, refusal.StatusCode);
        Assert.Contains("its daemon is older than release 0.3.0; upgrade it", refusal.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Answer_has_the_fields_by_which_daemons_trust_the_witness()
    {
        await using var witness = await StartAsync();
        using var session = OpenSession(witness, "n1", CreateHello());
        await session.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(1) });

        Assert.True(await NextResponseAsync(session) is { Remembers: true, Version.Length: > 0 });
    }

    public static TheoryData<Action<WitnessReport>> BadReports =>
    [
        report => report.Number = 0,
        report => report.Ring = null,
        report => report.Ring.Representative = 2,
        report => report.Members.Clear(),
        report => report.Members[0].Node = 0,
        report => report.Members[0].Boot = 5,
        report => report.Members.Insert(0, new WitnessMember { Node = 2, Boot = 2, Votes = 1 }),
        report => report.Members[0].Votes = ulong.MaxValue,
        report => report.Members.AddRange(Enumerable.Range(2, 300).Select(node => new WitnessMember { Node = (uint)node })),
        report => report.Heuristics = (Heuristics)77,
    ];

    [Theory]
    [MemberData(nameof(BadReports))]
    public async Task Invalid_report_ends_only_its_own_session(Action<WitnessReport> corrupt)
    {
        await using var witness = await StartAsync();
        using var good = OpenSession(witness, "n2", CreateHello(2, "n2"));
        using var bad = OpenSession(witness, "n1", CreateHello());
        var report = CreateReport(1);
        corrupt(report);
        await bad.RequestStream.WriteAsync(new WitnessRequest { Report = report });

        Assert.Equal(StatusCode.InvalidArgument, (await ReadUntilErrorAsync(bad)).StatusCode);
        await good.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(1, 2) });
        Assert.Equal(1UL, (await NextResponseAsync(good)).Number);
    }

    [Fact]
    public async Task Session_with_a_missing_or_repeated_hello_is_rejected()
    {
        await using var witness = await StartAsync();
        using var first = witness.Connect(witness.IssueCertificate(Cluster, "n1")).Session();
        await first.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(1) });
        Assert.Equal(StatusCode.InvalidArgument, (await ReadUntilErrorAsync(first)).StatusCode);

        using var second = OpenSession(witness, "n1", CreateHello());
        await second.RequestStream.WriteAsync(new WitnessRequest { Hello = CreateHello() });
        Assert.Equal(StatusCode.InvalidArgument, (await ReadUntilErrorAsync(second)).StatusCode);
    }

    [Fact]
    public async Task A_newer_session_of_a_node_ends_the_older_one()
    {
        await using var witness = await StartAsync();
        using var older = OpenSession(witness, "n1", CreateHello());
        await older.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(1) });
        await NextResponseAsync(older);

        using var newer = OpenSession(witness, "n1", CreateHello());
        await newer.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(1) });
        await NextResponseAsync(newer);

        Assert.Equal(StatusCode.Aborted, (await ReadUntilErrorAsync(older)).StatusCode);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Node_that_exceeds_the_rate_limit_is_disconnected_and_other_nodes_are_served()
    {
        await using var witness = await StartAsync();
        using var good = OpenSession(witness, "n2", CreateHello(2, "n2"));
        using var flood = OpenSession(witness, "n1", CreateHello());
        try
        {
            for (ulong number = 1; number <= 10_000; number++)
                await flood.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(number) });
        }
        catch (Exception ended) when (ended is RpcException or InvalidOperationException)
        {
            // The witness ended the session while the node was still sending.
        }

        Assert.Equal(StatusCode.ResourceExhausted, (await ReadUntilErrorAsync(flood)).StatusCode);
        await good.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(1, 2) });
        Assert.Equal(1UL, (await NextResponseAsync(good)).Number);
    }

    [Fact]
    public async Task Oversized_message_is_rejected()
    {
        await using var witness = await StartAsync();
        using var session = witness.Connect(witness.IssueCertificate(Cluster, "n1")).Session();
        var hello = CreateHello();
        hello.Cluster = new string('x', 1 << 20);
        try
        {
            await session.RequestStream.WriteAsync(new WitnessRequest { Hello = hello });
        }
        catch (RpcException)
        {
            // The witness rejected the message before it was sent completely.
        }

        Assert.Equal(StatusCode.ResourceExhausted, (await ReadUntilErrorAsync(session)).StatusCode);
    }

    [Fact]
    public async Task Random_bytes_on_the_TLS_port_do_not_affect_later_sessions()
    {
        await using var witness = await StartAsync();
        var random = new Random(7);
        for (var i = 0; i < 20; i++)
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync("127.0.0.1", witness.Port);
            var bytes = new byte[random.Next(1, 4000)];
            random.NextBytes(bytes);
            await socket.SendAsync(bytes);
        }

        using var session = OpenSession(witness, "n1", CreateHello());
        await session.RequestStream.WriteAsync(new WitnessRequest { Report = CreateReport(1) });
        Assert.Equal(1UL, (await NextResponseAsync(session)).Number);
    }

    private static AsyncDuplexStreamingCall<WitnessRequest, WitnessAnswer> OpenSession(
        TestWitnessServer witness, string node, WitnessHello hello)
    {
        var session = witness.Connect(witness.IssueCertificate(Cluster, node)).Session();
        session.RequestStream.WriteAsync(new WitnessRequest { Hello = hello }).Wait(ResponseTimeout);
        return session;
    }

    private static async Task<WitnessAnswer> NextResponseAsync(AsyncDuplexStreamingCall<WitnessRequest, WitnessAnswer> session)
    {
        using var limit = new CancellationTokenSource(ResponseTimeout);
        Assert.True(await session.ResponseStream.MoveNext(limit.Token));
        return session.ResponseStream.Current;
    }

    /// <summary>Reads responses until the witness ends the session, and returns the resulting error.</summary>
    private static async Task<RpcException> ReadUntilErrorAsync(AsyncDuplexStreamingCall<WitnessRequest, WitnessAnswer> session)
    {
        using var limit = new CancellationTokenSource(ResponseTimeout);
        return await Assert.ThrowsAsync<RpcException>(async () =>
        {
            while (await session.ResponseStream.MoveNext(limit.Token))
            {
            }
        });
    }

    private static async Task<bool> CanConnectWithoutCertificateAsync(TestWitnessServer witness, SslProtocols protocol)
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync("127.0.0.1", witness.Port);
        await using var stream = new SslStream(new NetworkStream(socket));
        using var limit = new CancellationTokenSource(ResponseTimeout);
        try
        {
            await stream.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions
                {
                    TargetHost = "127.0.0.1",
                    EnabledSslProtocols = protocol,
                    ApplicationProtocols = [SslApplicationProtocol.Http2],
                    // This test checks only the server's validation of clients.
                    RemoteCertificateValidationCallback = (_, server, _, _) => server is not null,
                },
                limit.Token);
            // With TLS 1.3 the client sees the rejection only on its first read.
            return await stream.ReadAsync(new byte[1], limit.Token) > 0;
        }
        catch (Exception refused) when (refused is IOException or AuthenticationException)
        {
            return false;
        }
    }
}
