using Membership.Daemon.Tests.Access;
using Membership.Grpc.Server;
using Membership.Grpc.Unix;
using Membership.V1;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Validates the metrics page and the alert rules with promtool.</summary>
[Collection(NonParallelCollection.Name)]
[Trait("Depth", "daemons")]
public sealed class PromtoolTests
{
    [PromtoolFact]
    public async Task Metrics_page_passes_promtool_check()
    {
        await using var node = await TelemetryTestNode.StartAsync("telemetry: { groups: [orders, \"a \\\"b\\\" \\\\ c\"] }\n", nodes: 3);
        node.Counters.RecordDeniedCall("membership.v1.AdminService/SetVotes", "read");
        node.CertificateTimeToExpiry = static () => TimeSpan.FromDays(20);
        await using var server = await GrpcServer.StartAsync(
            new GrpcServerSettings
            {
                SocketPath = node.GetFilePath("api.sock"),
                Options = node.Counters.Calls.Instrument(new GrpcServerOptions()),
            },
            map => map.MapGrpcService(new StubMembershipService()), CancellationToken.None);
        using var channel = UnixChannel.Open(node.GetFilePath("api.sock"));
        await new MembershipService.MembershipServiceClient(channel).GetStatusAsync(new GetStatusRequest());
        var (_, page) = await node.GetAsync("metrics");

        var (code, text) = await Promtool.RunAsync(page, "check", "metrics");

        Assert.Equal("", text);
        Assert.Equal(0, code);
    }

    [PromtoolFact]
    public async Task Alert_rules_are_valid_and_pass_their_promtool_tests()
    {
        var check = await Promtool.RunAsync(null, "check", "rules", PackagingTests.AlertRulesPath);
        var test = await Promtool.RunAsync(null, ["test", "rules", .. PackagingTests.AlertRuleTestPaths]);

        Assert.True(check.Code == 0, check.Text);
        Assert.True(test.Code == 0, test.Text);
    }
}
