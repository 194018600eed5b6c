using System.Net.Sockets;
using System.Threading.Channels;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Resources;

/// <summary>Carries orders of the node to the keeper of this machine and its answers back, one connection after the other.</summary>
/// <param name="directory">Where the keeper is.</param>
/// <param name="node">Name of this node.</param>
/// <param name="self">Its number.</param>
/// <param name="boot">Names this run of the daemon.</param>
/// <param name="host">The ring thread.</param>
/// <param name="feed">What it says.</param>
/// <param name="watchdog">That of this machine, as the configuration in force has it; null: none.</param>
/// <param name="launcher">Starts a keeper where none listens; null: the service manager does.</param>
/// <param name="logger">Says when the keeper comes and goes.</param>
/// <param name="time">Paces the attempts.</param>
internal sealed class KeeperSession(
    string directory, string node, NodeId self, string boot, RingHost host, ResourceFeed feed, Func<WatchdogConfiguration?> watchdog, KeeperLauncher? launcher, ILogger logger, TimeProvider time)
{
    private static readonly TimeSpan Retry = TimeSpan.FromMilliseconds(100);

    /// <summary>A keeper that is started anew comes back in this time and says what it has. One that does not, though it may take the connection, does not answer: the others need not wait for its word any more.</summary>
    private static readonly TimeSpan GoneAfter = TimeSpan.FromSeconds(3);

    /// <summary>The first look takes no longer, as far as this node waits for it.</summary>
    private static readonly TimeSpan LookMax = TimeSpan.FromSeconds(1);

    private long _lostAt;
    private bool _isGone;   // the node expects one as soon as it starts

    /// <summary>Connects, again and again, until cancelled.</summary>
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
            // The daemon stops.
        }
    }

    /// <summary>For so long it may still be silent.</summary>
    private TimeSpan Patience => GoneAfter - time.GetElapsedTime(_lostAt);

    private async Task GiveUpAsync(CancellationToken cancellationToken)
    {
        if (_isGone) return;
        _isGone = true;
        KeeperSessionLog.Gone(logger, node, directory);
        await host.ActAsync(loop => loop.Node.OnKeeper(loop.Now, null, loop), cancellationToken);
    }

    /// <summary>One connection from hello to its loss. False: there was none.</summary>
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

                if (events.Current is KeeperEvent.Leaving) work.Add(Essential(LetGoAsync(link, ended.Token)));   // what it says meanwhile is heard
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
            await host.ActAsync(static loop => loop.Node.OnKeeperLost(), cancellationToken);   // after the last word of this connection, and before the next one takes orders
            return wasThere;
        }
    }

    /// <summary>The task is awaited only when the connection ends, which may be never: its failure must stop the daemon at once.</summary>
    private static Task Essential(Task work)
    {
        work.StopOnFailure("the session with the keeper");
        return work;
    }

    /// <summary>The first word of a connection comes while this node is patient. A frozen keeper takes connections and says nothing; the word may still come when it wakes.</summary>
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
                    if (order is KeeperCommand.Announce && feed.KeeperVersion is null) continue;   // an older keeper does not know it
                    if (!await link.SendAsync(ProgramVariables.AddTo(order, node), cancellationToken)) return;
                }
            }

            await link.DisposeAsync();   // orders were lost: the next connection compares all there is
        }
        catch (OperationCanceledException)
        {
            // The connection is over.
        }
    }

    /// <summary>The keeper is to end for good: what it has is stopped and starts elsewhere. What an operator holds stays as it is, and is not waited for.</summary>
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
            // The keeper has ended, or the daemon does.
        }
    }

    /// <summary>A keeper that has nothing first looks what runs here without it, as after a boot, and arms the watchdog: nothing starts elsewhere before that is known. One that has something is heard at once, before its lease ends.</summary>
    private async Task GreetAsync(KeeperEvent.Holding holding, KeeperWatchdog guard, Task first, CancellationToken cancellationToken)
    {
        try
        {
            if (!holding.Resources.Any(IsThere)) await Task.WhenAny(first, Task.Delay(LookMax, time, cancellationToken));
            await TakeAsync(guard.Renew(holding), cancellationToken);
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The connection is over, or the daemon.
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
            default: throw new System.Diagnostics.UnreachableException($"the keeper said {told}");
        }
    }

    /// <summary>First how starts ended that the node has not heard of, then what is there: what is in neither it counts as lost.</summary>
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
