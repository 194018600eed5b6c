using System.Net.NetworkInformation;
using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.Keeper.Scans;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>The resource type <c>ip</c>.</summary>
internal sealed class IpType : IResourceType
{
    private readonly KeeperServices _services;
    private readonly AddressServices _addresses;
    private readonly AddressGuardWorker _guardWorker;

    public IpType(KeeperServices keeper)
    {
        _services = keeper;
        _guardWorker = new(FileCalls.GetDirectoryId(keeper.Directory), keeper.LeasePage, keeper.Log.WriteLine);
        var macDevices = new VirtualMacDevices(keeper.Directory, Interfaces);
        _addresses = new(
            Interfaces, new NeighbourListenerPool(Interfaces.IsLocalMac), macDevices, keeper.Routers, new ContestedAddresses(),
            new AddressBatcher(Interfaces, _guardWorker), new AddressRemover(Interfaces, macDevices, keeper.Time, keeper.Log.WriteLine));
    }

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<IpSettings>();

    public bool ScansHeldResources => true;

    public IReadOnlyList<ScanWarning> ScanWarnings { get; private set; } = [];

    private InterfaceMonitor Interfaces => _services.Interfaces;

    /// <summary>Returns the virtual MAC address in the settings, or null if there is none.</summary>
    /// <exception cref="ResourceException">The MAC address or the name of its device is invalid.</exception>
    public static VirtualMac? FindMac(IpSettings settings)
    {
        if (settings.Mac is null) return null;
        return PhysicalAddress.TryParse(settings.Mac, out var mac) && settings.MacDevice is { } name && VirtualMacDevices.IsDeviceName(name)
            ? new VirtualMac(mac, name)
            : throw new ResourceException($"{settings.Mac} on {settings.MacDevice} is not a valid virtual MAC address");
    }

    public IResource Create(RunContext run) => new IpResource(
        run, _addresses,
        address => new AddressGuardHandle(address, _guardWorker.GetGuard(_services.Lease.HandledExpiryCount), _guardWorker));

    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets)
    {
        Dictionary<string, ScannedState> states = [];
        var addresses = targets.ParseValid(IpSettings.Parse);
        ScanWarnings = FindFirewallWarnings(addresses);
        foreach (var (name, settings) in addresses)
        {
            // During a migration, the other router runs on a node. The election takes the address from it.
            var isActive = _services.Routers.Find(name) is null
                && Interfaces.FindCurrentOwner(settings.Interface, settings.GetAddress().Address) is not null;
            states.TryAdd(name, isActive ? ScannedState.Active : ScannedState.Inactive);
        }

        return Task.FromResult<IReadOnlyDictionary<string, ScannedState>>(states);
    }

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target)
    {
        var settings = IpSettings.Parse(target.Settings);
        return new PrerequisiteCheck(target.Name, ReadsFiles: false, () => CheckInterface(target, settings))
        {
            GetNextChange = () => Interfaces.NextHostChange,
        };
    }

    /// <summary>Installs the nftables guard for all addresses in one step, because the previous keeper may use another format.</summary>
    public async Task PrepareAdoptionAsync(IReadOnlyList<StoredRun> records)
    {
        List<GuardedAddress> addresses = [.. records.Select(AdoptAddress)];
        if (addresses.Count == 0) return;
        foreach (var each in addresses) Interfaces.MarkVirtual(each.Address, subnet: null);
        var guard = _guardWorker.GetGuard(_services.Lease.HandledExpiryCount);
        try
        {
            await _guardWorker.ChangeAddressesAsync(guard, addresses, isWanted: true);
        }
        catch (ResourceException e)
        {
            guard.MarkFailed(e.Message);   // Each ip resource then releases its address.
        }
    }

    private static List<ScanWarning> FindFirewallWarnings(List<(string Name, IpSettings Settings)> addresses)
    {
        var exposed = addresses.FindAll(static each => each.Settings.Mac is not null && each.Settings.Address.Contains(':'));
        return exposed.Count == 0 || !FirewalldReversePath.IsStrict() ? [] :
        [
            .. exposed.Select(static each => each.Name).Distinct().Order(StringComparer.Ordinal).Select(static name => new ScanWarning(
                name, "firewall-drops",
                "firewalld drops the packets for its virtual MAC address; set IPv6_rpfilter=no in /etc/firewalld/firewalld.conf", "")),
        ];
    }

    private GuardedAddress AdoptAddress(StoredRun record)
    {
        var settings = IpSettings.Parse(record.Settings);
        return new GuardedAddress(settings.GetAddress().Address, FindMac(settings) is { } mac ? _addresses.MacDevices.Adopt(mac) : null);
    }

    private NotReadyCause? CheckInterface(KeeperCommand.AddReadinessTarget target, IpSettings settings)
    {
        try
        {
            var (address, prefixLength) = settings.GetAddress();
            var nic = Interfaces.GetServingInterface(settings.Interface, address);
            if (!Interfaces.HasCarrier(nic)) return NotReadyCause.NoCarrier;
            if (prefixLength == 0) _ = Interfaces.GetPrefixLength(nic, address);
            return _services.Routers.Find(target.Name) is not null && _services.Routers.MustListen(target.Name, nic)
                ? NotReadyCause.RouterListening
                : null;
        }
        catch (ResourceException)
        {
            return target.StartsAfterOthers ? null : NotReadyCause.InterfaceMissing;
        }
    }
}
