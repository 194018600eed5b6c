using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>Runs what a <see cref="DecisionLog"/> has kept through the same code, and finds the first decision that comes out otherwise.</summary>
public sealed class DecisionReplay : IFailoverEffects
{
    private readonly NodeId _self;
    private readonly Dictionary<string, string> _was = new(StringComparer.Ordinal);
    private FailoverNode? _node;   // null before the first view
    private string _after = "";

    private DecisionReplay(NodeId self) => _self = self;

    /// <summary>Null: all comes out as it did.</summary>
    /// <param name="self">Whose log it is.</param>
    /// <param name="steps">All of it.</param>
    /// <exception cref="InvalidDataException">A step is not what it says.</exception>
    public static DecisionDifference? Run(NodeId self, IReadOnlyList<DecisionStep> steps)
    {
        ArgumentNullException.ThrowIfNull(steps);
        var replay = new DecisionReplay(self);
        for (var place = 0; place < steps.Count; place++)
        {
            if (replay.Take(place, steps[place]) is { } difference) return difference;
        }

        return null;
    }

    void IFailoverEffects.StartResource(ResourceSpec spec, ulong startNumber)
    {
        // Nothing is done again.
    }

    void IFailoverEffects.StopResource(string name, ulong startNumber, TimeSpan? within)
    {
        // As above.
    }

    void IFailoverEffects.SubmitOperation(ReadOnlySpan<byte> operation)
    {
        // What was ordered is in the log.
    }

    void IFailoverEffects.OperationDone(ulong number)
    {
        // Nobody waits.
    }

    void IFailoverEffects.ResourcesChanged(FailoverState state)
    {
        // The state is asked for.
    }

    private DecisionDifference? Take(int place, DecisionStep step)
    {
        if (step.Input == DecisionInput.Votes) return Count(place, step);
        if (step.Input == DecisionInput.View) Begin(RecordedView.Read(step.Bytes.Span) ?? throw Wrong(place));
        if (_node is null) return null;   // nothing was decided yet
        if (step.Input == DecisionInput.Settled) return Settle(place, step);
        if (step.Input != DecisionInput.View) Tell(place, step);
        return null;
    }

    private void Begin(RecordedView view)
    {
        _node = new FailoverNode(_self, []);
        _was.Clear();
        IInlineReplicatedTable table = _node;
        foreach (var (digest, section) in view.Sections) _node.AddConfiguration(digest, section);
        table.SetProtocolVersion(view.Rules);
        var state = new StateReader(view.State) { ProtocolVersion = view.Rules };
        table.Read(ref state);
        table.OnQuorumState(view.Verdict);
        table.BeginView(view.Place, view.Members, view.IsClear);
        _after = $"a view of node {string.Join(", ", view.Members.Select(static member => member.Node))} began";
    }

    private void Tell(int place, DecisionStep step)
    {
        IInlineReplicatedTable table = _node!;   // there was a view
        var reader = new StateReader(step.Bytes.Span);
        switch (step.Input)
        {
            case DecisionInput.Rules: table.SetProtocolVersion(reader.ReadUInt32()); break;
            case DecisionInput.Verdict: table.OnQuorumState(DecisionCodec.ReadVerdict(ref reader)); break;
            case DecisionInput.Cleared: table.OnEarlierLeasesExpired(DecisionCodec.ReadPlace(ref reader)); break;
            case DecisionInput.Parted: table.OnIndefinitePartition(DecisionCodec.ReadPlace(ref reader)); break;
            case DecisionInput.EndOfView: table.EndView(); break;
            case DecisionInput.File:
                var (digest, section) = DecisionCodec.ReadSection(ref reader);
                _node!.AddConfiguration(digest, section);   // as above
                break;
            case DecisionInput.Operation:
                var (at, sender) = (DecisionCodec.ReadPlace(ref reader), reader.ReadNodeId());
                var operation = reader.ReadBlob();
                _after = $"node {sender} said {Operation.Read(operation)?.ToString() ?? "something unknown"}";
                table.Apply(at, sender, operation);
                break;
            default: throw Wrong(place);
        }

        if (!reader.IsComplete) throw Wrong(place);
        if (step.Input != DecisionInput.Operation) _after = $"{step.Input}";
    }

    private DecisionDifference? Settle(int place, DecisionStep step)
    {
        _node!.Settle(step.At, this);   // there was a view
        DecisionText.Take(_was, step.Decided);
        Dictionary<string, string> now = new(StringComparer.Ordinal);
        DecisionText.Changes(now, _node.State);
        foreach (var name in _was.Keys.Union(now.Keys))
        {
            var (was, isNow) = (_was.GetValueOrDefault(name, "not there"), now.GetValueOrDefault(name, "not there"));
            if (was != isNow) return new DecisionDifference(place, step.At, _after, name, was, isNow, _node.State.Resources.FirstOrDefault(resource => resource.Spec.Name == name)?.Reason ?? "");
        }

        return null;
    }

    private static DecisionDifference? Count(int place, DecisionStep step)
    {
        var question = QuorumInput.Decode(step.Bytes.Span) ?? throw Wrong(place);
        var verdict = QuorumRule.Decide(question);
        var (was, isNow) = (step.Decided[0].Value, DecisionText.Of(verdict.IsQuorate, verdict.Votes, verdict.Needed));
        return was == isNow ? null : new DecisionDifference(place, step.At, "votes were counted", step.Decided[0].Key, was, isNow, verdict.Reason);
    }

    private static InvalidDataException Wrong(int place) => new($"step {place + 1} is not what it says it is");
}
