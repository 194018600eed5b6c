using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Fencing;

/// <summary>
/// The operator messages for an aborted fencing operation. There are two, because only the operation knows whether it had already contacted
/// a device.
/// </summary>
internal sealed record FenceAbortReason(string MessageBeforeStart, string MessageAfterStart)
{
    public FenceAbortReason(string reason)
        : this(reason, reason)
    {
    }
}

/// <summary>One fencing operation (status, off or on) for one node, from the first status query to the result.</summary>
/// <param name="requester">The event channel of the daemon that requested the operation.</param>
internal sealed class FenceJob(KeeperCommand.Fence command, ChannelWriter<KeeperEvent> requester, TimeProvider time)
{
    /// <summary>How long an urgent status query waits for the other fencing levels after one level has reported "on".</summary>
    private static readonly TimeSpan OtherLevelsWaitMax = TimeSpan.FromSeconds(2);

    private readonly TaskCompletionSource<FenceAbortReason> _aborted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile FenceAgentProcesses? _processes;

    public KeeperCommand.Fence Command => command;

    public ChannelWriter<KeeperEvent> Requester => requester;

    /// <summary>Completes when the operation has finished and its agents have been killed.</summary>
    public Task Completion => _ended.Task;

    /// <summary>Aborts the operation immediately, at any stage. Thread-safe and non-blocking.</summary>
    public void Abort(FenceAbortReason reason)
    {
        _aborted.TrySetResult(reason);
        Interlocked.MemoryBarrier();   // Either this method sees the agent processes, or RunAsync sees the abort.
        _processes?.Abort();
    }

    /// <summary>Runs the operation after earlier operations for the same node have finished.</summary>
    /// <param name="directory">The keeper's runtime directory.</param>
    /// <param name="operationId">The ID of the operation, unique within this keeper.</param>
    public async Task<KeeperEvent.FenceResult> RunAsync(Task earlier, string directory, ulong operationId, ChildProcesses children)
    {
        try
        {
            var remaining = TimeSpan.FromMicroseconds((command.Until - LeasePage.MonotonicNowNs) / 1000);
            if (remaining <= TimeSpan.Zero)
                return UnknownResult("no action was taken: the keeper was frozen and received the fencing request after its deadline");
            if (await Task.WhenAny(earlier, _aborted.Task, Task.Delay(remaining, time)) != earlier && !_aborted.Task.IsCompleted)
                return UnknownResult("no action was taken: the request timed out waiting for an earlier fencing operation for this node");
            var processes = new FenceAgentProcesses(directory, operationId, children, time);
            _processes = processes;
            Interlocked.MemoryBarrier();
            try
            {
                return _aborted.Task.IsCompleted ? UnknownResult((await _aborted.Task).MessageBeforeStart) : await ExecuteAsync(processes);
            }
            finally
            {
                await processes.AbortAndWaitAsync();
            }
        }
        finally
        {
            _ended.SetResult();
        }
    }

    private KeeperEvent.FenceResult UnknownResult(string reason) => new(command.Number, PowerStatus.Unknown, reason);

    private async Task<KeeperEvent.FenceResult> ExecuteAsync(FenceAgentProcesses processes)
    {
        List<FenceAgent> agents = [];
        Task<PowerStatus> RunLevel(IReadOnlyList<FenceDeviceSpec> level)
        {
            var now = LeasePage.MonotonicNowNs;
            List<FenceAgent> devices =
            [
                .. level.Select(device =>
                    new FenceAgent(device, Math.Min(command.Until, now + (device.TimeoutMs * 1_000_000)), processes, time)),
            ];
            agents.AddRange(devices);
            return ExecuteLevelAsync(devices);
        }

        var state = command.Action switch
        {
            FenceAction.QueryStatus => await CombineStatusAsync([.. command.Levels.Select(RunLevel)]),
            FenceAction.PowerOn => await PowerOnAsync(RunLevel),
            _ => await PowerOffAsync(RunLevel),
        };
        List<FenceAgent> reported = [.. agents.Where(static device => device.ResultDescription.Length > 0)];
        processes.Abort();   // Kill agents that are still running. Their results, and those of aborted queries, must not be used.
        if (_aborted.Task.IsCompleted) return UnknownResult((await _aborted.Task).MessageAfterStart);
        // A device that reports "off" while the node is on is also a fault: the node is running on a single power supply.
        var faulty = reported.Where(
            device =>
                device.LastPowerState == PowerStatus.Unknown || (device.LastPowerState == PowerStatus.Off && state != PowerStatus.Off));
        var faultReport = string.Join("; ", faulty.Select(static device => device.ResultDescription));
        return new KeeperEvent.FenceResult(
            command.Number, state,
            reported.Count == 0
                ? "no fence device is known for the node"
                : string.Join("; ", reported.Select(static device => device.ResultDescription)),
            faultReport.Length == 0 ? null : faultReport);
    }

