using System.Collections.Concurrent;
using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Balancing;

/// <summary>The resource type <c>balancer</c>. It also reserves a balancer's ports for as long as the keeper holds its address.</summary>
/// <remarks>The caller must not overlap calls of <see cref="Configure"/> and <see cref="SetHeldResources"/>.</remarks>
internal sealed class BalancerType(KeeperServices services) : IResourceType
{
    private static readonly TimeSpan RepairInterval = TimeSpan.FromMilliseconds(500);

    private readonly string _scripts = Path.GetFullPath(Path.Join(services.Directory, "balancers"));
    private readonly ConcurrentDictionary<string, BalancerTable> _tables = [];
    private Dictionary<string, (BalancerDefinition Definition, BalancerRules Reservation)> _configured = [];
    private IEnumerable<string> _held = [];
    private Task? _repairing;

    /// <summary>Raised after the daemon has sent definitions.</summary>
    public event Action? Configured;

    public event Action<KeeperEvent>? Observed;

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<BalancerSettings>();

    /// <summary>Completes when the kernel has the reservations for the resources that are held now.</summary>
    public Task Settled => Task.WhenAll(_tables.Values.Select(static table => table.Settled));

    public IResource Create(HoldContext hold)
    {
        var settings = BalancerSettingsValidator.Parse(hold.Record.Name, hold.Record.Settings);
        var monitors = settings.Servers
            .Select((server, index) => new ServerMonitor(settings, server, index, hold, services.Children)).ToList();
        var table = GetTable(hold.Record.Name);
        if (hold.Record.State is HeldState.Running) table.Adopt();
        return new BalancerResource(settings, monitors, table, this, hold);
    }

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) =>
        new(target.Name, ReadsFiles: true, static () => RuleLoader.NftPath is null ? PrerequisiteFault.ProgramMissing : null);

    public BalancerDefinition? FindDefinition(string name) => Volatile.Read(ref _configured).GetValueOrDefault(name).Definition;

    public void Report(KeeperEvent.ServersObserved observation) => Observed?.Invoke(observation);

    public void Configure(KeeperCommand.SetBalancers command)
    {
        Dictionary<string, (BalancerDefinition Definition, BalancerRules Reservation)> configured = [];
        foreach (var each in command.Balancers)
        {
            try
            {
                configured[each.Name] = (each, new BalancerRules(BalancerSettingsValidator.Parse(each.Name, each.Settings), plan: null));
                _ = GetTable(each.Name);
            }
            catch (ResourceException e)
            {
                services.Log.WriteLine($"{each.Name}: {e.Message}");
            }
        }

        Volatile.Write(ref _configured, configured);
        UpdateReservations();
        if (_repairing is null) StartRepairing();
        Configured?.Invoke();
    }

    public void SetHeldResources(IEnumerable<string> names)
    {
        _held = names;
        UpdateReservations();
    }

    private void UpdateReservations()
    {
        foreach (var (name, table) in _tables)
            table.Reserve(
                _configured.TryGetValue(name, out var known) && _held.Any(known.Definition.Addresses.Contains) ? known.Reservation : null);
    }

    private BalancerTable GetTable(string name)
    {
        void Log(string text) => services.Log.WriteLine($"{name}: {text}");
        return _tables.GetOrAdd(name, _ => new BalancerTable(new RuleLoader(name, _scripts, services.Children, Log), Log));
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
        while (true)
        {
            foreach (var table in _tables.Values) table.Repair();
            await Task.WhenAll(Settled, Task.Delay(RepairInterval, services.Time));
        }
    }
}
