using System.Net.Sockets;
using System.Threading.Channels;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Resources;

/// <summary>Maintains the connection to the local keeper. Forwards the node's commands to the keeper and the keeper's events to the node, and reconnects after a loss.</summary>
/// <param name="directory">The keeper's directory, which contains its socket.</param>
/// <param name="node">The name of the local node.</param>
/// <param name="self">The id of the local node.</param>
/// <param name="boot">The incarnation id, which identifies this run of the daemon.</param>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="feed">Provides the ring thread's commands for the keeper.</param>
/// <param name="watchdog">Returns this node's watchdog settings from the active configuration, or null if it has none.</param>
/// <param name="launcher">Starts a keeper if none is listening. Null if the service manager starts the keeper.</param>
/// <param name="logger">Logs when the keeper connects and disconnects.</param>
/// <param name="time">The clock that schedules reconnection attempts.</param>
internal sealed class KeeperSession(
    string directory, string node, NodeId self, string boot, RingHost host, ResourceFeed feed, Func<WatchdogConfiguration?> watchdog, KeeperLauncher? launcher, ILogger logger, TimeProvider time)
{
    private static readonly TimeSpan Retry = TimeSpan.FromMilliseconds(100);

    /// <summary>The time within which a restarted keeper must reconnect and list its resources.</summary>
    /// <remarks>After this time the keeper counts as unresponsive, even if it accepts connections, and the other members stop waiting for its report.</remarks>
    private static readonly TimeSpan GoneAfter = TimeSpan.FromSeconds(3);

    /// <summary>The longest time that this node waits for the keeper's first scan for unmanaged resources.</summary>
    private static readonly TimeSpan LookMax = TimeSpan.FromSeconds(1);

    private long _lostAt;
    private bool _isGone;   // initially false, because the node expects a keeper from startup

    /// <summary>Connects to the keeper, and reconnects after each loss, until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            _lostAt = time.GetTimestamp();
            while (true)
            {
                if (await ServeAsync(cancellationToken))
                {
                    feed.TellKeeper(false);
                    KeeperSessionLog.Lost(logger, node, directory);
                    (_lostAt, _isGone) = (time.GetTimestamp(), false);
                }
                else if (Patience <= TimeSpan.Zero) await GiveUpAsync(cancellationToken);

                launcher?.StartIfNeeded();
                await Task.Delay(Retry, time, cancellationToken);
            }
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    /// <summary>The time left before a silent keeper counts as unresponsive.</summary>
    private TimeSpan Patience => GoneAfter - time.GetElapsedTime(_lostAt);

    private async Task GiveUpAsync(CancellationToken cancellationToken)
    {
        if (_isGone) return;
        _isGone = true;
        KeeperSessionLog.Gone(logger, node, directory);
        await host.ActAsync(loop => loop.Node.OnKeeper(loop.Now, null, loop), cancellationToken);
    }

    /// <summary>Handles one connection from the handshake until it is lost. Returns false if no keeper completed the handshake.</summary>
    private async Task<bool> ServeAsync(CancellationToken cancellationToken)
    {
        KeeperLink link;
        try
        {
            link = await KeeperLink.ConnectAsync(directory, cancellationToken);
        }
        catch (SocketException)
        {
            return false;
        }

        await using (link)
        {
            var orders = feed.TakeOrders();
            if (!await link.SendAsync(new KeeperCommand.Hello(node, boot, DaemonVersion.Text), cancellationToken)) return false;
            using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            var sending = SendAsync(link, orders, ended.Token);
            var lookout = new LookoutOrders(node, link, host, feed, time);
            var guard = new KeeperWatchdog(node, link, host, feed, watchdog, logger, time);
            var wasThere = false;
            List<Task> work = [Essential(sending)];
            await using var events = link.ReadAsync(cancellationToken).GetAsyncEnumerator(cancellationToken);
            var next = events.MoveNextAsync().AsTask();
            if (!await ComesInTimeAsync(next, ended.Token)) await GiveUpAsync(cancellationToken);
            for (; await next; next = events.MoveNextAsync().AsTask())
            {
                feed.KeeperSpoke();
                wasThere |= events.Current is KeeperEvent.Holding;
                if (events.Current is KeeperEvent.Holding first)
                {
                    feed.Probes.Begin(first.Version is null ? null : link.SendAsync);
                    feed.Power.Begin(first.Fences ? link.SendAsync : null);
                }

                if (events.Current is KeeperEvent.Leaving) work.Add(Essential(LetGoAsync(link, ended.Token)));   // not awaited, so that keeper events are still processed meanwhile
                else if (events.Current is KeeperEvent.Probed probed) feed.Probes.Take(probed);
                else if (events.Current is KeeperEvent.Powered powered) feed.Power.Take(powered);
                else if (events.Current is KeeperEvent.Seen seen) await lookout.TakeAsync(seen, cancellationToken);
                else if (events.Current is KeeperEvent.Guarded guarded) await guard.TakeAsync(guarded, cancellationToken);
                else if (events.Current is KeeperEvent.Holding { Version: not null } holding)
                {
                    work.AddRange([Essential(lookout.RunAsync(ended.Token)), Essential(guard.RunAsync(holding, ended.Token))]);
                    work.Add(Essential(GreetAsync(holding, guard, Task.WhenAll(lookout.First, guard.First), ended.Token)));
                }
                else await TakeAsync(events.Current, cancellationToken);
            }

            feed.Probes.End();
            feed.Power.End();
            await ended.CancelAsync();
            await Task.WhenAll(work);
            await host.ActAsync(static loop => loop.Node.OnKeeperLost(), cancellationToken);   // must follow this connection's last event and precede the next connection's first command
            return wasThere;
        }
    }

    /// <summary>Makes a failure of the task stop the daemon immediately. The task is otherwise awaited only when the connection ends, which may never happen.</summary>
    private static Task Essential(Task work)
    {
        work.StopOnFailure("the session with the keeper");
        return work;
    }

    /// <summary>Returns true if a connection's first message arrives before the keeper counts as unresponsive. A frozen keeper accepts connections but sends nothing until it resumes.</summary>
    private async Task<bool> ComesInTimeAsync(Task first, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var silence = Task.Delay(Patience > TimeSpan.Zero ? Patience : TimeSpan.Zero, time, limit.Token);
        var isFirst = await Task.WhenAny(first, silence) == first;
        await limit.CancelAsync();
        return isFirst;
    }

    private async Task SendAsync(KeeperLink link, ChannelReader<KeeperCommand> orders, CancellationToken cancellationToken)
    {
        try
        {
            while (await orders.WaitToReadAsync(cancellationToken))
            {
                while (orders.TryRead(out var order))
                {
                    if (order is KeeperCommand.Announce && feed.KeeperVersion is null) continue;   // an older keeper does not support this command
                    if (!await link.SendAsync(ProgramVariables.AddTo(order, node), cancellationToken)) return;
                }
            }

            await link.DisposeAsync();   // commands were dropped; reconnecting resynchronizes the full state
        }
        catch (OperationCanceledException)
        {
            // The connection has ended.
        }
    }

    /// <summary>Handles a permanent keeper shutdown: stops its resources so that they start on other nodes. Resources that an operator put on hold are left as they are and not waited for.</summary>
    private async Task LetGoAsync(KeeperLink link, CancellationToken cancellationToken)
    {
        try
        {
            KeeperSessionLog.Leaves(logger, node);
            await host.ActAsync(loop => loop.Node.OnKeeperLeaves(loop.Now, loop), cancellationToken);
            await feed.GivenBackAsync(host, cancellationToken);
            await link.SendAsync(new KeeperCommand.Leave(), cancellationToken);
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The keeper has exited, or the daemon is stopping.
        }
    }

    /// <summary>Passes the keeper's initial resource list to the node.</summary>
    /// <remarks>
    /// If the keeper holds nothing, as after a reboot, this first waits for the scan for unmanaged resources and for the watchdog to be armed, so that nothing starts elsewhere before those results are known. If the keeper holds resources, they are reported immediately, before their lease expires.
    /// </remarks>
    private async Task GreetAsync(KeeperEvent.Holding holding, KeeperWatchdog guard, Task first, CancellationToken cancellationToken)
    {
        try
        {
            if (!holding.Resources.Any(IsThere)) await Task.WhenAny(first, Task.Delay(LookMax, time, cancellationToken));
            await TakeAsync(guard.Renew(holding), cancellationToken);
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The connection has ended, or the daemon is stopping.
        }
    }

    private Task TakeAsync(KeeperEvent told, CancellationToken cancellationToken)
    {
        switch (told)
        {
            case KeeperEvent.Holding holding:
                KeeperSessionLog.Connected(logger, node, directory, holding.Resources.Count(IsThere));
                feed.TellKeeper(true, holding.Version);
                return host.ActAsync(loop => Tell(loop, holding), cancellationToken);
            case KeeperEvent.Running running:
                return host.ActAsync(loop => loop.Node.OnResourceStarted(loop.Now, running.Name, running.Hold, loop), cancellationToken);
            case KeeperEvent.Stopped stopped:
                if (stopped.Failed) KeeperSessionLog.Failed(logger, node, stopped.Name, stopped.Reason);
                return host.ActAsync(loop => loop.Node.OnResourceEnded(loop.Now, Ended(stopped.Name, stopped.Hold, stopped.Failed, stopped.LeaseEnded, stopped.Reason), loop), cancellationToken);
            case KeeperEvent.Troubled troubled:
                KeeperSessionLog.Troubled(logger, node, troubled.Name, troubled.Reason);
                return host.ActAsync(loop => loop.Node.OnResourceTroubled(loop.Now, new Operation.Troubled(troubled.Name, troubled.Hold, Of(troubled.Trouble), troubled.Reason), loop), cancellationToken);
            case KeeperEvent.Possible possible:
                return host.ActAsync(loop => loop.Node.OnResourcePossible(loop.Now, possible.Name, loop), cancellationToken);
            case KeeperEvent.Rejected rejected:
                KeeperSessionLog.Rejected(logger, node, rejected.Reason);
                return Task.CompletedTask;
            default: throw new System.Diagnostics.UnreachableException($"unexpected keeper event: {told}");
        }
    }

    /// <summary>Reports the keeper's state to the node: first the resources that ended without the node's knowledge, then those still active. The node treats all others as lost.</summary>
    private void Tell(RingLoop loop, KeeperEvent.Holding holding)
    {
        loop.Node.OnWatchdog(loop.Now, TimeSpan.FromMilliseconds(holding.WatchdogMs), loop);
        foreach (var resource in holding.Resources.Where(resource => !IsThere(resource)))
            loop.Node.OnResourceEnded(loop.Now, Ended(resource.Name, resource.Hold, resource.State == HeldState.Failed, resource.LeaseEnded, resource.Reason), loop);
        var held = holding.Resources.Where(IsThere).Select(resource => new Failover.HeldResource(self, resource.Name, resource.Hold, resource.State == HeldState.Running) { IsExclusive = resource.Exclusive });
        loop.Node.OnKeeper(loop.Now, [.. held, .. feed.Consumers?.Held ?? []], loop);
        foreach (var word in feed.TakeEarlierWords()) loop.Node.Operate(loop.Now, new Operation.ConfirmAbsence(word.Node, word.Since, false), loop);
    }

    private static bool IsThere(KeptResource resource) => resource.State is HeldState.Starting or HeldState.Running or HeldState.Stopping;

    private static Trouble Of(HeldTrouble trouble) => trouble switch
    {
        HeldTrouble.Starting => Trouble.Starting,
        HeldTrouble.Stopping => Trouble.Stopping,
        HeldTrouble.Stuck => Trouble.Stuck,
        _ => Trouble.Unknown,
    };

    private static Operation.Ended Ended(string name, ulong hold, bool hasFailed, bool leaseEnded, string reason) => new(name, hold, hasFailed, leaseEnded, reason);
}