    /// <summary>
    /// Combines the status of all fencing levels, which are alternatives. The node is off if any level reports off, even if another level
    /// reports on.
    /// </summary>
    private async Task<PowerStatus> CombineStatusAsync(List<Task<PowerStatus>> levels)
    {
        var state = PowerStatus.Unknown;
        var otherLevelsTimeout = Task.Delay(Timeout.InfiniteTimeSpan, time, CancellationToken.None);
        while (levels.Count > 0
            && state != PowerStatus.Off && await Task.WhenAny([.. levels, otherLevelsTimeout]) is Task<PowerStatus> level)
        {
            levels.Remove(level);
            if (await level == PowerStatus.Unknown) continue;
            state = await level;
            if (command.Hurries) otherLevelsTimeout = Task.Delay(OtherLevelsWaitMax, time);
        }

        return state;
    }

    /// <summary>Tries each fencing level in order until one confirms that the node is off.</summary>
    private async Task<PowerStatus> PowerOffAsync(Func<IReadOnlyList<FenceDeviceSpec>, Task<PowerStatus>> runLevel)
    {
        var state = PowerStatus.Unknown;
        foreach (var level in command.Levels)
        {
            var found = await runLevel(level);
            if (found != PowerStatus.Unknown) state = found;
            if (found == PowerStatus.Off) break;
        }

        return state;
    }

    /// <summary>
    /// Switches all fencing levels on, because any of them may have cut the power. The result is "on" only if all levels confirm it.
    /// </summary>
    private async Task<PowerStatus> PowerOnAsync(Func<IReadOnlyList<FenceDeviceSpec>, Task<PowerStatus>> runLevel)
    {
        List<PowerStatus> levels = [];
        foreach (var level in command.Levels) levels.Add(await runLevel(level));
        return levels.Contains(PowerStatus.Off) ? PowerStatus.Off
            : levels.Count > 0 && !levels.Contains(PowerStatus.Unknown) ? PowerStatus.On
            : PowerStatus.Unknown;
    }

    private async Task<PowerStatus> ExecuteLevelAsync(List<FenceAgent> devices)
    {
        await ForEachDeviceAsync(devices, static device => device.QueryStatusAsync());
        List<FenceAgent> toSwitch = command.Action switch
        {
            // Switch off only if every device responds. Cutting one supply while another is unreachable does not fence the node, and only
            // costs it redundancy.
            FenceAction.PowerOff when devices.All(static device => device.LastPowerState != PowerStatus.Unknown) =>
                [.. devices.Where(static device => device.LastPowerState == PowerStatus.On)],
            FenceAction.PowerOn => [.. devices.Where(static device => device.LastPowerState == PowerStatus.Off)],
            _ => [],
        };
        if (toSwitch.Count > 0)
        {
            await ForEachDeviceAsync(toSwitch, device => device.SwitchPowerAsync(on: command.Action == FenceAction.PowerOn));
            // With several devices, query all of them again after the last switch: they must be off at the same time.
            var isConfirmed = devices is [var only]
                && only.LastPowerState == (command.Action == FenceAction.PowerOn ? PowerStatus.On : PowerStatus.Off);
            if (!isConfirmed) await ForEachDeviceAsync(devices, static device => device.QueryStatusAsync());
        }

        // A status query must show whether this level can fence the node, which requires all of its devices.
        if (command.Action == FenceAction.QueryStatus && devices.Any(static device => device.LastPowerState == PowerStatus.Unknown))
            return PowerStatus.Unknown;
        if (command.Action == FenceAction.PowerOn && devices.Any(device => device.LastPowerState != devices[0].LastPowerState))
            return PowerStatus.Unknown;
        return devices.Any(static device => device.LastPowerState == PowerStatus.On) ? PowerStatus.On
            : devices.Count > 0 && devices.All(static device => device.LastPowerState == PowerStatus.Off) ? PowerStatus.Off
            : PowerStatus.Unknown;
    }

    /// <summary>
    /// Runs an action on all devices concurrently, but sequentially for devices with the same address, because many PDUs accept only one
    /// session at a time.
    /// </summary>
    private static Task ForEachDeviceAsync(List<FenceAgent> devices, Func<FenceAgent, Task> action) =>
        Task.WhenAll(devices.GroupBy(static device => device.DeviceAddress).Select(async sameAddress =>
        {
            foreach (var device in sameAddress) await action(device);
        }));
}
