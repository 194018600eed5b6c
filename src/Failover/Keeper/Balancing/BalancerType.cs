using System.Collections.Concurrent;
using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.Keeper.Scans;
using Membership.KeeperContract;

namespace Membership.Keeper.Balancing;

/// <summary>The resource type <c>balancer</c>. It also reserves a balancer's ports for as long as the keeper holds its address.</summary>
internal sealed class BalancerType(KeeperServices services) : IResourceType
{
    /// <summary>Notifications report most changes at once. This interval is for failed loads and for changed addresses.</summary>
    private static readonly TimeSpan RepairInterval = TimeSpan.FromSeconds(2);

    /// <summary>Bounds the work if another program keeps removing the tables.</summary>
    private static readonly TimeSpan RepairPause = TimeSpan.FromMilliseconds(20);

    private readonly string _scripts = Path.GetFullPath(Path.Join(services.Directory, "balancers"));
    private readonly ConcurrentDictionary<string, BalancerTable> _tables = [];
    private readonly Lock _gate = new();
    private Dictionary<string, ConfiguredBalancer> _configured = [];
    private IEnumerable<string> _held = [];
    private Task? _repairing;
    private volatile bool _isConfigured;

    /// <summary>Raised after the daemon has sent definitions.</summary>
    public event Action? Configured;

    public event Action<KeeperEvent>? Observed;

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<BalancerSettings>();

    public BalancerHost Host { get; } = new(services.Interfaces);

    public IReadOnlyList<ScanWarning> ScanWarnings { get; private set; } = [];

    private TableInspector Inspector => field ??= new(_scripts);

    /// <summary>Completes when the kernel has the reservations for the resources that are held now.</summary>
    public Task Settled => Task.WhenAll(_tables.Values.Select(static table => table.Settled));

    public IResource Create(RunContext run)
    {
        var settings = BalancerSettingsValidator.Parse(run.Record.Name, run.Record.Settings);
        var monitors = settings.Servers
            .Select((server, index) => new ServerMonitor(settings, server, index, run, services.Children)).ToList();
        var table = GetTable(run.Record.Name);
        if (run.Record.State is RunState.Running) table.Adopt();
        var notifier = new ServerNotifier(settings, run, services.Children, new AvailabilityRecord(_scripts, run));
        return new BalancerResource(settings, monitors, notifier, table, this, run);
    }

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target)
    {
        var settings = BalancerSettingsValidator.Parse(target.Name, target.Settings);
        return new(target.Name, ReadsFiles: true, () =>
            RuleLoader.NftPath is null ? NotReadyCause.ProgramMissing
            : Host.FindDisabledForwarding(settings) is not null ? NotReadyCause.ForwardingOff
            : null);
    }

    /// <summary>Finds no running balancers, because only a keeper runs them. It looks after their tables.</summary>
    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets)
    {
        try
        {
            if (_isConfigured) RemoveOtherTables();
            ScanWarnings =
            [
                .. from each in _tables.OrderBy(static each => each.Key, StringComparer.Ordinal)
                   let text = each.Value.Rules is { Purpose: not RulePurpose.Reservation } rules
                       ? Inspector.FindBlockedTraffic(each.Key, rules) : null
                   where text is not null
                   select new ScanWarning(each.Key, "firewall-drops", text, ""),
            ];
        }
        catch (ResourceException e)
        {
            services.Log.WriteLine($"cannot check the tables of the balancers: {e.Message}");
        }

        return Task.FromResult<IReadOnlyDictionary<string, ScannedState>>(new Dictionary<string, ScannedState>());
    }

    public ConfiguredBalancer? Find(string name) => Volatile.Read(ref _configured).GetValueOrDefault(name);

    public void Report(KeeperEvent.ServersObserved observation) => Observed?.Invoke(observation);

    public void Configure(KeeperCommand.SetBalancers command)
    {
        Dictionary<string, ConfiguredBalancer> configured = [];
        foreach (var each in command.Balancers)
        {
            try
            {
                configured[each.Name] = new ConfiguredBalancer(each, BalancerSettingsValidator.Parse(each.Name, each.Settings), Host);
                _ = GetTable(each.Name);
            }
            catch (ResourceException e)
            {
                services.Log.WriteLine($"{each.Name}: {e.Message}");
            }
        }

        lock (_gate)
        {
            SetIdleRules(configured);
            if (_repairing is null) StartRepairing();
        }

        _isConfigured = true;
        Configured?.Invoke();
    }

    public void SetHeldResources(IEnumerable<string> names)
    {
        lock (_gate)
        {
            _held = names;
            SetIdleRules(_configured);
        }
    }

    private void SetIdleRules(Dictionary<string, ConfiguredBalancer> configured)
    {
        Volatile.Write(ref _configured, configured);
        foreach (var (name, table) in _tables) table.SetIdleRules(configured.GetValueOrDefault(name)?.GetIdleRules(_held));
    }

    private BalancerTable GetTable(string name) => _tables.GetOrAdd(name, _ =>
    {
        void Log(string text) => services.Log.WriteLine($"{name}: {text}");
        var memory = new ConnectionMemory(services.Time);
        return new BalancerTable(new RuleLoader(name, _scripts, memory, services.Children, Log), memory, Log);
    });

    /// <summary>A table without rules to load is removed by its next repair.</summary>
    private void RemoveOtherTables()
    {
        foreach (var name in Inspector.FindOtherBalancers(_tables.Keys))
        {
            services.Log.WriteLine($"{name}: removing the nftables table of a balancer that is no longer configured");
            _ = GetTable(name);
            lock (_gate)
            {
                if (_repairing is null) StartRepairing();
            }
        }
    }

    /// <summary>Includes the tables that the previous keeper has left.</summary>
    private void StartRepairing()
    {
        foreach (var script in Directory.Exists(_scripts) ? Directory.GetFiles(_scripts, "*.nft") : [])
            _ = GetTable(Path.GetFileNameWithoutExtension(script));
        if (_tables.IsEmpty) return;
        _repairing = RepairAsync();
        _repairing.StopProcessOnFailure("checking the nftables tables of the balancers");
    }

    private async Task RepairAsync()
    {
        var changed = new AsyncSignal(services.Time);
        RuleSetWatcher.RunAsync(changed.Set, services.Log.WriteLine).StopProcessOnFailure("watching the nftables rules");
        while (true)
        {
            await Task.WhenAll([.. _tables.Values.Select(static table => table.RepairAsync()), Task.Delay(RepairPause, services.Time)]);
            if (await changed.WaitAsync(RepairInterval, CancellationToken.None)) continue;
            lock (_gate) SetIdleRules(_configured.ToDictionary(static each => each.Key, each => each.Value.Refresh(Host)));
        }
    }
}
