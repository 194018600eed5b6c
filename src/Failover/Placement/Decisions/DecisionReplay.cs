using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>Replays a <see cref="DecisionLog"/> and finds the first decision that differs from the recorded one.</summary>
/// <remarks>Views that began below <see cref="ProtocolVersions.Oldest"/> are skipped, because other rules decided in them.</remarks>
public sealed class DecisionReplay
{
    private readonly NodeId _self;
    private readonly Dictionary<string, string> _recorded = new(StringComparer.Ordinal);
    private FailoverNode? _node;   // null before the first view, and during a view that is skipped
    private string _lastInput = "";

    private DecisionReplay(NodeId self) => _self = self;

    /// <summary>Returns the first difference, or null if there is none.</summary>
    /// <param name="self">The node that recorded the log.</param>
    /// <param name="steps">The complete log.</param>
    /// <exception cref="InvalidDataException">A step is malformed.</exception>
    public static DecisionDifference? Run(NodeId self, IReadOnlyList<DecisionStep> steps)
    {
        ArgumentNullException.ThrowIfNull(steps);
        var replay = new DecisionReplay(self);
        for (var index = 0; index < steps.Count; index++)
        {
            if (replay.Replay(index, steps[index]) is { } difference) return difference;
        }

        return null;
    }

    /// <summary>Returns the number of views whose resource decisions <see cref="Run"/> does not check.</summary>
    public static int CountSkippedViews(IReadOnlyList<DecisionStep> steps) =>
        steps.Count(static step => step.Input == DecisionInput.View && RecordedView.Read(step.Bytes.Span) is { IsOfEarlierVersion: true });

    /// <summary>Returns the number of steps whose decisions <see cref="Run"/> checks.</summary>
    public static int CountCheckedDecisions(IReadOnlyList<DecisionStep> steps)
    {
        ArgumentNullException.ThrowIfNull(steps);
        var (count, isSkipped) = (0, false);
        foreach (var step in steps)
        {
            if (step.Input == DecisionInput.View) isSkipped = RecordedView.Read(step.Bytes.Span) is { IsOfEarlierVersion: true };
            if (step.Decided.Count > 0 && (!isSkipped || step.Input == DecisionInput.Votes)) count++;
        }

        return count;
    }

    private DecisionDifference? Replay(int index, DecisionStep step)
    {
        if (step.Input == DecisionInput.Votes) return ReplayVotes(index, step);
        if (step.Input == DecisionInput.View) BeginView(RecordedView.Read(step.Bytes.Span) ?? throw Malformed(index));
        if (_node is null) return null;
        if (step.Input == DecisionInput.Settled) return Settle(index, step);
        if (step.Input != DecisionInput.View) ApplyInput(index, step);
        return null;
    }

    private void BeginView(RecordedView view)
    {
        _node = view.IsOfEarlierVersion ? null : new FailoverNode(_self, []);
        if (_node is null) return;
        _recorded.Clear();
        IInlineReplicatedTable table = _node;
        foreach (var (digest, resources) in view.Configurations) _node.AddConfiguration(digest, resources);
        table.SetProtocolVersion(view.ProtocolVersion);
        var state = new StateReader(view.State) { ProtocolVersion = view.ProtocolVersion };
        table.Read(ref state);
        table.OnQuorumState(view.Quorum);
        table.BeginView(view.Position, view.Members, view.EarlierLeasesExpired);
        _lastInput = $"a view of node {string.Join(", ", view.Members.Select(static member => member.Node))} began";
    }

    private void ApplyInput(int index, DecisionStep step)
    {
        IInlineReplicatedTable table = _node!;   // set by the first view
        var reader = new StateReader(step.Bytes.Span);
        switch (step.Input)
        {
            case DecisionInput.Rules: table.SetProtocolVersion(reader.ReadUInt32()); break;
            case DecisionInput.Verdict: table.OnQuorumState(DecisionCodec.ReadQuorum(ref reader)); break;
            case DecisionInput.Cleared: table.OnEarlierLeasesExpired(reader.ReadPosition()); break;
            case DecisionInput.Parted: table.OnIndefinitePartition(reader.ReadPosition()); break;
            case DecisionInput.EndOfView: table.EndView(); break;
            case DecisionInput.File:
                var (digest, resources) = DecisionCodec.ReadConfiguration(ref reader);
                _node!.AddConfiguration(digest, resources);   // set by the first view
                break;
            case DecisionInput.Operation:
                var (at, sender) = (reader.ReadPosition(), reader.ReadNodeId());
                var operation = reader.ReadBlob();
                _lastInput = $"node {sender} said {Operation.Read(operation)?.ToString() ?? "something unknown"}";
                table.Apply(at, sender, operation);
                break;
            default: throw Malformed(index);
        }

        if (!reader.IsComplete) throw Malformed(index);
        if (step.Input != DecisionInput.Operation) _lastInput = $"{step.Input}";
    }

    private DecisionDifference? Settle(int index, DecisionStep step)
    {
        _node!.Settle(step.At, DiscardedEffects.Instance);   // set by the first view
        DecisionText.Apply(_recorded, step.Decided);
        Dictionary<string, string> current = new(StringComparer.Ordinal);
        DecisionText.TakeChanges(current, _node.State);
        foreach (var name in _recorded.Keys.Union(current.Keys))
        {
            var (recorded, replayed) = (_recorded.GetValueOrDefault(name, "not there"), current.GetValueOrDefault(name, "not there"));
            if (recorded != replayed)
            {
                return new DecisionDifference(index, step.At, _lastInput, name, recorded, replayed,
                    _node.State.Resources.FirstOrDefault(resource => resource.Spec.Name == name)?.Reason.ToString() ?? "");
            }
        }

        return null;
    }

    private static DecisionDifference? ReplayVotes(int index, DecisionStep step)
    {
        var input = QuorumInput.Decode(step.Bytes.Span) ?? throw Malformed(index);
        var quorum = QuorumRule.Decide(input);
        var (recorded, replayed) = (step.Decided[0].Value, DecisionText.Format(quorum.IsQuorate, quorum.Votes, quorum.Needed));
        return recorded == replayed
            ? null
            : new DecisionDifference(index, step.At, "votes were counted", step.Decided[0].Key, recorded, replayed, quorum.Reason);
    }

    private static InvalidDataException Malformed(int index) => new($"step {index + 1} is not what it says it is");
}
