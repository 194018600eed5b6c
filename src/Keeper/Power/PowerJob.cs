using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Power;

/// <summary>The operator messages for an aborted fencing operation. There are two, because only the operation knows whether it had already contacted a device.</summary>
internal sealed record StopReason(string BeforeBegin, string AfterBegin)
{
    public StopReason(string either)
        : this(either, either)
    {
    }
}

/// <summary>One fencing operation (status, off or on) for one node, from the first status query to the result.</summary>
/// <param name="from">The event channel of the daemon that requested the operation.</param>
internal sealed class PowerJob(KeeperCommand.Power command, ChannelWriter<KeeperEvent> from)
{
    /// <summary>How long an urgent status query waits for the other fencing levels after one level has reported "on".</summary>
    private static readonly TimeSpan OthersMax = TimeSpan.FromSeconds(2);

    private readonly TaskCompletionSource<StopReason> _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile AgentPrograms? _programs;

    public KeeperCommand.Power Command => command;

    public ChannelWriter<KeeperEvent> From => from;

    /// <summary>Completes when the operation has finished and its agents have been killed.</summary>
    public Task Ended => _ended.Task;

    /// <summary>Aborts the operation immediately, at any stage. Thread-safe and non-blocking.</summary>
    public void Stop(StopReason reason)
    {
        _stopped.TrySetResult(reason);
        Interlocked.MemoryBarrier();   // Either this method sees the agent processes, or RunAsync sees the abort.
        _programs?.End();
    }

    /// <summary>Runs the operation after earlier operations for the same node have finished.</summary>
    /// <param name="directory">The keeper's runtime directory.</param>
    /// <param name="run">The ID of the operation, unique within this keeper.</param>
    public async Task<KeeperEvent.Powered> RunAsync(Task earlier, string directory, ulong run, Children children)
    {
        try
        {
            var left = TimeSpan.FromMicroseconds((command.Until - LeasePage.Now) / 1000);
            if (left <= TimeSpan.Zero) return Nothing("no action was taken: the keeper was frozen and received the fencing request after its deadline");
            if (await Task.WhenAny(earlier, _stopped.Task, Task.Delay(left)) != earlier && !_stopped.Task.IsCompleted) return Nothing("no action was taken: the request timed out waiting for an earlier fencing operation for this node");
            var programs = new AgentPrograms(directory, run, children);
            _programs = programs;
            Interlocked.MemoryBarrier();
            try
            {
                return _stopped.Task.IsCompleted ? Nothing((await _stopped.Task).BeforeBegin) : await DoAsync(programs);
            }
            finally
            {
                await programs.EndAllAsync();
            }
        }
        finally
        {
            _ended.SetResult();
        }
    }

    private KeeperEvent.Powered Nothing(string reason) => new(command.Number, PowerState.Unknown, reason);

    private async Task<KeeperEvent.Powered> DoAsync(AgentPrograms programs)
    {
        List<FenceAgent> asked = [];
        Task<PowerState> Begin(IReadOnlyList<PowerDevice> level)
        {
            var now = LeasePage.Now;
            List<FenceAgent> devices = [.. level.Select(device => new FenceAgent(device, Math.Min(command.Until, now + (device.TimeoutMs * 1_000_000)), programs))];
            asked.AddRange(devices);
            return DoAsync(devices);
        }

        var state = command.Action switch
        {
            PowerAction.Status => await AskAsync([.. command.Levels.Select(Begin)]),
            PowerAction.On => await PowerOnAsync(Begin),
            _ => await PowerOffAsync(Begin),
        };
        List<FenceAgent> answered = [.. asked.Where(static device => device.Said.Length > 0)];
        programs.End();   // Kill agents that are still running. Their results, and those of aborted queries, must not be used.
        if (_stopped.Task.IsCompleted) return Nothing((await _stopped.Task).AfterBegin);
        // A device that reports "off" while the node is on is also a fault: the node is running on a single power supply.
        var faulty = answered.Where(device => device.State == PowerState.Unknown || (device.State == PowerState.Off && state != PowerState.Off));
        var silent = string.Join("; ", faulty.Select(static device => device.Said));
        return new KeeperEvent.Powered(command.Number, state, answered.Count == 0 ? "no fence device is known for the node" : string.Join("; ", answered.Select(static device => device.Said)), silent.Length == 0 ? null : silent);
    }

