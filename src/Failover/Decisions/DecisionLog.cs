using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>What a node was told of its votes and resources lately, and what it decided: enough for <see cref="DecisionReplay"/> to do the same again. One thread.</summary>
/// <remarks>Each primary view begins with all that was known then, so that the oldest one can be forgotten. A view of which more is to be kept than there is room for is not kept at all.</remarks>
public sealed class DecisionLog
{
    private const int BytesMax = 2 * 1024 * 1024;
    private const int BytesOfStep = 100;

    private readonly LinkedList<(List<DecisionStep> Steps, long Bytes)> _views = new([([], 0)]);
    private readonly Dictionary<string, string> _decided = new(StringComparer.Ordinal);
    private bool _isTold;

    /// <summary>The time of the present input.</summary>
    public Instant Now { get; set; }

    /// <summary>The present view had more than there is room for.</summary>
    public bool IsTruncated { get; private set; }

    /// <summary>All that is kept, the oldest first.</summary>
    public IReadOnlyList<DecisionStep> Steps => [.. _views.SelectMany(static view => view.Steps)];

    /// <summary>By digest, what this node's file said and says of resources.</summary>
    internal Dictionary<ulong, IReadOnlyList<ResourceSpec>> Sections { get; } = [];

    /// <summary>Votes were counted.</summary>
    public void RecordQuorumDecision(QuorumInput question, QuorumState verdict)
    {
        ArgumentNullException.ThrowIfNull(question);
        ArgumentNullException.ThrowIfNull(verdict);
        if (!verdict.IsSynchronizing) Add(DecisionInput.Votes, question.Encode(), [KeyValuePair.Create("quorum", DecisionText.Of(verdict.IsQuorate, verdict.Votes, verdict.Needed))]);
    }

    /// <summary>This node's file says this of resources.</summary>
    public void RecordConfiguration(IReadOnlyList<ResourceSpec> section)
    {
        var digest = ResourceSpecCodec.Digest(section);
        if (!Sections.TryAdd(digest, section)) return;
        var writer = new StateWriter();
        DecisionCodec.Write(writer, digest, section);
        Add(DecisionInput.File, writer.ToArray());
    }

    /// <summary>The resources are like this after all that was told.</summary>
    public void RecordOutcome(FailoverState state)
    {
        ArgumentNullException.ThrowIfNull(state);
        if (!_isTold) return;
        _isTold = false;
        Add(DecisionInput.Settled, [], DecisionText.Changes(_decided, state));
    }

    internal void RecordView(RecordedView view)
    {
        (IsTruncated, _isTold) = (false, true);
        _decided.Clear();
        _views.AddLast(([], 0));
        Add(DecisionInput.View, view.ToBytes());
    }

    internal void RecordInput(DecisionInput input, byte[] bytes)
    {
        _isTold = true;
        Add(input, bytes);
    }

    private void Add(DecisionInput input, byte[] bytes, IReadOnlyList<KeyValuePair<string, string>>? decided = null)
    {
        if (IsTruncated) return;
        var (steps, size) = _views.Last!.Value;   // there is one from the beginning
        steps.Add(new DecisionStep(Now, input, bytes, decided ?? []));
        _views.Last.Value = (steps, size + bytes.Length + BytesOfStep + (decided?.Sum(static each => each.Key.Length + each.Value.Length) ?? 0));
        while (_views.Sum(static view => view.Bytes) > BytesMax && _views.Count > 1) _views.RemoveFirst();
        if (_views.Last.Value.Bytes <= BytesMax) return;
        _views.Last.Value = ([], 0);
        IsTruncated = true;
    }
}
