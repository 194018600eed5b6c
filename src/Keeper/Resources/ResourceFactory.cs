using Membership.Keeper.Addresses;
using Membership.Keeper.HealthChecks;
using Membership.Keeper.Processes;
using Membership.Keeper.Routers;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>Creates the implementation of each supported resource type, selected by its name in the configuration.</summary>
/// <param name="directory">The keeper's runtime directory, which contains the logs and output pipes.</param>
/// <param name="leaseMonitor">Provides the number of lease expiries handled so far.</param>
internal sealed class ResourceFactory(
    string directory, LeasePage lease, LeaseMonitor leaseMonitor, InterfaceMonitor interfaces, ChildProcesses children, KeeperLog log,
    IReadOnlyList<IResourceType> types, VirtualRouters routers, TimeProvider time)
{
    private readonly string _logDirectory = Path.Combine(directory, "log");
    private readonly string _pipeDirectory = Path.Combine(directory, "output");
    private readonly AddressServices _addresses =
        new(interfaces, new NeighbourListenerPool(interfaces.IsLocalMac), new VirtualMacDevices(directory, interfaces), routers);
    private readonly AddressGuardWorker _guardWorker = new(FileCalls.GetDirectoryId(directory), lease, log.WriteLine);

    /// <summary>Creates the resource object for a hold, without changing anything on the node.</summary>
    /// <exception cref="ResourceException">The resource type is unknown or its settings are invalid.</exception>
    public IResource Create(HoldRecord record, MaintenanceFlag maintenance, Func<bool> isExclusive)
    {
        var resource = CreateByType(record, maintenance, isExclusive);
        return ResourceCommonSettings.Parse(record.Settings) is { Health: { } health } settings
            ? new HealthCheckedResource(
                resource, CreateCheck(record, settings, health), health, TimeSpan.FromMilliseconds(settings.StartTimeoutMs),
                record.State is HeldState.Starting, maintenance, text => log.WriteLine($"{record.Name}: {text}"), time)
            : resource;
    }

    private IResource CreateByType(HoldRecord record, MaintenanceFlag maintenance, Func<bool> isExclusive) => record.Type switch
    {
        "process" => new ProcessResource(
            ProcessSettings.Parse(record.Settings), GetMarkerVariable(record), ControlGroup.Find(record.Group), children,
            () => OpenOutput(record), time),
        "ip" => CreateIpResource(record, maintenance, text => log.WriteLine($"{record.Name}: {text}")),
        "systemd" when SystemdSettings.Parse(record.Settings) is var settings =>
            CreateService(record, new SystemdService(settings), settings, maintenance),
        "script" when ScriptSettings.Parse(record.Settings) is { Monitor: false } settings =>
            new UnmonitoredResource(
                CreateService(record, new ScriptService(settings), settings, maintenance),
                record.State is HeldState.Starting && settings.Health is null),
        "script" when ScriptSettings.Parse(record.Settings) is var settings =>
            CreateService(record, new ScriptService(settings), settings, maintenance),
        "hook" => new HookResource(
            HookSettings.Parse(record.Settings), GetMarkerVariable(record), record.State is not HeldState.Starting, children,
            () => OpenOutput(record), text => log.WriteLine($"{record.Name}: {text}"), time),
        _ when types.FirstOrDefault(each => each.Name == record.Type) is { } type => type.Create(new HoldContext(
            record, maintenance, isExclusive, GetMarkerVariable(record), () => OpenOutput(record),
            purpose => OpenCommandOutput(record, purpose), text => log.WriteLine($"{record.Name}: {text}"), time)),
        _ => throw new ResourceException(
            $"unknown resource type {record.Type}; this keeper supports: systemd, script, process, ip, hook, "
            + string.Join(", ", types.Select(static type => type.Name))),
    };

    /// <summary>
    /// Installs the nftables guard for all adopted addresses in one step, because the previous keeper may have used another guard format.
    /// </summary>
    public async Task GuardAdoptedAddressesAsync(IReadOnlyList<HoldRecord> records)
    {
        List<GuardedAddress> addresses = [.. records.Where(static record => record.Type == "ip").Select(AdoptAddress)];
        if (addresses.Count == 0) return;
        var guard = _guardWorker.GetGuard(leaseMonitor.HandledExpiryCount);
        try
        {
            await _guardWorker.ChangeAddressesAsync(guard, addresses, isWanted: true);
        }
        catch (ResourceException e)
        {
            guard.MarkFailed(e.Message);   // Each ip resource then releases its address.
        }
    }

    private GuardedAddress AdoptAddress(HoldRecord record)
    {
        var address = IpSettings.Parse(record.Settings).Address;
        return new GuardedAddress(address, IpSettings.ParseMac(record.Settings) is { } mac ? _addresses.MacDevices.Adopt(mac) : null);
    }

    private IHealthCheck CreateCheck(HoldRecord record, ResourceCommonSettings settings, HealthSettings health) =>
        health.Command is { } command
            ? new CommandCheck(
                command, settings, $"MEMBERSHIP_CHECK={record.Hold}@{directory}", children, () => OpenCommandOutput(record, "check"), time)
            : CreateNetworkCheck(health, time);

    /// <summary>Creates an HTTP, HTTPS or TCP check.</summary>
    internal static IHealthCheck CreateNetworkCheck(HealthSettings health, TimeProvider time)
    {
        var url = health.GetUrl();
        if (health.Tcp is not null) return new TcpCheck(url);
        return new HttpCheck(
            url, health, health.Https is null ? null : new(health.Host ?? url.IdnHost, health.CaFile, health.Verify), time);
    }

    private IpResource CreateIpResource(HoldRecord record, MaintenanceFlag maintenance, Action<string> logMessage) =>
        new(
            record, _addresses,
            address => new AddressGuardHandle(address, _guardWorker.GetGuard(leaseMonitor.HandledExpiryCount), _guardWorker),
            maintenance, logMessage, time);

    private ServiceResource CreateService(
        HoldRecord record, IServiceCommands service, ServiceTimeouts timeouts, MaintenanceFlag maintenance) =>
        new(
            service, timeouts, GetMarkerVariable(record), ControlGroup.Find(record.Group), children, maintenance,
            () => new ServiceOutput(OpenOutput(record)), text => log.WriteLine($"{record.Name}: {text}"), time)
        {
            RanBeforeStart = record.RanBeforeStart,
            Journal = service is SystemdService { Unit: var unit }
                ? new UnitJournal(
                    unit, record.State is HeldState.Starting ? time.GetUtcNow() : null, children,
                    () => OpenCommandOutput(record, "journal"), time)
                : null,
        };

    /// <summary>
    /// Returns the marker variable for a hold. It includes the directory, because other keepers may use the same hold IDs.
    /// </summary>
    private string GetMarkerVariable(HoldRecord record) => $"MEMBERSHIP_HOLD={record.Hold}@{directory}";

    private ResourceOutputPipe OpenOutput(HoldRecord record)
    {
        CreateOutputDirectories();
        return new ResourceOutputPipe(
            Path.Combine(_pipeDirectory, $"{record.Hold}"),
            new RotatingResourceLog(Path.Combine(_logDirectory, $"{record.Name}.log"), time));
    }

    private CommandOutputPipe OpenCommandOutput(HoldRecord record, string purpose)
    {
        CreateOutputDirectories();
        return new CommandOutputPipe(Path.Combine(_pipeDirectory, $"{record.Hold}.{purpose}"));
    }

    private void CreateOutputDirectories()
    {
        try
        {
            Directory.CreateDirectory(_logDirectory);
            Directory.CreateDirectory(_pipeDirectory);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ResourceException($"cannot capture the resource's output: {e.Message}");
        }
    }
}
