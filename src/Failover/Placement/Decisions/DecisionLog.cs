using Membership.Failover.Table;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>
/// A node's recent quorum and resource inputs and decisions, which <see cref="DecisionReplay"/> can replay. Not thread-safe.
/// </summary>
/// <remarks>
/// Each primary view starts with a snapshot, so the oldest view can be dropped. A view that alone exceeds the size limit is dropped
/// entirely.
/// </remarks>
public sealed class DecisionLog
{
    private const int BytesMax = 2 * 1024 * 1024;
    private const int StepOverheadBytes = 100;

    private readonly LinkedList<(List<DecisionStep> Steps, long Bytes)> _views = new([([], 0)]);
    private readonly Dictionary<string, string> _decided = new(StringComparer.Ordinal);
    private readonly PositionUpdates _updates = new();   // become steps when another step follows
    private bool _hasInput;
    private bool _hasUpdate;

    /// <summary>The time of the current input.</summary>
    public Instant Now { get; set; }

    /// <summary>The current view exceeded the size limit.</summary>
    public bool IsTruncated { get; private set; }

    /// <summary>All retained steps, oldest first.</summary>
    public IReadOnlyList<DecisionStep> Steps => [.. _views.SelectMany(static view => view.Steps)];

    /// <summary>The resources of every configuration file that this node has read, by digest.</summary>
    internal Dictionary<ulong, IReadOnlyList<ResourceSpec>> Configurations { get; } = [];

    /// <summary>Records a vote count and its result.</summary>
    public void RecordQuorumDecision(QuorumInput input, QuorumState quorum)
    {
        ArgumentNullException.ThrowIfNull(input);
        ArgumentNullException.ThrowIfNull(quorum);
        if (!quorum.IsSynchronizing)
        {
            Add(DecisionInput.Votes, input.Encode(),
                [KeyValuePair.Create("quorum", DecisionText.Format(quorum.IsQuorate, quorum.Votes, quorum.Needed))]);
        }
    }

    /// <summary>Records the resources of this node's configuration file, as each supported protocol version understands them.</summary>
    public void RecordConfiguration(IReadOnlyList<ResourceSpec> resources)
    {
        AddConfiguration(ResourceSpec.ForVersion(resources, ProtocolVersions.Oldest));
        AddConfiguration(resources);
    }

    private void AddConfiguration(IReadOnlyList<ResourceSpec> resources)
    {
        var digest = ResourceSpecCodec.Digest(resources);
        if (!Configurations.TryAdd(digest, resources)) return;
        var writer = new StateWriter();
        DecisionCodec.Write(writer, digest, resources);
        Add(DecisionInput.File, writer.ToArray());
    }

    /// <summary>Records the changes that the inputs since the last call caused.</summary>
    public void RecordOutcome(FailoverState state)
    {
        ArgumentNullException.ThrowIfNull(state);
        if (!_hasInput && !_hasUpdate) return;
        var changes = DecisionText.TakeChanges(_decided, state);
        if (_hasInput || changes.Count > 0) Add(DecisionInput.Settled, [], changes);
        (_hasInput, _hasUpdate) = (false, false);
    }

    internal void RecordView(RecordedView view)
    {
        _updates.Take().ForEach(Append);
        (IsTruncated, _hasInput) = (false, true);
        _decided.Clear();
        _views.AddLast(([], 0));
        Add(DecisionInput.View, view.ToBytes());
    }

    internal void RecordInput(DecisionInput input, byte[] bytes)
    {
        _hasInput = true;
        Add(input, bytes);
    }

    internal void RecordOperation(ResourceTable table, LogPosition position, NodeId sender, ReadOnlySpan<byte> operation)
    {
        if (_updates.TryAdd(table, Now, position, sender, operation)) _hasUpdate = true;
        else RecordInput(DecisionInput.Operation, Encode(position, sender, operation));
    }

    internal static byte[] Encode(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation)
    {
        var writer = new StateWriter();
        writer.WritePosition(position);
        writer.WriteNodeId(sender);
        writer.WriteBlob(operation);
        return writer.ToArray();
    }

    private void Add(DecisionInput input, byte[] bytes, IReadOnlyList<KeyValuePair<string, string>>? decided = null)
    {
        _updates.Take().ForEach(Append);
        Append(new DecisionStep(Now, input, bytes, decided ?? []));
    }

    private void Append(DecisionStep step)
    {
        if (IsTruncated) return;
        var (steps, size) = _views.Last!.Value;   // the list is never empty
        steps.Add(step);
        _views.Last.Value =
            (steps, size + step.Bytes.Length + StepOverheadBytes + step.Decided.Sum(static each => each.Key.Length + each.Value.Length));
        while (_views.Sum(static view => view.Bytes) > BytesMax && _views.Count > 1) _views.RemoveFirst();
        if (_views.Last.Value.Bytes <= BytesMax) return;
        _views.Last.Value = ([], 0);
        IsTruncated = true;
    }
}
