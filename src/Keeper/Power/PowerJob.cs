using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Power;

/// <summary>Why an order ends, as sentences for the operator. Only the order knows whether a device may have heard of it by then.</summary>
internal sealed record StopReason(string BeforeBegin, string AfterBegin)
{
    public StopReason(string either)
        : this(either, either)
    {
    }
}

/// <summary>One order about the power of one machine, from its first question to its answer.</summary>
/// <param name="from">Whoever gave it.</param>
internal sealed class PowerJob(KeeperCommand.Power command, ChannelWriter<KeeperEvent> from)
{
    /// <summary>Who hurries waits no longer for other levels when one has said "on".</summary>
    private static readonly TimeSpan OthersMax = TimeSpan.FromSeconds(2);

    private readonly TaskCompletionSource<StopReason> _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile AgentPrograms? _programs;

    public KeeperCommand.Power Command => command;

    public ChannelWriter<KeeperEvent> From => from;

    /// <summary>Completes when nothing of it runs any more.</summary>
    public Task Ended => _ended.Task;

    /// <summary>Ends it at once, whatever it is doing. Any thread; waits for nobody.</summary>
    public void Stop(StopReason reason)
    {
        _stopped.TrySetResult(reason);
        Interlocked.MemoryBarrier();   // either this sees the programs, or they see that it is over
        _programs?.End();
    }

    /// <summary>Does it, when an earlier one for the same machine is over.</summary>
    /// <param name="directory">The keeper's.</param>
    /// <param name="run">Names it, among all of this keeper.</param>
    public async Task<KeeperEvent.Powered> RunAsync(Task earlier, string directory, ulong run, Children children)
    {
        try
        {
            var left = TimeSpan.FromMicroseconds((command.Until - LeasePage.Now) / 1000);
            if (left <= TimeSpan.Zero) return Nothing("nothing was done: the order came when its time was over, because the keeper had been frozen");
            if (await Task.WhenAny(earlier, _stopped.Task, Task.Delay(left)) != earlier && !_stopped.Task.IsCompleted) return Nothing("nothing was done: an earlier order for this machine took all the time");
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
        programs.End();   // slower ones, and whoever was being asked when it was stopped: nobody may rely on their word
        if (_stopped.Task.IsCompleted) return Nothing((await _stopped.Task).AfterBegin);
        // A device that reports "off" while the node is on has left it running on one supply.
        var faulty = answered.Where(device => device.State == PowerState.Unknown || (device.State == PowerState.Off && state != PowerState.Off));
        var silent = string.Join("; ", faulty.Select(static device => device.Said));
        return new KeeperEvent.Powered(command.Number, state, answered.Count == 0 ? "no device is known that cuts its power" : string.Join("; ", answered.Select(static device => device.Said)), silent.Length == 0 ? null : silent);
    }

    /// <summary>Levels are alternatives: a machine is off when one of them says so, and when another one says "on" it may have been switched off by the first.</summary>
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

    /// <summary>One level after the other, until one says that the machine is off.</summary>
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

    /// <summary>Any level may have cut the power, so all are switched on, and the result is "on" only if all confirm it.</summary>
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
            // A supply that is cut while the other one cannot be reached ends nothing, and would be missed later.
            PowerAction.Off when devices.All(static device => device.State != PowerState.Unknown) => [.. devices.Where(static device => device.State == PowerState.On)],
            PowerAction.On => [.. devices.Where(static device => device.State == PowerState.Off)],
            _ => [],
        };
        if (toSwitch.Count > 0)
        {
            await EachAsync(toSwitch, device => device.SwitchAsync(on: command.Action == PowerAction.On));
            // Several devices are all queried again, and only now: they have to be off at the same time.
            var isConfirmed = devices is [var only] && only.State == (command.Action == PowerAction.On ? PowerState.On : PowerState.Off);
            if (!isConfirmed) await EachAsync(devices, static device => device.AskAsync());
        }

        // Who asks wants to know whether this level can switch the machine off, which takes all of its devices.
        if (command.Action == PowerAction.Status && devices.Any(static device => device.State == PowerState.Unknown)) return PowerState.Unknown;
        if (command.Action == PowerAction.On && devices.Any(device => device.State != devices[0].State)) return PowerState.Unknown;
        return devices.Any(static device => device.State == PowerState.On) ? PowerState.On
            : devices.Count > 0 && devices.All(static device => device.State == PowerState.Off) ? PowerState.Off
            : PowerState.Unknown;
    }

    /// <summary>Side by side, but one after the other at the same address: many power strips take one guest at a time.</summary>
    private static Task EachAsync(List<FenceAgent> devices, Func<FenceAgent, Task> act) => Task.WhenAll(devices.GroupBy(static device => device.Address).Select(async neighbours =>
    {
        foreach (var device in neighbours) await act(device);
    }));
}
