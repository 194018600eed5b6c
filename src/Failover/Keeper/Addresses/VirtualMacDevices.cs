using System.Security.Cryptography;
using System.Text;
using Membership.Linux;
using Membership.Settings;

namespace Membership.Keeper.Addresses;

/// <summary>Creates and deletes the macvlan devices of virtual MAC addresses. Several virtual IPs can share one. Thread-safe.</summary>
/// <param name="directory">The keeper's runtime directory, in which the original settings of the parent interfaces are kept.</param>
internal sealed class VirtualMacDevices(string directory, InterfaceMonitor interfaces)
{
    public const byte EgressHook = 1;   // NF_NETDEV_EGRESS
    public const int NotSupported = 95;   // EOPNOTSUPP

    // rtnetlink(7) and linux/if_link.h
    private const int NewLink = 16, DeleteLink = 17;
    private const int AddressAttribute = 1, NameAttribute = 3, ParentAttribute = 5, InfoAttribute = 18, GroupAttribute = 27;
    private const byte UpFlag = 1;

    /// <summary>In the mode "private", the parent would not receive the advertisements of a router with the same MAC address.</summary>
    private const int BridgeMode = 4;

    /// <summary>Without these, the parent would use its own MAC address for the virtual IP in ARP replies and requests.</summary>
    private static readonly (string Name, int Minimum)[] ParentSettings = [("arp_ignore", 1), ("arp_announce", 2)];

    /// <summary>Replies leave through the parent, so a strict reverse path filter would drop every request.</summary>
    private static readonly (string Name, int Value)[] DeviceSettings = [("arp_ignore", 1), ("rp_filter", 2)];

    private static volatile bool _hasEgressHook;

    private readonly Lock _gate = new();
    private readonly List<(string Device, string Parent)> _uses = [];

    public static bool IsDeviceName(string name) => name.StartsWith(ConfigurationLimits.VirtualMacDevicePrefix, StringComparison.Ordinal);

    /// <exception cref="ResourceException">The kernel has no egress hook for the guard.</exception>
    public static void RequireKernelSupport()
    {
        if (!_hasEgressHook && TryDeviceHook(EgressHook) == NotSupported)
            throw new ResourceException("mac needs the egress hook of nftables, which this node's kernel lacks. Linux has it since 5.16");
        _hasEgressHook = true;
    }

    /// <summary>Asks the kernel whether it would accept a chain at a hook of the netdev family. Returns 0 or an errno.</summary>
    /// <remarks>The batch has no end, so the kernel checks it and then discards it.</remarks>
    public static int TryDeviceHook(byte hook)
    {
        // linux/netfilter/nfnetlink.h and nf_tables.h
        const int BatchBegin = 0x10, NewTable = 10 << 8, NewChain = NewTable | 3, Nested = 0x8000;
        const int Flags = Netlink.RequestFlag | Netlink.CreateFlag;
        byte[] netdev = [5, 0, 0, 0];
        static byte[] BuildText(int type, string text) => Netlink.BuildAttribute(type, Encoding.ASCII.GetBytes($"{text}\0"));
        var table = BuildText(1, "membership_trial");
        byte[] number = [0, 0, 0, hook], priority = [0, 0, 0, 0];
        var position = Netlink.BuildAttribute(
            Nested | 4, Netlink.BuildAttribute(1, number), Netlink.BuildAttribute(2, priority), BuildText(3, "lo"));
        using var kernel = new Netlink(Netlink.NetfilterProtocol);
        return kernel.SendAndReceive(
            Netlink.BuildMessage(BatchBegin, Netlink.RequestFlag, [0, 0, 0, 10]),
            Netlink.BuildMessage(NewTable, Flags, netdev, table),
            Netlink.BuildMessage(NewChain, Flags | Netlink.AcknowledgeFlag, netdev, table, BuildText(3, "trial"), position));
    }

    /// <summary>Returns the device, and creates it for its first user. Call <see cref="Release"/> later, even after a failure.</summary>
    /// <exception cref="ResourceException">The device cannot be created.</exception>
    public HostInterface Acquire(VirtualMac mac, HostInterface parent)
    {
        lock (_gate)
        {
            var isShared = _uses.Contains((mac.Device, parent.Name));
            _uses.Add((mac.Device, parent.Name));
            if (!isShared || interfaces.FindByName(mac.Device) is null) WithFileErrors(mac, () => Create(mac, parent));
            return interfaces.GetByName(mac.Device);
        }
    }

