using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>Tests the decision log and its replay. The simulator replays all of a node's decisions in the same way (I59).</summary>
public sealed class DecisionLogTests
{
    private static readonly NodeId Self = new(1);
    private readonly DecisionLog _log = new();
    private readonly FailoverNode _node;
    private readonly RecordedTable _table;
    private ulong _era;

    public DecisionLogTests()
    {
        var resources = ResourceSpecParser.Parse("web; db prefer=1");
        _node = new FailoverNode(Self, resources);
        _table = new RecordedTable(_node, _log);
        _log.RecordConfiguration(resources);
        BeginView();
    }

    [Fact]
    public void Replay_reports_the_first_differing_decision_and_the_input_before_it()
    {
        Apply(new Operation.Standby(Self, true));
        Apply(new Operation.Standby(Self, false));
        var steps = _log.Steps.ToList();
        Assert.Null(DecisionReplay.Run(Self, steps));

        // Alter a recorded decision, as if different placement code had made it.
        var index = steps.FindLastIndex(static step => step.Decided.Any(static decided => decided.Key == "db"));
        steps[index] = steps[index] with
        {
            Decided = [.. steps[index].Decided.Where(static decided => decided.Key != "db"), KeyValuePair.Create("db", "Running on node 2")]
        };
        var difference = DecisionReplay.Run(Self, steps);

        Assert.Equal((index, "db", "Running on node 2"), (difference!.Step, difference.Name, difference.Was));
        Assert.StartsWith("node 1 said Standby", difference.After, StringComparison.Ordinal);
        Assert.Equal("r0001", DecisionReplay.Run(Self, DecisionLogAnonymizer.Anonymize(steps))?.Name);
    }

    [Fact]
    public void Anonymized_log_contains_no_resource_name()
    {
        Apply(new Operation.ResourceCommand("web", ResourceAction.Stop, default));
        foreach (var step in DecisionLogAnonymizer.Anonymize(_log.Steps))
        {
            Assert.DoesNotContain("web", System.Text.Encoding.Latin1.GetString(step.Bytes.Span), StringComparison.Ordinal);
            Assert.DoesNotContain(step.Decided, static decided => decided.Key == "web");
        }
    }

    [Fact]
    public void Anonymized_log_keeps_the_type_of_a_removed_resource_that_only_the_table_still_has()
    {
        _node.OnKeeper([], DiscardedEffects.Instance);
        _node.OnConfigurationRead(ResourceSpecParser.Parse("job type=consumer"), DiscardedEffects.Instance);
        BeginView();
        _node.OnConfigurationRead(ResourceSpecParser.Parse("web"), DiscardedEffects.Instance);
        BeginView();
        BeginView();
        var lastView = _log.Steps.Last(static step => step.Input == DecisionInput.View);

        var anonymized = Assert.Single(DecisionLogAnonymizer.Anonymize([lastView]));

        Assert.Contains("consumer", System.Text.Encoding.Latin1.GetString(anonymized.Bytes.Span), StringComparison.Ordinal);
    }

    [Fact]
    public void Log_drops_the_oldest_views_and_truncates_a_view_with_too_many_steps()
    {
        for (var view = 0; view < 6; view++)
        {
            for (var i = 0; i < 5000; i++) Apply(new Operation.Standby(Self, i % 2 == 0));
            BeginView();
        }

        Assert.InRange(_log.Steps.Count, 1, 60_000);
        Assert.Equal(DecisionInput.View, _log.Steps[0].Input);
        Assert.False(_log.IsTruncated);
        for (var i = 0; i < 20_000; i++) Apply(new Operation.Standby(Self, i % 2 == 0));
        Assert.True(_log.IsTruncated);
        BeginView();
        Assert.False(_log.IsTruncated);
        Assert.Null(DecisionReplay.Run(Self, _log.Steps));
    }

    [Fact]
    public void Log_that_spans_a_protocol_upgrade_replays_before_and_after_anonymization()
    {
        Apply(new Operation.ResourceCommand("web", ResourceAction.Hold, default));

        _table.SetProtocolVersion(TestNode.NextProtocolVersion);
        Apply(new Operation.ResourceCommand("db", ResourceAction.Stop, default));
        Apply(new Operation.SkipProbe("db", Self));
        BeginView(TestNode.NextProtocolVersion);

        Assert.Null(DecisionReplay.Run(Self, _log.Steps));
        Assert.Null(DecisionReplay.Run(Self, DecisionLogAnonymizer.Anonymize(_log.Steps)));
    }

    [Theory]
    [InlineData(3u)]
    [InlineData(4u)]
    [InlineData(5u)]
    [InlineData(6u)]
    public void Views_of_earlier_protocol_versions_are_skipped_and_later_views_are_checked(uint version)
    {
        var earlier = RecordedView.Read(_log.Steps.First(static step => step.Input == DecisionInput.View).Bytes.Span)!;
        var wrong = new DecisionStep(default, DecisionInput.Settled, default, [KeyValuePair.Create("db", "Running on node 2")]);
        List<DecisionStep> steps =
        [
            new(default, DecisionInput.View, (earlier with { ProtocolVersion = version, State = [0xff] }).ToBytes(), []), wrong,
            .. _log.Steps,
        ];

        Assert.Null(DecisionReplay.Run(Self, steps));
        Assert.Equal(1, DecisionReplay.CountSkippedViews(steps));
        Assert.Equal(steps.Count, DecisionReplay.Run(Self, [.. steps, wrong])?.Step);
    }

    [Fact]
    public void View_with_a_report_of_an_earlier_version_replays_before_and_after_anonymization()
    {
        var local = new StateWriter { ProtocolVersion = ProtocolVersions.Newest };
        _table.WriteLocal(local);
        // A new node of release 0.3.0 encodes its first report under version 5.
        TableMember[] members = [new(Self, 1, local.ToArray(), ProtocolVersions.Newest), RecordedBytesTests.LoadFirstReport(version: 5)];
        _table.BeginView(new LogPosition(++_era, 0), members, earlierLeasesExpired: true);
        Settle();

        Assert.Null(DecisionReplay.Run(Self, _log.Steps));
        Assert.Null(DecisionReplay.Run(Self, DecisionLogAnonymizer.Anonymize(_log.Steps)));
    }

    private void BeginView(uint version = ProtocolVersions.Newest)
    {
        _table.SetProtocolVersion(version);
        _table.OnQuorumState(new QuorumState(null, true, 1, 1, 1, "", [new QuorumMember(Self, 1, true)], 1, false, false, default));
        var local = new StateWriter { ProtocolVersion = version };
        _table.WriteLocal(local);
        _table.BeginView(new LogPosition(++_era, 0), [new TableMember(Self, 1, local.ToArray(), version)], earlierLeasesExpired: true);
        Settle();
    }

    private void Apply(Operation operation)
    {
        _table.Apply(new LogPosition(_era, 1), Self, operation.ToBytes());
        Settle();
    }

    private void Settle()
    {
        _node.Settle(default, DiscardedEffects.Instance);
        _log.RecordOutcome(_node.State);
    }
}
