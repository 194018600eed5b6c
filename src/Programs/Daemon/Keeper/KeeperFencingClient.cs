using System.Collections.Concurrent;
using Membership.Configuration;
using Membership.KeeperContract;
using Membership.Settings;

namespace Membership.Daemon.Keeper;

/// <summary>The result of a request to a node's fence devices, as returned by the local keeper.</summary>
/// <param name="State">The target's power state. It is also unknown if the keeper does not respond.</param>
/// <param name="Reason">An explanation for the operator.</param>
/// <param name="UnresponsiveDevices">
/// A message that lists the devices that reported no power state, and why. Null if all devices responded or none was queried.
/// </param>
internal sealed record FenceDeviceResult(PowerStatus State, string Reason, string? UnresponsiveDevices);

/// <summary>Queries and operates other nodes' fence devices through the local keeper, and caches the results.</summary>
/// <param name="time">The clock for timeouts.</param>
internal sealed class KeeperFencingClient(TimeProvider time)
{
    private const string NotConnected = "the local keeper is not connected";

    /// <summary>
    /// Extra time allowed for the keeper's response. The keeper enforces each command's deadline, so a longer silence means that it is
    /// frozen or gone.
    /// </summary>
    private static readonly TimeSpan ResponseMargin = TimeSpan.FromSeconds(2);

    // The result is null if the connection was lost.
    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<FenceDeviceResult?>> _pending = [];
    private readonly ConcurrentDictionary<string, FenceDeviceResult> _lastResults = [];   // the latest result, by node name
    // By node name: when its devices last reported a power state.
    private readonly ConcurrentDictionary<string, long> _lastResponseAt = [];
    private Func<KeeperCommand, CancellationToken, ValueTask<bool>>? _sendToKeeper;
    private ulong _lastRequestNumber;

    /// <summary>Tracks fence devices that cut the power after the fencing attempt had ended.</summary>
    public LatePowerOffTracker LatePowerOffs { get; } = new(time);

    /// <summary>Called when a keeper has connected and identified itself.</summary>
    /// <param name="send">Sends a command to the keeper and returns false if the connection is lost.</param>
    public void OnConnected(Func<KeeperCommand, CancellationToken, ValueTask<bool>> send) => Volatile.Write(ref _sendToKeeper, send);

    /// <summary>Called when the connection to the keeper is lost. Pending requests complete without a result.</summary>
    public void OnDisconnected()
    {
        Volatile.Write(ref _sendToKeeper, null);
        foreach (var pending in _pending.Values) pending.TrySetResult(null);
    }

    /// <summary>Completes the pending request that a keeper response belongs to.</summary>
    public void HandleResponse(KeeperEvent.FenceResult powered)
    {
        if (_pending.TryGetValue(powered.Number, out var pending))
            pending.TrySetResult(new FenceDeviceResult(powered.State, powered.Reason, powered.Silent));
    }

    /// <summary>
    /// Returns the last result from a node's fence devices, or null if this node has not queried them or the keeper did not respond.
    /// </summary>
    public FenceDeviceResult? GetLastResult(string node) => _lastResults.GetValueOrDefault(node);

    /// <summary>
    /// Returns the time since a node's fence devices last reported a power state to this node, or null if they never have.
    /// </summary>
    public TimeSpan? GetTimeSinceResponse(string node) => _lastResponseAt.TryGetValue(node, out var at) ? time.GetElapsedTime(at) : null;

    /// <summary>Executes a fence device action on behalf of an operator. Such an action needs no lease.</summary>
    public Task<FenceDeviceResult> ExecuteAsync(NodeConfiguration target, FenceAction action, CancellationToken cancellationToken) =>
        ExecuteAsync(
            CreateCommand(target, action, LeasePage.MonotonicNowNs + (target.MaxFencingTime.Ticks * TimeSpan.NanosecondsPerTick), null),
            cancellationToken);

    /// <summary>Creates a keeper command for a node's fence devices. Its request number is assigned when it is sent.</summary>
    /// <param name="deadline">The command's deadline, on the clock of <see cref="LeasePage.MonotonicNowNs"/>.</param>
    /// <param name="leaseExpiryCount">
    /// The expiry count of the lease under which the cluster issues the command, or null if the command needs no lease.
    /// </param>
    public static KeeperCommand.Fence CreateCommand(NodeConfiguration target, FenceAction action, long deadline, long? leaseExpiryCount) =>
        new(
            0, target.Name, action, [.. target.FencingLevels.Select(static level => level.Select(ToKeeperDevice).ToList())], deadline,
            leaseExpiryCount);

    private static FenceDeviceSpec ToKeeperDevice(FenceDevice device)
    {
        var files = new Dictionary<string, string>(device.SecretFiles);
        if (device.SecretFile is { } file) files[device.SecretFileParameter] = file;
        // The password has its own field.
        files.Remove(FenceAgents.PasswordParameter, out var password);
        return new FenceDeviceSpec(device.Agent, device.Parameters, password, (long)device.OffWithin.TotalMilliseconds)
        {
            SecretFiles = files,
            SecretParameters = [.. device.Parameters.Keys.Where(FenceAgents.IsSecretParameter)],
            NotForStatus = [.. device.Parameters.Keys.Where(static name => FenceAgents.DescribeFalseOffRisk(name) is not null)],
            Refusal = device.HasAmbiguousTarget ? "it is configured for more than one node, so it might power off the wrong one" : null,
        };
    }

    /// <summary>Sends a command to the keeper and waits for the result until the command's deadline has passed.</summary>
    public async Task<FenceDeviceResult> ExecuteAsync(KeeperCommand.Fence command, CancellationToken cancellationToken)
    {
        var startedAt = time.GetTimestamp();
        var number = Interlocked.Increment(ref _lastRequestNumber);
        var completion =
            _pending[number] = new TaskCompletionSource<FenceDeviceResult?>(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            // The request is registered before the connection is checked, so that losing the connection always ends the wait.
            // Sending needs a timeout too, because a frozen keeper accepts nothing once its socket buffer is full.
            if (Volatile.Read(ref _sendToKeeper) is not { } send) return CreateUnknownResult(NotConnected);
            var sent = send(command with { Number = number }, cancellationToken).AsTask();
            if (!await sent.WaitAsync(ResponseMargin, time, cancellationToken)) return CreateUnknownResult(NotConnected);
            var remaining = TimeSpan.FromMicroseconds(Math.Max(0, command.Until - LeasePage.MonotonicNowNs) / 1000);
            return await completion.Task.WaitAsync(remaining + ResponseMargin, time, cancellationToken) is { } report
                ? RecordResult(command, startedAt, report)
                : CreateUnknownResult("the connection to the local keeper was lost before it responded");
        }
        catch (TimeoutException)
        {
            return CreateUnknownResult("the request to the local keeper timed out");
        }
        finally
        {
            _pending.TryRemove(number, out _);
        }
    }

    private FenceDeviceResult RecordResult(KeeperCommand.Fence command, long startedAt, FenceDeviceResult report)
    {
        var node = command.Node;
        LatePowerOffs.RecordFenceResult(command, startedAt, report);
        _lastResults[node] = report;
        if (report.State != PowerStatus.Unknown) _lastResponseAt[node] = time.GetTimestamp();
        return report;
    }

    private static FenceDeviceResult CreateUnknownResult(string reason) => new(PowerStatus.Unknown, reason, null);
}