    /// <summary>Counts a use that the previous keeper began, and returns its guard. Returns null if the device does not exist.</summary>
    public GuardedMac? Adopt(VirtualMac mac)
    {
        if (interfaces.FindByName(mac.Device) is not { } device || interfaces.FindParent(device) is not { } parent) return null;
        lock (_gate) _uses.Add((mac.Device, parent.Name));
        return FindGuard(mac);
    }

    /// <summary>Returns the guard of a device that is in use, or null.</summary>
    public GuardedMac? FindGuard(VirtualMac mac)
    {
        lock (_gate) return _uses.Find(use => use.Device == mac.Device).Parent is { } parent ? new GuardedMac(mac.Address, parent) : null;
    }

    /// <summary>Restores and returns the kernel settings that another program has changed, as udev does for each new device.</summary>
    /// <exception cref="ResourceException">A setting cannot be restored.</exception>
    public List<string> RestoreSettings(VirtualMac mac, string parent)
    {
        List<string> restored = [];
        lock (_gate)
        {
            WithFileErrors(mac, () =>
            {
                try
                {
                    restored.AddRange(RaiseParentSettings(parent));
                    foreach (var (name, value) in DeviceSettings)
                    {
                        if (File.ReadAllText(GetPath("ipv4", mac.Device, name)).Trim() == $"{value}") continue;
                        File.WriteAllText(GetPath("ipv4", mac.Device, name), $"{value}");
                        restored.Add($"{name} of {mac.Device}");
                    }
                }
                catch (IOException e) when (e is DirectoryNotFoundException or FileNotFoundException)
                {
                    // The device is gone, which the watch of the address reports.
                }
            });
        }

        return restored;
    }

    /// <exception cref="ResourceException">The device cannot be deleted. The use then still counts.</exception>
    public void Release(VirtualMac mac, string parent)
    {
        lock (_gate)
        {
            if (_uses.Count(use => use.Device == mac.Device) == 1) Delete(mac);
            if (_uses.Count(use => use.Parent == parent) == 1) WithFileErrors(mac, () => RestoreParent(parent));
            _uses.Remove((mac.Device, parent));
        }
    }

    /// <summary>
    /// Deletes the devices that have no other uses than these in one request, because the kernel waits for all CPUs after each one. Every
    /// use still needs its <see cref="Release"/>, which deletes a device that is left and reports the error.
    /// </summary>
    public void DeleteTogether(IReadOnlyList<VirtualMac> ending)
    {
        lock (_gate)
        {
            var uses = _uses.CountBy(static use => use.Device).ToDictionary();
            var unused = ending.CountBy(static mac => mac).Where(each => each.Value == uses.GetValueOrDefault(each.Key.Device))
                .Select(static each => each.Key).Where(Exists).ToList();
            if (unused.Count < 2) return;

            // Only a device group can be deleted at once. Administrators number theirs from 1.
            var number = RandomNumberGenerator.GetInt32(1 << 30, int.MaxValue);
            var group = Netlink.BuildAttribute(GroupAttribute, BitConverter.GetBytes(number));
            foreach (var mac in unused) _ = interfaces.SendRequest(BuildRequest(NewLink, 0, linkFlags: 0, BuildName(mac), group));
            _ = interfaces.SendRequest(BuildRequest(DeleteLink, 0, linkFlags: 0, group));
        }
    }

