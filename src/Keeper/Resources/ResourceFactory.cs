using System.Net;
using Membership.Keeper.Addresses;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>Creates the implementation of each supported resource type, selected by its name in the configuration.</summary>
/// <param name="directory">The keeper's runtime directory, which contains the logs and output pipes.</param>
/// <param name="leaseMonitor">Provides the number of lease expiries handled so far.</param>
internal sealed class ResourceFactory(string directory, LeasePage lease, LeaseMonitor leaseMonitor, InterfaceMonitor interfaces, ChildProcesses children, KeeperLog log)
{
    private readonly string _logs = Path.Combine(directory, "log");
    private readonly string _pipes = Path.Combine(directory, "output");
    private readonly SegmentListenerPool _segments = new(interfaces.IsLocalMac);
    private readonly AddressGuardWorker _guards = new(FileCalls.GetDirectoryId(directory), lease, log.WriteLine);

    /// <summary>Creates the resource object for a hold, without changing anything on the node.</summary>
    /// <exception cref="ResourceException">The resource type is unknown or its settings are invalid.</exception>
    public IResource Create(HoldRecord record) => record.Type switch
    {
        "process" => new ProcessResource(ProcessSettings.Parse(record.Settings), GetMarker(record), ControlGroup.Find(record.Group), children, () => OpenOutput(record)),
        "ip" => CreateAddress(record, text => log.WriteLine($"{record.Name}: {text}")),
        "systemd" when SystemdSettings.Parse(record.Settings) is var settings => CreateService(record, new SystemdService(settings), settings),
        "script" when ScriptSettings.Parse(record.Settings) is { Monitor: false } settings =>
            new UnmonitoredResource(CreateService(record, new ScriptService(settings), settings), record.State is HeldState.Starting),
        "script" when ScriptSettings.Parse(record.Settings) is var settings => CreateService(record, new ScriptService(settings), settings),
        "hook" => new HookResource(HookSettings.Parse(record.Settings), GetMarker(record), record.State is not HeldState.Starting, children, () => OpenOutput(record), text => log.WriteLine($"{record.Name}: {text}")),
        _ => throw new ResourceException($"unknown resource type {record.Type}; this keeper supports: systemd, script, process, ip, hook"),
    };

    /// <summary>Installs the nftables guard for all adopted addresses in one step, because the previous keeper may have used another guard format.</summary>
    public async Task AdoptAsync(IReadOnlyList<HoldRecord> records)
    {
        List<IPAddress> addresses = [.. records.Where(static record => record.Type == "ip").Select(static record => IpSettings.Parse(record.Settings).Address)];
        if (addresses.Count == 0) return;
        var guard = _guards.GetGuard(leaseMonitor.HandledExpiries);
        try
        {
            await _guards.ChangeAsync(guard, addresses, isWanted: true);
        }
        catch (ResourceException e)
        {
            guard.Fail(e.Message);   // Each ip resource then releases its address.
        }
    }

    private IpResource CreateAddress(HoldRecord record, Action<string> logMessage) =>
        new(IpSettings.Parse(record.Settings), interfaces, address => new AddressGuardHandle(address, _guards.GetGuard(leaseMonitor.HandledExpiries), _guards), _segments, logMessage);

    private ServiceResource CreateService(HoldRecord record, IService service, ServiceTimeouts timeouts) =>
        new(service, timeouts, GetMarker(record), ControlGroup.Find(record.Group), children, () => new ServiceOutput(OpenOutput(record)), text => log.WriteLine($"{record.Name}: {text}"))
        {
            RanBeforeStart = record.RanBeforeStart,
        };

    /// <summary>Returns the marker variable for a hold. It includes the directory, because other keepers may use the same hold IDs.</summary>
    private string GetMarker(HoldRecord record) => $"MEMBERSHIP_HOLD={record.Hold}@{directory}";

    private CapturedOutput OpenOutput(HoldRecord record)
    {
        try
        {
            Directory.CreateDirectory(_logs);
            Directory.CreateDirectory(_pipes);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ResourceException($"cannot capture the resource's output: {e.Message}");
        }

        return new CapturedOutput(Path.Combine(_pipes, $"{record.Hold}"), new BoundedLog(Path.Combine(_logs, $"{record.Name}.log"), TimeProvider.System));
    }
}
