using System.Text.Json;
using Membership.Client;

/// <summary>A replicated message: either a change to one key, or a snapshot for members that lack the state.</summary>
/// <param name="Key">The key to change.</param>
/// <param name="Value">The new value, or null to remove the key.</param>
/// <param name="State">The snapshot, taken at a membership change.</param>
/// <param name="For">
/// The snapshot's recipients, each with the number of membership changes that it had seen when the snapshot was taken.
/// </param>
internal sealed record Operation(string? Key, string? Value, SortedDictionary<string, string>? State, Dictionary<string, int>? For);

/// <summary>One member's copy of the state. Performs no I/O: it takes group updates and returns the messages to send.</summary>
internal sealed class Replica
{
    // Members without the state, and the membership changes since each joined.
    private readonly Dictionary<Member, int> _membersAwaitingState = [];
    // Changes since the last membership change, buffered until the snapshot arrives.
    private readonly List<Operation> _bufferedChanges = [];
    private SortedDictionary<string, string> _state = [];
    private List<Member> _possibleDonors = [];                        // Members that may have the state that this member is waiting for.
    private Member _self;

    public bool HasFullState => !_membersAwaitingState.ContainsKey(_self);

    /// <summary>Applies a group update. Returns a snapshot if this member must send one to waiting members.</summary>
    public Operation? Apply(GroupUpdate update)
    {
        if (update is GroupUpdate.MembersChanged changed) return ChangeMembers(changed);
        if (update is not GroupUpdate.Message message) return null;
        var operation = JsonSerializer.Deserialize<Operation>(message.Payload.Span) ?? throw new JsonException("empty message");
        if (operation.State is not null) ApplySnapshot(operation);
        else if (HasFullState) ApplyChange(operation);
        else _bufferedChanges.Add(operation);
        return null;
    }

    public override string ToString() => string.Join(' ', _state.Select(entry => $"{entry.Key}={entry.Value}"));

    private Operation? ChangeMembers(GroupUpdate.MembersChanged changed)
    {
        _self = changed.Self;
        // When partitions merge, the one with the first member keeps its state. All other members need a snapshot.
        bool needsSnapshot = changed.IsOwnJoin || changed.Joined.Contains(changed.Members[0]);
        if (needsSnapshot)
        {
            _possibleDonors = [.. changed.Members.Where(member => changed.IsOwnJoin != changed.Joined.Contains(member))];
            _membersAwaitingState.Clear();
            foreach (var member in changed.Members.Except(_possibleDonors)) _membersAwaitingState[member] = 0;
        }
        else
        {
            foreach (var member in changed.Joined) _membersAwaitingState[member] = 0;
        }
        foreach (var member in changed.Left) _membersAwaitingState.Remove(member);
        _possibleDonors.RemoveAll(changed.Left.Contains);

        // If no possible donor is left, the first waiting member continues with the state it has.
        if (!HasFullState && _possibleDonors.Count == 0 && changed.Members[0] == _self) FinishStateTransfer();
        _bufferedChanges.Clear();   // The snapshot will be taken at this membership change or a later one.
        foreach (var member in _membersAwaitingState.Keys.ToList()) _membersAwaitingState[member]++;

        bool isDonor = HasFullState && _membersAwaitingState.Count > 0
            && changed.Members.First(member => !_membersAwaitingState.ContainsKey(member)) == _self;
        return isDonor
            ? new Operation(null, null, _state, _membersAwaitingState.ToDictionary(entry => entry.Key.ToString(), entry => entry.Value))
            : null;
    }

    private void ApplySnapshot(Operation snapshot)
    {
        var recipients = _membersAwaitingState.Where(entry => snapshot.For!.GetValueOrDefault(entry.Key.ToString()) == entry.Value)
            .Select(entry => entry.Key)
            .ToList();
        if (recipients.Contains(_self))
        {
            _state = snapshot.State!;   // The caller checked for null.
            FinishStateTransfer();
        }
        foreach (var member in recipients) _membersAwaitingState.Remove(member);
    }

    private void FinishStateTransfer()
    {
        foreach (var operation in _bufferedChanges) ApplyChange(operation);
        _membersAwaitingState.Remove(_self);
    }

    private void ApplyChange(Operation operation)
    {
        if (operation.Key is not { } key) return;
        if (operation.Value is { } value) _state[key] = value;
        else _state.Remove(key);
    }
}
