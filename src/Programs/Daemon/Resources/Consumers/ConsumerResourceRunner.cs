using System.Diagnostics;
using System.Threading.Channels;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Requests;
using Membership.ResourceTypes;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Resources.Consumers;

/// <summary>
/// Runs the <see cref="ConsumerResourceTable"/>: feeds it the node's commands and the clients' requests one at a time, and passes the
/// results back to the node.
/// </summary>
internal sealed class ConsumerResourceRunner : IConsumerEffects
{
    private const long NanosecondsPerMillisecond = 1_000_000;

    private readonly NodeConfiguration _self;
    private readonly string _recordsFilePath;
    private readonly LeasePage _lease;
    private readonly Func<TimeSpan> _leaseLength;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly ConsumerResourceTable _table;
    private readonly Dictionary<ulong, HeldResource> _heldResources;   // used only on the ring thread
    private readonly List<Action<RingLoop>> _pendingNotifications = [];       // notifications waiting to be delivered to the node
    // The last logged failure per resource, so that it is not logged again every minute.
    private readonly Dictionary<string, string> _lastLoggedFailures = [];
    private Task _inputAvailable = Task.CompletedTask;

    // The queue is unbounded but stays short: each resource has at most one pending command, and each client call waits for its previous
    // request.
    private readonly Channel<Action<ConsumerResourceTable, LeaseClockReading>> _inbox =
        Channel.CreateUnbounded<Action<ConsumerResourceTable, LeaseClockReading>>(new UnboundedChannelOptions { SingleReader = true });

    /// <param name="self">The configuration of the local node.</param>
    /// <param name="directory">The directory that contains the lease page and the record of client-held resources.</param>
    /// <param name="lease">The lease page, as the previous daemon run left it.</param>
    /// <param name="leaseLength">Returns the duration of a lease.</param>
    /// <param name="logger">Logs resource failures.</param>
    /// <param name="time">The clock that wakes the loop at deadlines.</param>
    /// <exception cref="IOException">The record of client-held resources cannot be read.</exception>
    public ConsumerResourceRunner(
        NodeConfiguration self, string directory, LeasePage lease, Func<TimeSpan> leaseLength, ILogger logger, TimeProvider time)
    {
        (_self, _lease, _leaseLength, _logger, _time) = (self, lease, leaseLength, logger, time);
        _recordsFilePath = Path.Combine(directory, ConsumerRecordFile.FileName);
        var earlier = ConsumerRecordFile.Read(_recordsFilePath);
        _heldResources = earlier.ToDictionary(record => record.Hold, record => new HeldResource(self.Id, record.Name, record.Hold, true));
        _table = new ConsumerResourceTable(this, earlier, ReadTime().LeaseExpiry);
    }

    /// <summary>The resources that clients are running or were asked to start. Read on the ring thread.</summary>
    public IEnumerable<HeldResource> HeldResources => _heldResources.Values;

    /// <summary>
    /// Accepts a command for a consumer resource, or returns false if the command is for the keeper. Called on the ring thread.
    /// </summary>
    public bool TryHandleCommand(KeeperCommand command)
    {
        switch (command)
        {
            case KeeperCommand.Start start when ResourceDescriptor.Named(start.Type).RunsInClient:
                _heldResources[start.StartNumber] = new HeldResource(_self.Id, start.Name, start.StartNumber, false);
                return _inbox.Writer.TryWrite((table, time) => table.Start(start, time));
            case KeeperCommand.Stop stop when _heldResources.ContainsKey(stop.StartNumber):
                return _inbox.Writer.TryWrite((table, time) => table.Stop(stop, time));
            default: return false;
        }
    }

    /// <summary>
    /// Adopts the resources of the previous daemon run. Called on the ring thread after the node has seen <see cref="HeldResources"/> and
    /// issued its commands for them.
    /// </summary>
    public void AdoptRecoveredResources() => _inbox.Writer.TryWrite((table, _) => table.AdoptRecoveredResources());

