using System.Text.Json;
using Membership.Client;

/// <summary>A replicated message: either a change to one key, or a snapshot for members that lack the state.</summary>
/// <param name="Key">The key to change.</param>
/// <param name="Value">The new value, or null to remove the key.</param>
/// <param name="State">The snapshot, taken at a membership change.</param>
/// <param name="For">The snapshot's recipients, each with the number of membership changes that it had seen when the snapshot was taken.</param>
internal sealed record Operation(string? Key, string? Value, SortedDictionary<string, string>? State, Dictionary<string, int>? For);

/// <summary>One member's copy of the state. Performs no I/O: it takes group updates and returns the messages to send.</summary>
internal sealed class Replica
{
    private readonly Dictionary<Member, int> _waiting = [];   // Members without the state, and the membership changes since each joined.
    private readonly List<Operation> _buffered = [];              // Changes since the last membership change, buffered until the snapshot arrives.
    private SortedDictionary<string, string> _state = [];
    private List<Member> _possibleDonors = [];                        // Members that may have the state that this member is waiting for.
    private Member _self;

    public bool IsComplete => !_waiting.ContainsKey(_self);

    /// <summary>Applies a group update. Returns a snapshot if this member must send one to waiting members.</summary>
    public Operation? Apply(GroupUpdate update)
    {
        if (update is GroupUpdate.MembersChanged changed) return ChangeMembers(changed);
        if (update is not GroupUpdate.Message message) return null;
        var operation = JsonSerializer.Deserialize<Operation>(message.Payload.Span) ?? throw new JsonException("empty message");
        if (operation.State is not null) ApplySnapshot(operation);
        else if (IsComplete) ApplyChange(operation);
        else _buffered.Add(operation);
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
            _waiting.Clear();
            foreach (var member in changed.Members.Except(_possibleDonors)) _waiting[member] = 0;
        }
        else
        {
            foreach (var member in changed.Joined) _waiting[member] = 0;
        }
        foreach (var member in changed.Left) _waiting.Remove(member);
        _possibleDonors.RemoveAll(changed.Left.Contains);

        // If no possible donor is left, the first waiting member continues with the state it has.
        if (!IsComplete && _possibleDonors.Count == 0 && changed.Members[0] == _self) Complete();
        _buffered.Clear();   // The snapshot will be taken at this membership change or a later one.
        foreach (var member in _waiting.Keys.ToList()) _waiting[member]++;

        bool isDonor = IsComplete && _waiting.Count > 0 && changed.Members.First(member => !_waiting.ContainsKey(member)) == _self;
        return isDonor ? new Operation(null, null, _state, _waiting.ToDictionary(entry => entry.Key.ToString(), entry => entry.Value)) : null;
    }

    private void ApplySnapshot(Operation snapshot)
    {
        var recipients = _waiting.Where(entry => snapshot.For!.GetValueOrDefault(entry.Key.ToString()) == entry.Value).Select(entry => entry.Key).ToList();
        if (recipients.Contains(_self))
        {
            _state = snapshot.State!;   // The caller checked for null.
            Complete();
        }
        foreach (var member in recipients) _waiting.Remove(member);
    }

    private void Complete()
    {
        foreach (var operation in _buffered) ApplyChange(operation);
        _waiting.Remove(_self);
    }

    private void ApplyChange(Operation operation)
    {
        if (operation.Key is not { } key) return;
        if (operation.Value is { } value) _state[key] = value;
        else _state.Remove(key);
    }
}
