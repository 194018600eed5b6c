using Membership.KeeperContract;
using Membership.Settings;

namespace Membership.Daemon.Keeper;

/// <summary>Detects fence devices that cut the power only after the fencing attempt had ended. Thread-safe.</summary>
/// <param name="time">The clock that measures the delay.</param>
internal sealed class LatePowerOffTracker(TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Attempt> _unconfirmedAttempts = [];
    private readonly Dictionary<string, TimeSpan> _delaysByNode = [];

    /// <summary>
    /// By node name: the time from the start of the attempt until the node was found powered off. A timely power-off removes the entry.
    /// </summary>
    public IReadOnlyDictionary<string, TimeSpan> DelaysByNode
    {
        get
        {
            lock (_gate) return new Dictionary<string, TimeSpan>(_delaysByNode);
        }
    }

    /// <summary>Records the keeper's result for a fence device command.</summary>
    /// <param name="command">The command that was sent to the keeper.</param>
    /// <param name="sent">The timestamp at which the command was sent.</param>
    /// <param name="report">The keeper's result.</param>
    public void RecordFenceResult(KeeperCommand.Fence command, long sent, FenceDeviceResult report)
    {
        lock (_gate)
        {
            var node = command.Node;
            if (_unconfirmedAttempts.TryGetValue(node, out var old)
                && time.GetElapsedTime(old.Sent) > ConfigurationLimits.PowerOffTimeoutMax)
                _unconfirmedAttempts.Remove(node);
            if (command.Action == FenceAction.PowerOn) _unconfirmedAttempts.Remove(node);
            else if (report.State == PowerStatus.Off) RecordPowerOff(command);
            else if (command.Action == FenceAction.PowerOff && report is { State: PowerStatus.On, UnresponsiveDevices: null })
            {
                var limitMs = command.Levels.SelectMany(static level => level)
                    .Select(static device => device.TimeoutMs).DefaultIfEmpty().Min();
                _unconfirmedAttempts.TryAdd(node, new Attempt(sent, time.GetElapsedTime(sent).TotalMilliseconds * 2 >= limitMs));
            }
        }
    }

    private void RecordPowerOff(KeeperCommand.Fence command)
    {
        // If the agent returned immediately and a second "off" command worked, the device ignored the first command and is not slow.
        if (_unconfirmedAttempts.Remove(command.Node, out var attempt) && (attempt.HasWaited || command.Action == FenceAction.QueryStatus))
            _delaysByNode[command.Node] = time.GetElapsedTime(attempt.Sent);
        else if (command.Action == FenceAction.PowerOff) _delaysByNode.Remove(command.Node);
    }

    /// <summary>A fencing attempt that reached all devices but left the node powered on.</summary>
    /// <param name="Sent">The timestamp at which the command was sent.</param>
    /// <param name="HasWaited">True if the agent used at least half of its timeout.</param>
    private readonly record struct Attempt(long Sent, bool HasWaited);
}