    private void Create(VirtualMac mac, HostInterface parent)
    {
        Delete(mac);
        RaiseParentSettings(parent.Name);
        var kind = Netlink.BuildAttribute(1, "macvlan\0"u8.ToArray());
        var mode = Netlink.BuildAttribute(2, Netlink.BuildAttribute(1, BitConverter.GetBytes(BridgeMode)));
        Send(
            mac, "create", NewLink, Netlink.CreateFlag | Netlink.ExclusiveFlag, linkFlags: 0,
            Netlink.BuildAttribute(AddressAttribute, mac.Address.GetAddressBytes()),
            Netlink.BuildAttribute(ParentAttribute, BitConverter.GetBytes(parent.Index)),
            Netlink.BuildAttribute(InfoAttribute, kind, mode));

        Configure("ipv4", mac.Device, parent.Name, DeviceSettings);
        // An address that is derived from the MAC address would be the same on all nodes.
        if (File.Exists(GetPath("ipv6", parent.Name, "forwarding")))
            Configure("ipv6", mac.Device, parent.Name, ("addr_gen_mode", 1), ("accept_ra", 0));
        Send(mac, "start", NewLink, 0, UpFlag);
    }

    /// <summary>Returns the names of the settings that were too low.</summary>
    private List<string> RaiseParentSettings(string parent)
    {
        List<string> raised = [];
        foreach (var (name, minimum) in ParentSettings)
        {
            var (setting, backup) = (GetPath("ipv4", parent, name), GetBackupPath(parent, name));
            var original = File.ReadAllText(setting);
            if (int.TryParse(original, out var value) && value >= minimum) continue;
            File.WriteAllText(backup, original);
            File.WriteAllText(setting, $"{minimum}");
            raised.Add($"{name} of {parent}");
        }

        return raised;
    }

    private static void Configure(string family, string device, string parent, params ReadOnlySpan<(string Name, int Value)> settings)
    {
        foreach (var (name, value) in settings) File.WriteAllText(GetPath(family, device, name), $"{value}");
        var forwarding = File.ReadAllText(GetPath(family, parent, "forwarding"));
        // Writing 1 for IPv6 makes the kernel drop the default routes that it has learned, even if the value does not change.
        if (File.ReadAllText(GetPath(family, device, "forwarding")) != forwarding)
            File.WriteAllText(GetPath(family, device, "forwarding"), forwarding);
    }

    private void Delete(VirtualMac mac)
    {
        if (Exists(mac)) Send(mac, "delete", DeleteLink, 0, linkFlags: 0);
    }

    // A device with the same name and another MAC address is not the cluster's.
    private bool Exists(VirtualMac mac) =>
        interfaces.FindByName(mac.Device) is { } device && device.Mac.AsSpan().SequenceEqual(mac.Address.GetAddressBytes());

    private void RestoreParent(string parent)
    {
        foreach (var (name, _) in ParentSettings)
        {
            var (setting, backup) = (GetPath("ipv4", parent, name), GetBackupPath(parent, name));
            if (File.Exists(backup) && File.Exists(setting) && File.ReadAllText(backup) is var original
                && original != File.ReadAllText(setting))
                File.WriteAllText(setting, original);
            File.Delete(backup);
        }
    }

    private void Send(VirtualMac mac, string verb, int type, int flags, byte linkFlags, params ReadOnlySpan<byte[]> attributes)
    {
        if (interfaces.SendRequest(BuildRequest(type, flags, linkFlags, [BuildName(mac), .. attributes])) is not 0 and var errno)
            throw new ResourceException($"cannot {verb} the macvlan device {mac.Device}: {Libc.Describe(errno)}");
    }

    private static byte[] BuildRequest(int type, int flags, byte linkFlags, params ReadOnlySpan<byte[]> attributes)
    {
        byte[] header = [0, 0, 0, 0, 0, 0, 0, 0, linkFlags, 0, 0, 0, linkFlags, 0, 0, 0];   // struct ifinfomsg: the flags and their mask
        return Netlink.BuildMessage(type, Netlink.RequestFlag | Netlink.AcknowledgeFlag | flags, header, attributes);
    }

    private static byte[] BuildName(VirtualMac mac) => Netlink.BuildAttribute(NameAttribute, Encoding.ASCII.GetBytes($"{mac.Device}\0"));

    private static void WithFileErrors(VirtualMac mac, Action action)
    {
        try
        {
            action();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ResourceException($"cannot change the kernel settings for the device {mac.Device}: {e.Message}");
        }
    }

    private static string GetPath(string family, string nic, string name) => $"/proc/sys/net/{family}/conf/{nic}/{name}";

    private string GetBackupPath(string nic, string name) => Path.Combine(directory, $"{name}.{nic}");
}
