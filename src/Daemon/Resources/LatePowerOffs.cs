using Membership.Daemon.Configuration;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>Notices fence devices that cut the power after the fencing attempt had ended. Thread-safe.</summary>
/// <param name="time">Measures how late.</param>
internal sealed class LatePowerOffs(TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Attempt> _unconfirmed = [];
    private readonly Dictionary<string, TimeSpan> _late = [];

    /// <summary>By node name: from the start of the attempt until the node was found off. A timely attempt clears it.</summary>
    public IReadOnlyDictionary<string, TimeSpan> All
    {
        get
        {
            lock (_gate) return new Dictionary<string, TimeSpan>(_late);
        }
    }

    /// <summary>Takes the keeper's answer to an order.</summary>
    /// <param name="order">What the keeper was asked for.</param>
    /// <param name="sent">Timestamp of the order.</param>
    /// <param name="report">The answer.</param>
    public void Note(KeeperCommand.Power order, long sent, PowerReport report)
    {
        lock (_gate)
        {
            var node = order.Node;
            if (_unconfirmed.TryGetValue(node, out var old) && time.GetElapsedTime(old.Sent) > PowerOffTime.OffWithinMax)
                _unconfirmed.Remove(node);
            if (order.Action == PowerAction.On) _unconfirmed.Remove(node);
            else if (report.State == PowerState.Off) NoteOff(order);
            else if (order.Action == PowerAction.Off && report is { State: PowerState.On, Silent: null })
            {
                var limitMs = order.Levels.SelectMany(static level => level)
                    .Select(static device => device.TimeoutMs).DefaultIfEmpty().Min();
                _unconfirmed.TryAdd(node, new Attempt(sent, time.GetElapsedTime(sent).TotalMilliseconds * 2 >= limitMs));
            }
        }
    }

    private void NoteOff(KeeperCommand.Power order)
    {
        // If the agent returned at once and a second "off" worked, the device had ignored the first one: it is not slow.
        if (_unconfirmed.Remove(order.Node, out var attempt) && (attempt.HasWaited || order.Action == PowerAction.Status))
            _late[order.Node] = time.GetElapsedTime(attempt.Sent);
        else if (order.Action == PowerAction.Off) _late.Remove(order.Node);
    }

    /// <summary>An attempt that reached all devices and left the node on.</summary>
    /// <param name="Sent">Timestamp of its order.</param>
    /// <param name="HasWaited">The agent used at least half of its time.</param>
    private readonly record struct Attempt(long Sent, bool HasWaited);
}