    /// <summary>Queues an action on the table and completes when the action has run.</summary>
    public async Task InvokeAsync(Action<ConsumerResourceTable, LeaseClockReading> action, CancellationToken cancellationToken)
    {
        var completion = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _inbox.Writer.TryWrite((table, time) =>
        {
            action(table, time);
            completion.SetResult();
        });
        await completion.Task.WaitAsync(cancellationToken);
    }

    /// <summary>Removes a client whose call has ended.</summary>
    public void RemoveClient(ResourceServingClient client) => _inbox.Writer.TryWrite((table, _) => table.RemoveClient(client));

    /// <summary>Processes queued inputs and deadlines until cancelled.</summary>
    public async Task RunAsync(RingHost host, CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                cancellationToken.ThrowIfCancellationRequested();
                while (_inbox.Reader.TryRead(out var input)) input(_table, ReadTime());
                _table.Tick(ReadTime());
                if (_pendingNotifications.Count > 0) await NotifyNodeAsync(host, cancellationToken);
                else await WaitForInputOrDeadlineAsync(cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    string? IConsumerEffects.Persist(IReadOnlyList<ConsumerRecord> holds)
    {
        try
        {
            ConsumerRecordFile.Write(_recordsFilePath, holds);
            return null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return $"cannot write the record of client-held resources to {_recordsFilePath}: {failure.Message}";
        }
    }

    void IConsumerEffects.NotifyNode(KeeperEvent keeperEvent)
    {
        switch (keeperEvent)
        {
            case KeeperEvent.Running running:
                _pendingNotifications.Add(loop =>
                {
                    _heldResources[running.StartNumber] = new HeldResource(_self.Id, running.Name, running.StartNumber, true);
                    loop.Node.OnKeeperEvent(loop.Now, running, loop);
                });
                break;
            case KeeperEvent.Stopped stopped:
                if (stopped.Failed) LogFailure(stopped);
                _pendingNotifications.Add(loop =>
                {
                    _heldResources.Remove(stopped.StartNumber);
                    loop.Node.OnKeeperEvent(loop.Now, stopped, loop);
                });
                break;
            default: throw new UnreachableException($"unexpected event from the consumer table: {keeperEvent}");
        }
    }

    void IConsumerEffects.OnOffered(string name)
    {
        _lastLoggedFailures.Remove(name);
        _pendingNotifications.Add(
            loop => loop.Node.Operate(loop.Now, new Operation.ResourceCommand(name, ResourceAction.Clear, _self.Id), loop));
    }

    private LeaseClockReading ReadTime()
    {
        // While no daemon is running, the keeper's lease is longer than a normal lease. A client never gets that longer time: it polls the
        // daemon, and stops when there is none.
        var until = _lease.ReadDeadline();
        var (now, length) = (LeasePage.MonotonicNowNs, (long)_leaseLength().TotalNanoseconds);
        return new LeaseClockReading(Math.Min(until, now + length), now, length);
    }

    private async Task NotifyNodeAsync(RingHost host, CancellationToken cancellationToken)
    {
        Action<RingLoop>[] notifications = [.. _pendingNotifications];
        _pendingNotifications.Clear();
        await host.InvokeAsync(loop => Array.ForEach(notifications, notify => notify(loop)), cancellationToken);
    }

    private async Task WaitForInputOrDeadlineAsync(CancellationToken cancellationToken)
    {
        if (_inputAvailable.IsCompleted) _inputAvailable = _inbox.Reader.WaitToReadAsync(cancellationToken).AsTask();
        var now = ReadTime();
        var timeout = _table.NextDeadline(now) is { } due
            ? TimeSpan.FromMilliseconds(Math.Max((due - now.Now) / NanosecondsPerMillisecond, 0) + 1)
            : Timeout.InfiniteTimeSpan;
        await _inputAvailable.WaitAsync(timeout, _time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void LogFailure(KeeperEvent.Stopped failed)
    {
        if (_lastLoggedFailures.TryGetValue(failed.Name, out var last) && last == failed.Reason) return;
        _lastLoggedFailures[failed.Name] = failed.Reason;
        ResourceLog.ResourceFailed(_logger, _self.Name, failed.Name, failed.Reason);
    }
}
