using System.Security.Cryptography;
using Membership.Cli.Groups;
using Membership.Client;

namespace Membership.Cli.Bench;

/// <summary>
/// Sends messages through one or more daemons on this host and measures their delivery, on the raw ring or in a process group (like
/// corosync's cpgbench).
/// </summary>
/// <param name="context">The context of the running command.</param>
/// <param name="options">The benchmark settings.</param>
/// <param name="group">The group to join, or null to use the raw ring.</param>
internal sealed class MessagingBenchmark(CommandContext context, BenchOptions options, string? group)
{
    /// <summary>How long the ring is left idle before each idle-latency message.</summary>
    public static readonly TimeSpan IdleTime = TimeSpan.FromMilliseconds(500);

    /// <summary>The number of messages that each sender sends on the idle ring.</summary>
    public const int IdleMessagesPerSender = 5;

    private static readonly TimeSpan DrainPollInterval = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The gap between the measurement period and the queries for daemon resource usage. A query keeps both processes busy for about 100
    /// ms, which would distort the p99 latency of this benchmark and of concurrent ones.
    /// </summary>
    private static readonly TimeSpan UsageQueryMargin = TimeSpan.FromMilliseconds(500);

    private readonly MeasurementPeriod _measurementPeriod = new(options.Clock);
    private readonly List<MembershipClient> _daemons = [];
    private readonly List<BenchClient> _clients = [];

