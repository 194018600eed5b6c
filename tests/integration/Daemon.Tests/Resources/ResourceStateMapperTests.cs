using System.Text;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how the resource state is mapped to API messages.</summary>
public sealed class ResourceStateMapperTests
{
    private static readonly FailoverState PrimaryState =
        FailoverState.Unknown with
        {
            IsPrimary = true,
            NodesWithOtherConfiguration = [new NodeId(1)],
            WithoutKeeper = [new NodeId(1), new NodeId(2)],
        };

    [Fact]
    public void Nodes_with_a_different_resources_section_or_without_a_keeper_are_flagged()
    {
        var web = new ResourceStatus(
            new ResourceSpec("web", "process", "{}"), ResourceState.Stopped, null, null, "", 1, false, false, null, [], [], null,
            Quorum.Outlook.Serving.Plain);

        var table = CreateMapper().ToProto(new ResourceSnapshot(PrimaryState with { Resources = [web] }, 1, 0));

        Assert.Equal(
            [("n1", true, true), ("n2", false, true), ("n3", false, false)],
            table.Nodes.Select(node => (node.Name, node.SectionDiffers, node.KeeperMissing)));
    }

    [Fact]
    public void Keeper_is_not_flagged_as_missing_if_there_are_no_resources()
    {
        var table = CreateMapper().ToProto(new ResourceSnapshot(PrimaryState, 1, 0));

        Assert.Equal(
            [(true, false), (false, false), (false, false)], table.Nodes.Select(node => (node.SectionDiffers, node.KeeperMissing)));
    }

    [Fact]
    public void Resource_message_includes_preferred_nodes_and_colocation()
    {
        var spec = new ResourceSpec("web", "process", "{}") { Prefer = [new NodeId(2), new NodeId(1)], With = "web-ip" };
        var web = new ResourceStatus(
            spec, ResourceState.Stopped, null, null, "", 1, false, false, null, [], [], null, Quorum.Outlook.Serving.Plain);

        var message = CreateMapper().ToProto(web);

        Assert.Equal([2u, 1u], message.Prefer);
        Assert.Equal("web-ip", message.With);
    }

    [Fact]
    public void Removed_node_is_listed_while_recovery_still_waits_for_it()
    {
        var absence = new Absence(new NodeId(7), 5);
        var snapshot = new ResourceSnapshot(PrimaryState with { Awaited = [absence] }, 1, 0)
        {
            MissingSince = new Dictionary<Absence, long> { [absence] = System.Diagnostics.Stopwatch.GetTimestamp() - 60_000_000_000 },
        };

        var node = CreateMapper().ToProto(snapshot).Nodes[^1];

        Assert.Equal((7u, "node-7"), (node.Node, node.Name));
        Assert.InRange(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - node.MissingSinceUnixMs, 59_000, 120_000);
    }

    [Fact]
    public void Explanation_of_a_missing_probe_has_codes_and_lists_the_ways_out()
    {
        var (n3, skip) = (new NodeId(3), new Quorum.Remedy(Quorum.RemedyKind.SkipProbe, new NodeId(3), "db"));
        var outlook = new Quorum.Outlook.Needs([skip, .. Quorum.Remedy.BringBack(n3)]);
        var db = CreateStatus(ResourceState.Blocked) with { Code = ReasonCodes.NotProbed, AwaitedProbes = [n3], Outlook = outlook };
        var state = FailoverState.Unknown with { IsPrimary = true, Resources = [db], LeftCleanly = [new NodeId(3)] };
        var snapshot = new ResourceSnapshot(state, 1, 0);

        var explanation = CreateMapper().Explain(snapshot, db);

        Assert.Equal(("not-probed", "not-probed"), (explanation.DecisionCode, explanation.Resource.Code));
        Assert.Equal([3u], explanation.Resource.AwaitedProbes);
        Assert.Equal("absent", explanation.Nodes[^1].Code);
        Assert.Contains("was stopped cleanly", explanation.Nodes[^1].Reason, StringComparison.Ordinal);
        Assert.All(
            ["Bring n3 back", "`mbr resource start db --without n3`"],
            way => Assert.Single(explanation.Changes, change => change.Contains(way, StringComparison.Ordinal)));
        Assert.Equal([false, false, true], CreateMapper().ToProto(snapshot).Nodes.Select(static node => node.LeftCleanly));
    }

    [Theory]
    [InlineData(ReasonCodes.Held, V1.ResourceState.Stopped)]
    [InlineData(ReasonCodes.Unmanaged, V1.ResourceState.Unknown)]
    public void Loss_of_quorum_stops_a_local_resource_only_if_the_cluster_started_it(string code, V1.ResourceState expected)
    {
        var self = new NodeId(1);
        var db = CreateStatus(ResourceState.Running) with { Owner = self, IsHeld = true, Code = code };

        var table = CreateMapper().ToProto(new ResourceSnapshot(FailoverState.Unknown with { Self = self, Resources = [db] }, 1, 0));

        Assert.Equal((expected, "no-quorum"), (table.Resources[0].State, table.Resources[0].Code));
    }

    [Theory]
    [InlineData(3600, @"^still running on this node, .* within the grace \(\d+s left\)$")]
    [InlineData(0, "the grace has passed$")]
    public void Node_without_quorum_shows_what_it_still_runs_and_for_how_long(int graceSeconds, string reason)
    {
        var self = new NodeId(1);
        var state = FailoverState.Unknown with
        {
            Self = self,
            Resources = [CreateStatus(ResourceState.Running) with { Owner = self }],
            SuspendedResources = new Dictionary<string, LeaseExpiryPolicy>
            {
                ["db"] = new(LeaseExpiryAction.Run, graceSeconds * 1000L, true, []),
            },
        };

        var db = CreateMapper().ToProto(new ResourceSnapshot(state, 1, 0) { ClockOrigin = System.Diagnostics.Stopwatch.GetTimestamp() })
            .Resources[0];

        Assert.Equal((V1.ResourceState.Running, "suspended"), (db.State, db.Code));
        Assert.Matches(reason, db.Reason);
    }

    private static ResourceStatus CreateStatus(ResourceState state) =>
        new(new ResourceSpec("db", "systemd", "{}"), state, null, null, "", 1, false, false, null, [], [], null,
            Quorum.Outlook.Serving.Plain);

    private static ResourceStateMapper CreateMapper()
    {
        var nodes = string.Concat(
            Enumerable.Range(1, 3).Select(id => $"  - {{ name: n{id}, id: {id}, links: [\"127.0.0.{id}:5405\"] }}\n"));
        // Not null: the file is valid.
        var configuration =
            ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\nnodes:\n{nodes}"), "n1").Configuration!;
        var current = new CurrentConfiguration(configuration);
        return new ResourceStateMapper(
            current, new QuorumProtoMapper(current, new ViewProtoMapper(current)), new QuorumHistory(new ViewHistory()));
    }
}
