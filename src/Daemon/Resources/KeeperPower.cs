using System.Collections.Concurrent;
using Membership.Daemon.Configuration;
using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>What the devices of a machine said, as its keeper hears it.</summary>
/// <param name="State">Unknown also when the keeper does not answer.</param>
/// <param name="Reason">A sentence for the operator.</param>
/// <param name="Silent">Devices that did not say whether they give power, and why, a sentence; null: each did, or none was asked.</param>
internal sealed record PowerReport(PowerState State, string Reason, string? Silent)
{
    /// <summary>The same for the node.</summary>
    public PowerAnswer Answer => State switch
    {
        PowerState.On => PowerAnswer.On,
        PowerState.Off => PowerAnswer.Off,
        _ => PowerAnswer.Unknown,
    };
}

/// <summary>Has the keeper of this machine ask the power devices of others, or switch them, and remembers what they said.</summary>
/// <param name="time">Measures how long it may take.</param>
internal sealed class KeeperPower(TimeProvider time)
{
    /// <summary>The keeper ends an order in time. One that is silent for longer is frozen, or gone.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<PowerReport?>> _asked = [];   // null: the connection was lost
    private readonly ConcurrentDictionary<string, PowerReport> _last = [];   // by the machine
    private readonly ConcurrentDictionary<string, long> _known = [];          // when
    private Func<KeeperCommand, CancellationToken, ValueTask<bool>>? _send;
    private volatile string _whyNot = "the keeper of this machine is not there";
    private ulong _number;

    /// <summary>Devices that cut the power after the attempt had ended.</summary>
    public LatePowerOffs LateOffs { get; } = new(time);

    /// <summary>A keeper has said who it is.</summary>
    /// <param name="send">Sends it a command, false when the connection is lost; null: it is an older one.</param>
    public void Begin(Func<KeeperCommand, CancellationToken, ValueTask<bool>>? send)
    {
        if (send is null) _whyNot = "the keeper of this machine is older than its daemon, and speaks to no devices. Restart membership-keeper";
        Volatile.Write(ref _send, send);
    }

    /// <summary>Its connection is lost, and with it the answers.</summary>
    public void End()
    {
        _whyNot = "the keeper of this machine is not there";
        Volatile.Write(ref _send, null);
        foreach (var asked in _asked.Values) asked.TrySetResult(null);
    }

    /// <summary>An answer.</summary>
    public void Take(KeeperEvent.Powered powered)
    {
        if (_asked.TryGetValue(powered.Number, out var asked)) asked.TrySetResult(new PowerReport(powered.State, powered.Reason, powered.Silent));
    }

    /// <summary>What the devices of a machine said last when this machine asked; null: it has not asked, or its keeper did not answer.</summary>
    public PowerReport? LastOf(string node) => _last.GetValueOrDefault(node);

    /// <summary>Since the devices of a machine said last, to this machine, whether it has power; null: they never did.</summary>
    public TimeSpan? SinceAnswer(string node) => _known.TryGetValue(node, out var at) ? time.GetElapsedTime(at) : null;

    /// <summary>For an operator, who needs no lease.</summary>
    public Task<PowerReport> AskAsync(NodeConfiguration machine, PowerAction action, CancellationToken cancellationToken) =>
        AskAsync(Order(machine, action, LeasePage.Now + (machine.OffWithin.Ticks * TimeSpan.NanosecondsPerTick), null), cancellationToken);

    /// <summary>An order that has no number yet.</summary>
    /// <param name="until">On the clock of <see cref="LeasePage.Now"/>.</param>
    /// <param name="breaks">Of the lease by which the cluster gives it; null: it needs none.</param>
    public static KeeperCommand.Power Order(NodeConfiguration machine, PowerAction action, long until, long? breaks) => new(
        0, machine.Name, action, [.. machine.Fence.Select(static level => level.Select(DeviceOf).ToList())], until, breaks);

    private static PowerDevice DeviceOf(FenceDevice device)
    {
        var files = new Dictionary<string, string>(device.SecretFiles);
        if (device.SecretFile is { } file) files[device.SecretFileParameter] = file;
        files.Remove(FenceAgents.Password, out var password);   // has a field of its own, which older keepers know
        return new PowerDevice(device.Agent, device.Parameters, password, (long)device.OffWithin.TotalMilliseconds)
        {
            SecretFiles = files,
            SecretParameters = [.. device.Parameters.Keys.Where(FenceAgents.IsSecret)],
            NotForStatus = [.. device.Parameters.Keys.Where(static name => FenceAgents.FalseOffCase(name) is not null)],
            Refusal = device.IsAmbiguous ? "it is configured for more than one node, so it might power off the wrong one" : null,
        };
    }

    /// <summary>Has it done, and waits for the answer as long as the order lasts.</summary>
    public async Task<PowerReport> AskAsync(KeeperCommand.Power order, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        var number = Interlocked.Increment(ref _number);
        var answer = _asked[number] = new TaskCompletionSource<PowerReport?>(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            // Asked for before the connection is looked at: the loss of one that is there ends the wait. A frozen keeper takes nothing when its socket is full.
            if (Volatile.Read(ref _send) is not { } send) return Nobody(_whyNot);
            var sent = send(order with { Number = number }, cancellationToken).AsTask();
            if (!await sent.WaitAsync(Patience, time, cancellationToken)) return Nobody(_whyNot);
            var left = TimeSpan.FromMicroseconds(Math.Max(0, order.Until - LeasePage.Now) / 1000);
            return await answer.Task.WaitAsync(left + Patience, time, cancellationToken) is { } report ? Remember(order, began, report) : Nobody("the keeper of this machine was lost before it answered");
        }
        catch (TimeoutException)
        {
            return Nobody("the keeper of this machine did not answer in time");
        }
        finally
        {
            _asked.TryRemove(number, out _);
        }
    }

    private PowerReport Remember(KeeperCommand.Power order, long began, PowerReport report)
    {
        var node = order.Node;
        LateOffs.Note(order, began, report);
        _last[node] = report;
        if (report.State != PowerState.Unknown) _known[node] = time.GetTimestamp();
        return report;
    }

    private static PowerReport Nobody(string reason) => new(PowerState.Unknown, reason, null);
}
