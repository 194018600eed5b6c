using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration.Review;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>Tests the warning about exclusive resources that a reload would leave waiting for the absent node n3.</summary>
public sealed class ProbeImpactTests
{
    private const string Exclusive = "{ name: db, type: systemd, unit: db.service, exclusive: true }";
    private const string Shared = "{ name: db, type: systemd, unit: db.service }";
    private const string Other = "{ name: web, type: systemd, unit: web.service }";

    private static readonly NodeId[] Running = [new(1), new(2)];

    [Theory]
    [InlineData(Other, Exclusive, true)]
    [InlineData(Shared, Exclusive, true)]
    [InlineData(Exclusive, "{ name: db, type: systemd, unit: other.service, exclusive: true }", true)]
    [InlineData(Exclusive, Exclusive, false)]
    [InlineData(Exclusive, "{ name: db, type: systemd, unit: db.service, exclusive: true, prefer: [n2] }", false)]
    [InlineData(Other, Shared, false)]
    [InlineData(Other, "{ name: db, type: systemd, unit: db.service, exclusive: true, only: [n1, n2] }", false)]
    [InlineData(Other, "{ name: db, type: process, command: [/bin/db], exclusive: true }", false)]
    public void Warns_if_an_exclusive_resource_needs_a_new_probe_on_an_absent_node(string active, string next, bool warns)
    {
        var warning = ProbeImpact.WarnOfAbsentNodes(Read(next), CreateState(active), Running);

        Assert.Equal(warns, warning.Length > 0);
    }

    [Fact]
    public void Warning_names_the_node_and_the_ways_out()
    {
        var warning = ProbeImpact.WarnOfAbsentNodes(Read(Exclusive), CreateState(Other), Running);

        Assert.StartsWith("db will wait for n3, which is absent.", warning, StringComparison.Ordinal);
        Assert.All(
            ["Bring n3 back", "`mbr node confirm-down n3`", "`mbr resource start db --without n3`", "`only:`"],
            way => Assert.Contains(way, warning, StringComparison.Ordinal));
    }

    [Fact]
    public void No_warning_for_a_node_that_is_confirmed_down()
    {
        var (file, state) = (Read(Exclusive), CreateState(Other));

        Assert.Empty(ProbeImpact.WarnOfAbsentNodes(file, state with { ConfirmedDown = [new NodeId(3)] }, Running));
    }

    private static FailoverState CreateState(string resource) => FailoverState.Unknown with
    {
        IsPrimary = true,
        Resources = [new(Read(resource)
            .Resources[0], ResourceState.Running, null, null, "", 1, false, false, null, [], [], null, Quorum.Outlook.Serving.Plain)],
    };

    private static ClusterConfiguration Read(string resource)
    {
        var nodes = string.Concat(Enumerable.Range(1, 3).Select(id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"));
        var result = ConfigurationReader.Read(
            "m.yaml", Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\nnodes:\n{nodes}resources: [{resource}]\n"), "n1");
        Assert.Empty(result.Errors.Select(static error => error.ToString()));
        return result.Configuration!;   // not null: there are no errors
    }
}
