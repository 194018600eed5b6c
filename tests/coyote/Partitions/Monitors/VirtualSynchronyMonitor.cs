using Membership.Cpg;
using Membership.Totem;

namespace Membership.Partitions.Monitors;

/// <summary>
/// I23, I33 and I36: members of a group that move together from one view to the next have received the same messages in it, each from a
/// member and under the same member list.
/// </summary>
internal sealed class VirtualSynchronyMonitor : SafetyMonitor
{
    public sealed class ViewInstalled(GroupMember member, ViewId view, IReadOnlyList<GroupMember> membersBefore) : Event
    {
        public GroupMember Member => member;

        public ViewId View => view;

        public IReadOnlyList<GroupMember> MembersBefore => membersBefore;
    }

    private readonly Dictionary<GroupMember, (ViewId View, List<Delivered> Received)> _current = [];
    private readonly Dictionary<(GroupMember Member, ViewId From, ViewId To), List<Delivered>> _finished = [];

    [Start]
    [OnEventDoAction(typeof(Delivered), nameof(OnDelivered))]
    [OnEventDoAction(typeof(ViewInstalled), nameof(OnViewInstalled))]
    private sealed class Watching : State;

    private void OnDelivered(Event e)
    {
        var delivered = (Delivered)e;
        if (!delivered.Members.Contains(delivered.Message.Sender))
            Fail($"n{delivered.Receiver.Node} received {delivered.Message}, which is not a member");
        _current[delivered.Receiver].Received.Add(delivered);
    }

    private void OnViewInstalled(Event e)
    {
        var next = (ViewInstalled)e;
        var hadView = _current.TryGetValue(next.Member, out var last);
        _current[next.Member] = (next.View, []);
        if (!hadView) return;
        foreach (var other in next.MembersBefore)
        {
            if (!_finished.TryGetValue((other, last.View, next.View), out var theirs)) continue;
            var equal = last.Received.Zip(theirs, AreEqual).TakeWhile(isEqual => isEqual).Count();
            if (equal < Math.Max(last.Received.Count, theirs.Count))
                Fail($"n{next.Member.Node} and n{other.Node} both moved from view {last.View} to {next.View}, but one received "
                    + $"{Describe(last.Received.ElementAtOrDefault(equal))} where the other received "
                    + $"{Describe(theirs.ElementAtOrDefault(equal))}");
        }

        _finished[(next.Member, last.View, next.View)] = last.Received;
    }

    private static bool AreEqual(Delivered left, Delivered right) =>
        left.Message == right.Message && left.Members.SequenceEqual(right.Members);

    private static string Describe(Delivered? delivered) => delivered is null
        ? "nothing"
        : $"{delivered.Message} among {string.Join('+', delivered.Members.Select(member => $"n{member.Node}"))}";
}