    /// <summary>Combines the status of all fencing levels, which are alternatives. The node is off if any level reports off, even if another level reports on.</summary>
    private async Task<PowerState> AskAsync(List<Task<PowerState>> levels)
    {
        var state = PowerState.Unknown;
        var patience = Task.Delay(Timeout.Infinite, CancellationToken.None);
        while (levels.Count > 0 && state != PowerState.Off && await Task.WhenAny([.. levels, patience]) is Task<PowerState> level)
        {
            levels.Remove(level);
            if (await level == PowerState.Unknown) continue;
            state = await level;
            if (command.Hurries) patience = Task.Delay(OthersMax);
        }

        return state;
    }

    /// <summary>Tries each fencing level in order until one confirms that the node is off.</summary>
    private async Task<PowerState> PowerOffAsync(Func<IReadOnlyList<PowerDevice>, Task<PowerState>> begin)
    {
        var state = PowerState.Unknown;
        foreach (var level in command.Levels)
        {
            var found = await begin(level);
            if (found != PowerState.Unknown) state = found;
            if (found == PowerState.Off) break;
        }

        return state;
    }

    /// <summary>Switches all fencing levels on, because any of them may have cut the power. The result is "on" only if all levels confirm it.</summary>
    private async Task<PowerState> PowerOnAsync(Func<IReadOnlyList<PowerDevice>, Task<PowerState>> begin)
    {
        List<PowerState> levels = [];
        foreach (var level in command.Levels) levels.Add(await begin(level));
        return levels.Contains(PowerState.Off) ? PowerState.Off
            : levels.Count > 0 && !levels.Contains(PowerState.Unknown) ? PowerState.On
            : PowerState.Unknown;
    }

    private async Task<PowerState> DoAsync(List<FenceAgent> devices)
    {
        await EachAsync(devices, static device => device.AskAsync());
        List<FenceAgent> toSwitch = command.Action switch
        {
            // Switch off only if every device responds. Cutting one supply while another is unreachable does not fence the node, and only costs it redundancy.
            PowerAction.Off when devices.All(static device => device.State != PowerState.Unknown) => [.. devices.Where(static device => device.State == PowerState.On)],
            PowerAction.On => [.. devices.Where(static device => device.State == PowerState.Off)],
            _ => [],
        };
        if (toSwitch.Count > 0)
        {
            await EachAsync(toSwitch, device => device.SwitchAsync(on: command.Action == PowerAction.On));
            // With several devices, query all of them again after the last switch: they must be off at the same time.
            var isConfirmed = devices is [var only] && only.State == (command.Action == PowerAction.On ? PowerState.On : PowerState.Off);
            if (!isConfirmed) await EachAsync(devices, static device => device.AskAsync());
        }

        // A status query must show whether this level can fence the node, which requires all of its devices.
        if (command.Action == PowerAction.Status && devices.Any(static device => device.State == PowerState.Unknown)) return PowerState.Unknown;
        if (command.Action == PowerAction.On && devices.Any(device => device.State != devices[0].State)) return PowerState.Unknown;
        return devices.Any(static device => device.State == PowerState.On) ? PowerState.On
            : devices.Count > 0 && devices.All(static device => device.State == PowerState.Off) ? PowerState.Off
            : PowerState.Unknown;
    }

    /// <summary>Runs an action on all devices concurrently, but sequentially for devices with the same address, because many PDUs accept only one session at a time.</summary>
    private static Task EachAsync(List<FenceAgent> devices, Func<FenceAgent, Task> act) => Task.WhenAll(devices.GroupBy(static device => device.Address).Select(async neighbours =>
    {
        foreach (var device in neighbours) await act(device);
    }));
}
