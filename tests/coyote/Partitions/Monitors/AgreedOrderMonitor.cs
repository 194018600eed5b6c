using Membership.Cpg;

namespace Membership.Partitions.Monitors;

/// <summary>
/// I2, I16 and I20: any two members receive their common messages once and in the same order, and none misses a message of a sender that
/// stays in its group.
/// </summary>
internal sealed class AgreedOrderMonitor : SafetyMonitor
{
    public sealed class MemberLeft(GroupMember receiver, GroupMember member) : Event
    {
        public (GroupMember Receiver, GroupMember Sender) Pair => (receiver, member);
    }

    private readonly OrderedDictionary<GroupMember, Dictionary<Message, int>> _positions = [];
    private readonly Dictionary<(GroupMember, GroupMember), Message> _lastCommon = [];
    private readonly Dictionary<(GroupMember Receiver, GroupMember Sender), int> _lastNumbers = [];

    [Start]
    [OnEventDoAction(typeof(Delivered), nameof(OnDelivered))]
    [OnEventDoAction(typeof(MemberLeft), nameof(OnMemberLeft))]
    private sealed class Watching : State;

    private void OnMemberLeft(Event e) => _lastNumbers.Remove(((MemberLeft)e).Pair);

    private void OnDelivered(Event e)
    {
        var (receiver, message) = (((Delivered)e).Receiver, ((Delivered)e).Message);
        _positions.TryAdd(receiver, []);
        if (!_positions[receiver].TryAdd(message, _positions[receiver].Count)) Fail($"n{receiver.Node} received {message} twice");
        if (_lastNumbers.TryGetValue((receiver, message.Sender), out var last) && message.Number != last + 1)
            Fail($"n{receiver.Node} received {message} directly after its message {last}");
        _lastNumbers[(receiver, message.Sender)] = message.Number;

        foreach (var (other, positions) in _positions)
        {
            if (!positions.TryGetValue(message, out var position)) continue;
            if (_lastCommon.TryGetValue((receiver, other), out var earlier) && positions[earlier] > position)
                Fail($"n{receiver.Node} received {earlier} before {message}, and n{other.Node} in the opposite order");
            _lastCommon[(receiver, other)] = _lastCommon[(other, receiver)] = message;
        }
    }
}
