using System.Security.Cryptography;
using Membership.Cli.Groups;
using Membership.Client;

namespace Membership.Cli.Bench;

/// <summary>Sends messages through one or more daemons on this host and measures their delivery, on the raw ring or in a process group (like corosync's cpgbench).</summary>
/// <param name="context">The context of the running command.</param>
/// <param name="options">The benchmark settings.</param>
/// <param name="group">The group to join, or null to use the raw ring.</param>
internal sealed class Benchmark(CommandContext context, BenchOptions options, string? group)
{
    /// <summary>How long the ring is left idle before each idle-latency message.</summary>
    public static readonly TimeSpan IdleTime = TimeSpan.FromMilliseconds(500);

    /// <summary>The number of messages that each sender sends on the idle ring.</summary>
    public const int IdleMessages = 5;

    private static readonly TimeSpan DrainPoll = TimeSpan.FromMilliseconds(5);

    /// <summary>The gap between the measurement period and the queries for daemon resource usage. A query keeps both processes busy for about 100 ms, which would distort the p99 latency of this benchmark and of concurrent ones.</summary>
    private static readonly TimeSpan CostMargin = TimeSpan.FromMilliseconds(500);

    private readonly MeasuredWindow _window = new(options.Clock);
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
            listeners = [.. _clients.Select(client => client.ListenAsync(listening.Token))];
            await context.WithinTimeoutAsync(
                group is null ? "waiting for the current view" : "waiting for the group's members",
                token => Task.WhenAll(_clients.Select(static client => client.Ready)).WaitAsync(token), cancellationToken);
            var members = _clients[0].Members;
            foreach (var client in options.ReceiveOnly ? [] : _clients)
                await context.WithinTimeoutAsync("opening the ring", client.OpenAsync, cancellationToken);
            if (options.IdleFirst)
                await MeasureIdleAsync(cancellationToken);