    /// <summary>Runs the benchmark and returns its results.</summary>
    public async Task<BenchReport> RunAsync(CancellationToken cancellationToken)
    {
        using var listening = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] listeners = [];
        try
        {
            await ConnectAsync(cancellationToken);
            listeners = [.. _clients.Select(client => client.ReceiveMessagesAsync(listening.Token))];
            await context.WithinTimeoutAsync(
                group is null ? "waiting for the current view" : "waiting for the group's members",
                token => Task.WhenAll(_clients.Select(static client => client.Ready)).WaitAsync(token), cancellationToken);
            var members = _clients[0].MemberCount;
            foreach (var client in options.ReceiveOnly ? [] : _clients)
                await context.WithinTimeoutAsync("opening the ring", client.OpenAsync, cancellationToken);
            if (options.IdleFirst)
                await MeasureIdleLatencyAsync(cancellationToken);

            await using var stalled = group is null ? null : new StalledGroupMembers(context, group);
            var (costs, growth) = await MeasureLoadAsync(listeners, stalled, cancellationToken);
            if (!options.ReceiveOnly)
                await DrainAsync(listeners, cancellationToken);
            return CreateReport(costs) with { MemberCount = members, DaemonMemoryGrowthBytes = growth };
        }
        finally
        {
            await listening.CancelAsync();
            // Failures were already thrown by earlier awaits.
            await Task.WhenAll(listeners).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (var client in _clients)
                await client.DisposeAsync();
            foreach (var daemon in _daemons)
                await daemon.DisposeAsync();
        }
    }

    private async Task ConnectAsync(CancellationToken cancellationToken)
    {
        var run = BitConverter.ToUInt32(RandomNumberGenerator.GetBytes(sizeof(uint)));
        for (ushort index = 0; index < options.Sockets.Count; index++)
        {
            var daemon = await context.ConnectAsync(options.Sockets[index], cancellationToken, DisableClientLimits);
            _daemons.Add(daemon);
            var statistics = new BenchStatistics(options.Sockets[index], run, index, _measurementPeriod);
            _clients.Add(group is null
                ? new RingBenchClient(options, daemon, statistics)
                : new GroupBenchClient(
                    options, await GroupCommands.JoinAsync(context, daemon, group, new GroupOptions(), cancellationToken), statistics));
        }
    }

    // Disables the SDK's limits, because the benchmark limits outstanding messages itself.
    private static void DisableClientLimits(MembershipClientOptions options) =>
        (options.GroupOutstandingMax, options.GroupOutstandingBytesMax) = (int.MaxValue, long.MaxValue);

    private async Task MeasureIdleLatencyAsync(CancellationToken cancellationToken)
    {
        for (var message = 0; message < IdleMessagesPerSender; message++)
        {
            foreach (var client in _clients)
            {
                await Task.Delay(IdleTime, options.Clock, cancellationToken);
                await context.WithinTimeoutAsync(
                    "waiting for the delivery of a message", client.SendIdleRingMessageAsync, cancellationToken);
            }
        }
    }

    private async Task<(IReadOnlyList<DaemonUsageSample> Costs, long? Growth)> MeasureLoadAsync(
        Task[] listeners, StalledGroupMembers? stalled, CancellationToken cancellationToken)
    {
        using var sending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] senders = [];
        try
        {
            var growth = group is null
                ? Task.FromResult<long?>(null)
                : DaemonMemory.MeasureGrowthAsync(context.Host.Connector.GetListenerProcessId(context.Socket), sending.Token);
            // Join before the load starts. Under load 100 joins take seconds, and concurrent benchmarks would finish before this one
            // measures.
            if (stalled is not null)
                await stalled.JoinAsync(options.StalledMemberCount, cancellationToken);
            if (!options.ReceiveOnly)
                senders =
                [
                    .. _clients.Select(
                        client => Task.Run(() => client.GenerateLoadAsync(sending.Token, cancellationToken), CancellationToken.None)),
                ];
            Task[] workers = [.. listeners, .. senders];
            var margin = options.WarmUp / 2 < UsageQueryMargin ? options.WarmUp / 2 : UsageQueryMargin;
            _measurementPeriod.Schedule(options.WarmUp, options.Duration);
            await WaitUnlessFaultedAsync(_measurementPeriod.WaitUntilBeforeStartAsync(margin, sending.Token), workers);
            var before = await ReadDaemonUsageAsync(cancellationToken);
            await WaitUnlessFaultedAsync(_measurementPeriod.WaitUntilAfterEndAsync(margin, sending.Token), workers);
            var after = await ReadDaemonUsageAsync(cancellationToken);
            await sending.CancelAsync();
            return ([.. after.Zip(before, static (late, early) => late.Since(early))], await growth);
        }
        finally
        {
            await sending.CancelAsync();
            // Failures were already thrown by WaitUnlessFaultedAsync.
            await Task.WhenAll(senders).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // Waits for the delay. If a sender or listener fails first, its exception ends the benchmark.
    private static async Task WaitUnlessFaultedAsync(Task delay, Task[] workers)
    {
        await await Task.WhenAny([delay, .. workers]);
        await delay;
    }

    private async Task<IReadOnlyList<DaemonUsageSample>> ReadDaemonUsageAsync(CancellationToken cancellationToken)
    {
        var costs = new List<DaemonUsageSample>();
        foreach (var (daemon, socket, client) in _daemons.Zip(options.Sockets, _clients))
            costs.Add(DaemonUsageSample.Read(
                context.Host.Connector.GetListenerProcessId(socket),
                await context.ReadStatusAsync(
                    daemon, cancellationToken)) with
            { DeliveredMessageCount = client.Statistics.TotalDelivered });
        return costs;
    }

    private async Task DrainAsync(Task[] listeners, CancellationToken cancellationToken)
    {
        foreach (var client in _clients)
            await context.WithinTimeoutAsync(
                group is null ? "waiting for the last receipts" : "waiting for delivery of the last sent messages",
                async token => await await Task.WhenAny(
                    [client.WaitForOutstandingMessagesAsync(token).IgnoreFailureIfAbandoned(), .. listeners]), cancellationToken);
        if (group is not null)
            return;

        // Every message that this process sent successfully must arrive at every daemon. Disconnected readers are exempt, because they
        // missed some.
        var expected = _clients.Sum(static client => client.SentCount - client.FailedMessageCount);
        await context.WithinTimeoutAsync("waiting for the last messages at every daemon", async token =>
        {
            while (_clients.Exists(client => client.Statistics.DeliveredFromThisProcess < expected && client.SlowReaderDisconnects == 0))
            {
                if (Array.Find(listeners, static listener => listener.IsFaulted) is { } failed)
                    await failed;
                await Task.Delay(DrainPollInterval, options.Clock, token);
            }
        }, cancellationToken);
    }

    private BenchReport CreateReport(IReadOnlyList<DaemonUsageSample> costs)
    {
        var (self, other, idle) = (new LatencyHistogram(), new LatencyHistogram(), new LatencyHistogram());
        foreach (var client in _clients)
        {
            self.Add(client.Statistics.SenderNodeLatency);
            other.Add(client.Statistics.OtherNodesLatency);
            idle.Add(client.Statistics.IdleRingLatency);
        }
        var perDaemon = _clients.Average(static client => (double)client.Statistics.MeasuredMessageCount);
        if (perDaemon == 0)
            throw new CliException(ErrorCatalogue.BenchmarkMeasuredNothing, ("seconds", options.Duration.TotalSeconds));
        var messagesPerDaemon = Math.Max(1, costs.Average(static cost => cost.DeliveredMessageCount));
        return new BenchReport(options, _clients.Count, options.ReceiveOnly ? 0 : _clients.Count)
        {
            Group = group,
            DeliveredPerSecond = perDaemon / _measurementPeriod.Seconds,
            MegabytesPerSecond = _clients.Average(static client => (double)client.Statistics.MeasuredPayloadBytes) / 1e6
                / _measurementPeriod.Seconds,
            SentCount = _clients.Sum(static client => (long)client.SentCount),
            SenderNodeLatency = self,
            OtherNodesLatency = other,
            IdleRingLatency = idle,
            CpuMicrosecondsPerMessage = costs.Average(static cost => cost.CpuMicroseconds) / messagesPerDaemon,
            PacketsPerMessage = costs.All(static cost => cost.Packets is not null)
                ? costs.Sum(static cost => cost.Packets) / messagesPerDaemon
                : null,
            ViewChangeCount = _clients.Max(static client => client.ViewChangeCount),
            SlowReaderDisconnects = _clients.Sum(static client => client.SlowReaderDisconnects),
            FailedMessageCount = _clients.Sum(static client => client.FailedMessageCount),
            FirstFailureReason = _clients.Select(static client => client.FirstFailureReason)
                .FirstOrDefault(static reason => reason is not null),
            OrderErrorCount = _clients.Sum(static client => client.Statistics.OrderErrorCount),
            FirstOrderError = _clients.Select(static client => client.Statistics.FirstOrderError)
                .FirstOrDefault(static error => error is not null),
        };
    }
}
