namespace Membership.Failover.Local;

/// <summary>
/// Keeps the record of an OCF agent with roles, which holds its durable attributes. Reads and writes are answered only from a record that
/// is current and durable, because agents act on the answers.
/// </summary>
internal sealed class DurableAttributes(LocalContext context, RecordWriter writer)
{
    /// <summary>The most attributes in one record. A write beyond it is refused.</summary>
    public const int CountMax = 64;

    /// <summary>The most requests that wait. Agents time out and call again, so the oldest one is dropped.</summary>
    private const int WaitingMax = 64;

    private readonly Queue<KeeperEvent.AttributeRequest> _waiting = new();

    public void Add(KeeperEvent.AttributeRequest request)
    {
        if (_waiting.Count == WaitingMax) _waiting.Dequeue();
        _waiting.Enqueue(request);
    }

    public void Clear() => _waiting.Clear();

    public void Advance(CopySet set, IFailoverEffects effects)
    {
        if (writer.IsProposing) return;
        var copyNodes = set.Copies.Select(static copy => copy.Node).ToList();
        if (set.Request is { } forced)
        {
            if (forced.Node == context.Self)
                writer.Propose(
                    new(forced.Branch, [], copyNodes, [writer.CurrentVoters]) { Attributes = set.Record?.Attributes ?? [] }, effects);
            return;
        }

        // An absent copy node may have a record, so the first one needs them all.
        var maintainsRecord = _waiting.Count > 0 || copyNodes.Find(context.Table.IsMember) == context.Self;
        if (set.Record is null && maintainsRecord && copyNodes.TrueForAll(context.Table.IsMember))
            writer.Propose(new InSyncRecord(0, [], copyNodes, [writer.CurrentVoters]), effects);
        if (set is not { IsCurrent: true, Record: { } record } || !writer.IsDurable) return;
        var settled = writer.WithCurrentVoters(record with { Authors = copyNodes });
        if (maintainsRecord && settled != record) writer.Propose(settled, effects);
        else if (record.Authors.Contains(context.Self)) Answer(record, effects);
    }

    private void Answer(InSyncRecord record, IFailoverEffects effects)
    {
        while (_waiting.TryPeek(out var request))
        {
            var value = record.Attributes.Where(each => each.Name == request.Key).Select(static each => each.Value).FirstOrDefault();
            if (request.IsWrite && request.Value != value && (value is not null || record.Attributes.Count < CountMax))
            {
                var others = record.Attributes.Where(each => each.Name != request.Key);
                var all = request.Value is null ? others : others.Append(new NodeAttribute(request.Key, request.Value, IsUnhealthy: false));
                writer.Propose(record with { Attributes = [.. all.OrderBy(static each => each.Name, StringComparer.Ordinal)] }, effects);
                return;
            }

            effects.Keeper.Send(new KeeperCommand.AttributeAnswer(_waiting.Dequeue().Number, value));
        }
    }
}