            await using var stalled = group is null ? null : new StalledMembers(context, group);
            var (costs, growth) = await MeasureLoadAsync(listeners, stalled, cancellationToken);
            if (!options.ReceiveOnly)
                await DrainAsync(listeners, cancellationToken);
            return Report(costs) with { Members = members, DaemonGrowthBytes = growth };
        }
        finally
        {
            await listening.CancelAsync();
            await Task.WhenAll(listeners).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // Failures were already thrown by earlier awaits.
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
            var daemon = await context.ConnectAsync(options.Sockets[index], cancellationToken, Unbounded);
            _daemons.Add(daemon);
            var tally = new BenchTally(options.Sockets[index], run, index, _window);
            _clients.Add(group is null
                ? new RingClient(options, daemon, tally)
                : new CpgClient(options, await GroupCommands.JoinAsync(context, daemon, group, new GroupOptions(), cancellationToken), tally));
        }
    }

    // Disables the SDK's limits, because the benchmark limits outstanding messages itself.
    private static void Unbounded(MembershipClientOptions options) => (options.GroupOutstandingMax, options.GroupOutstandingBytesMax) = (int.MaxValue, long.MaxValue);

    private async Task MeasureIdleAsync(CancellationToken cancellationToken)
    {
        for (var message = 0; message < IdleMessages; message++)
        {
            foreach (var client in _clients)
            {
                await Task.Delay(IdleTime, options.Clock, cancellationToken);
                await context.WithinTimeoutAsync("waiting for the delivery of a message", client.SendOneAsync, cancellationToken);
            }
        }
    }

    private async Task<(IReadOnlyList<DaemonCost> Costs, long? Growth)> MeasureLoadAsync(Task[] listeners, StalledMembers? stalled, CancellationToken cancellationToken)
    {
        using var sending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] senders = [];
        try
        {
            var growth = group is null ? Task.FromResult<long?>(null) : DaemonMemory.GrowthAsync(context.Host.Connector.ProcessOf(context.Socket), sending.Token);
            // Join before the load starts. Under load 100 joins take seconds, and concurrent benchmarks would finish before this one measures.
            if (stalled is not null)
                await stalled.JoinAsync(options.Stalled, cancellationToken);
            if (!options.ReceiveOnly)
                senders = [.. _clients.Select(client => Task.Run(() => client.LoadAsync(sending.Token, cancellationToken), CancellationToken.None))];
            Task[] parts = [.. listeners, .. senders];
            var margin = options.WarmUp / 2 < CostMargin ? options.WarmUp / 2 : CostMargin;
            _window.Plan(options.WarmUp, options.Measured);
            await WhileHealthyAsync(_window.BeforeAsync(margin, sending.Token), parts);
            var before = await CostsAsync(cancellationToken);
            await WhileHealthyAsync(_window.AfterAsync(margin, sending.Token), parts);
            var after = await CostsAsync(cancellationToken);
            await sending.CancelAsync();
            return ([.. after.Zip(before, static (late, early) => late.Since(early))], await growth);
        }
        finally
        {
            await sending.CancelAsync();
            await Task.WhenAll(senders).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // Failures were already thrown by WaitUnlessFaultedAsync.
        }
    }

    // Waits for the delay. If a sender or listener fails first, its exception ends the benchmark.
    private static async Task WhileHealthyAsync(Task passed, Task[] parts)
    {
        await await Task.WhenAny([passed, .. parts]);
        await passed;
    }

    private async Task<IReadOnlyList<DaemonCost>> CostsAsync(CancellationToken cancellationToken)
    {
        var costs = new List<DaemonCost>();
        foreach (var (daemon, socket, client) in _daemons.Zip(options.Sockets, _clients))
            costs.Add(DaemonCost.Of(context.Host.Connector.ProcessOf(socket), await context.ReadStatusAsync(daemon, cancellationToken)) with { Messages = client.Tally.All });
        return costs;
    }

    private async Task DrainAsync(Task[] listeners, CancellationToken cancellationToken)
    {
        foreach (var client in _clients)
            await context.WithinTimeoutAsync(
                group is null ? "waiting for the last receipts" : "waiting for delivery of the last sent messages",
                async token => await await Task.WhenAny([client.CompleteAsync(token).MayBeAbandoned(), .. listeners]), cancellationToken);
        if (group is not null)
            return;

        // Every message that this process sent successfully must arrive at every daemon. Disconnected readers are exempt, because they missed some.
        var expected = _clients.Sum(static client => client.Sent - client.Failed);
        await context.WithinTimeoutAsync("waiting for the last messages at every daemon", async token =>
        {
            while (_clients.Exists(client => client.Tally.OwnRun < expected && client.Cuts == 0))
            {
                if (Array.Find(listeners, static listener => listener.IsFaulted) is { } failed)
                    await failed;
                await Task.Delay(DrainPoll, options.Clock, token);
            }
        }, cancellationToken);
    }

    private BenchReport Report(IReadOnlyList<DaemonCost> costs)
    {
        var (self, other, idle) = (new LatencyHistogram(), new LatencyHistogram(), new LatencyHistogram());
        foreach (var client in _clients)
        {
            self.Add(client.Tally.Self);
            other.Add(client.Tally.Other);
            idle.Add(client.Tally.AfterIdle);
        }
        var perDaemon = _clients.Average(static client => (double)client.Tally.Delivered);
        if (perDaemon == 0)
            throw new CliException(ErrorCatalogue.NothingMeasured, ("seconds", options.Measured.TotalSeconds));
        var paidFor = Math.Max(1, costs.Average(static cost => cost.Messages));
        return new BenchReport(options, _clients.Count, options.ReceiveOnly ? 0 : _clients.Count)
        {
            Group = group,
            DeliveredPerSecond = perDaemon / _window.Seconds,
            MegabytesPerSecond = _clients.Average(static client => (double)client.Tally.Bytes) / 1e6 / _window.Seconds,
            Sent = _clients.Sum(static client => (long)client.Sent),
            Self = self,
            Other = other,
            AfterIdle = idle,
            CpuMicrosecondsPerMessage = costs.Average(static cost => cost.CpuMicroseconds) / paidFor,
            PacketsPerMessage = costs.All(static cost => cost.Packets is not null) ? costs.Sum(static cost => cost.Packets) / paidFor : null,
            ViewChanges = _clients.Max(static client => client.ViewChanges),
            Cuts = _clients.Sum(static client => client.Cuts),
            Failed = _clients.Sum(static client => client.Failed),
            FirstFailure = _clients.Select(static client => client.FirstFailure).FirstOrDefault(static reason => reason is not null),
            OrderErrors = _clients.Sum(static client => client.Tally.OrderErrors),
            OrderError = _clients.Select(static client => client.Tally.OrderError).FirstOrDefault(static error => error is not null),
        };
    }
}
