using Membership.Keeper.Addresses;
using Membership.KeeperContract;

namespace Membership.Keeper.Balancing;

/// <summary>Counts the connections of a running balancer after each change and periodically, and reports its servers.</summary>
/// <remarks>Reading large sets takes seconds, so this is separate from the loading of rules.</remarks>
internal sealed class ConnectionCounter(
    BalancerSettings settings, string table, Action<IReadOnlyList<ServerCondition>> report, TimeProvider time)
{
    /// <summary>A pause lasts at least this many times as long as the count before it.</summary>
    private const int PauseFactor = 20;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan DrainInterval = TimeSpan.FromSeconds(1);

    private readonly AsyncSignal _changed = new(time);
    private volatile Loaded? _loaded;

    private sealed record Loaded(IReadOnlyList<PlannedServer> Plan, IReadOnlyList<ServerCondition> Conditions);

    /// <summary>Announces that the rules are about to change, which invalidates a count in progress.</summary>
    public void OnLoading() => _loaded = null;

    public void OnLoaded(IReadOnlyList<PlannedServer> plan, IReadOnlyList<ServerCondition> conditions)
    {
        _loaded = new Loaded(plan, settings.Fallback is { } fallback ? [.. conditions, new(fallback.Name)] : conditions);
        _changed.Set();
    }

    /// <exception cref="ResourceException">The kernel refused a query.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var kernel = new Netlink(Netlink.NetfilterProtocol);
        var pause = Interval;
        while (true)
        {
            await _changed.WaitAsync(pause, cancellationToken);
            if (_loaded is not { } loaded) continue;
            var began = time.GetTimestamp();
            var counts = await Task.Factory.StartNew(
                () => Count(kernel, loaded.Plan, cancellationToken), cancellationToken, TaskCreationOptions.LongRunning,
                TaskScheduler.Default);
            var servers = loaded.Conditions.Select(each => each with { Connections = counts.GetValueOrDefault(each.Name) }).ToList();
            if (IsCurrent(loaded.Plan)) report(servers);
            var interval = servers.Exists(static each => each is { IsDrained: true, Connections: > 0 }) ? DrainInterval : Interval;
            pause = TimeSpan.FromTicks(Math.Max(interval.Ticks, time.GetElapsedTime(began).Ticks * PauseFactor));
        }
    }

    private bool IsCurrent(IReadOnlyList<PlannedServer> plan) => ReferenceEquals(_loaded?.Plan, plan);

    private Dictionary<string, uint> Count(Netlink kernel, IReadOnlyList<PlannedServer> plan, CancellationToken cancellationToken)
    {
        if (settings.IsNat) return new NatConnections(kernel, settings).CountAndPrune(plan, () => IsCurrent(plan));
        var sets = new NftablesSets(kernel, settings.IsIpv6, table);
        return plan.ToDictionary(static server => server.Settings.Name, server =>
        {
            cancellationToken.ThrowIfCancellationRequested();
            return sets.CountElements(BalancerRules.GetOpenSet(server));
        });
    }
}
