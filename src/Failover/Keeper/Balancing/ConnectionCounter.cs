using Membership.Keeper.Addresses;
using Membership.KeeperContract;

namespace Membership.Keeper.Balancing;

/// <summary>Reads the connections of a running balancer after each change and periodically, to remember and to report them.</summary>
/// <remarks>Reading large maps takes seconds, so this is separate from the loading of rules.</remarks>
internal sealed class ConnectionCounter(
    BalancerSettings settings, string tableName, BalancerTable table, Action<IReadOnlyList<ServerCondition>> report, TimeProvider time)
{
    /// <summary>A pause lasts at least this many times as long as the count before it.</summary>
    private const int PauseFactor = 20;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan DrainInterval = TimeSpan.FromSeconds(1);

    private readonly AsyncSignal _changed = new(time);
    private readonly RuleTerms _terms = new(settings);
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
            var begun = table.Memory.BeginSnapshot();
            var (entries, counts) = await Task.Factory.StartNew(
                () => Read(kernel, loaded.Plan), cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);

            // The maps may have been empty only because a firewall reload has removed them.
            await table.RepairAsync();
            if (!table.Memory.TryReplace(begun, entries))
            {
                pause = DrainInterval;
                continue;
            }

            var servers = loaded.Conditions.Select(each => each with { Connections = counts.GetValueOrDefault(each.Name) }).ToList();
            if (IsCurrent(loaded.Plan)) report(servers);
            var interval = servers.Exists(static each => each is { IsDrained: true, Connections: > 0 }) ? DrainInterval : Interval;
            pause = TimeSpan.FromTicks(Math.Max(interval.Ticks, time.GetElapsedTime(began).Ticks * PauseFactor));
        }
    }

    private bool IsCurrent(IReadOnlyList<PlannedServer> plan) => ReferenceEquals(_loaded?.Plan, plan);

    private (List<MapEntry> Entries, Dictionary<string, uint> Counts) Read(Netlink kernel, IReadOnlyList<PlannedServer> plan)
    {
        var reader = new NftablesReader(kernel, settings.IsIpv6, tableName);
        var entries = settings.IsNat ? [] : reader.ReadEntries(RuleTerms.OpenMap, table.Memory.Now);
        var open = entries.CountBy(static entry => entry.Mark).ToDictionary();
        if (settings.PersistenceMs is not null) entries.AddRange(reader.ReadEntries(RuleTerms.ClientsMap, table.Memory.Now));
        var translated = settings.IsNat || settings.LocalClients || plan.Any(static server => server.IsLocal)
            ? new NatConnections(kernel, settings).CountAndPrune(plan, () => IsCurrent(plan))
            : [];
        return (entries, plan.ToDictionary(static server => server.Settings.Name, Count));

        // With direct routing, a connection to a server on this node may appear in both places.
        uint Count(PlannedServer server) =>
            (server.IsLocal ? 0 : (uint)open.GetValueOrDefault(_terms.GetMark(server.Settings)))
            + (server.IsDirector && !settings.IsNat ? 0 : translated.GetValueOrDefault(server.Settings.Name));
    }
}
