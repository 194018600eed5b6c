namespace Membership.Settings;

/// <summary>Limits and defaults of the configuration file that the daemon enforces and the importers of <c>mbr</c> must respect.</summary>
public static class ConfigurationLimits
{
    /// <summary>The maximum number of resources in a cluster.</summary>
    public const int ResourcesMax = 500;

    /// <summary>The maximum number of probes of one resource, and of heuristics of a witness.</summary>
    public const int HealthCommandsMax = 16;

    /// <summary>The maximum length of a network interface's name on Linux.</summary>
    public const int InterfaceNameLengthMax = 15;

    /// <summary>The maximum number of fencing levels of a node, and of fence devices in one level.</summary>
    public const int FenceDevicesMax = 8;

    /// <summary>The minimum of <c>timing.token</c>, in milliseconds.</summary>
    public const int TokenTimeoutMinMs = 50;

    /// <summary>The maximum of <c>timing.token</c>, in milliseconds.</summary>
    public const int TokenTimeoutMaxMs = 60_000;

    /// <summary>The default of a fence device's <c>off_within</c>. It covers the timeouts of most of ClusterLabs' agents.</summary>
    public static readonly TimeSpan PowerOffTimeoutDefault = TimeSpan.FromSeconds(40);

    /// <summary>The maximum of a fence device's <c>off_within</c>.</summary>
    public static readonly TimeSpan PowerOffTimeoutMax = TimeSpan.FromMinutes(10);

    /// <summary>The watchdog timeout that the keeper sets. A device that cannot do that gets the next longer one.</summary>
    public const int WatchdogTimeoutSeconds = 10;

    /// <summary>The default of <c>fencing.delay</c>.</summary>
    public static readonly TimeSpan FencingDelayDefault = TimeSpan.FromSeconds(12);

    /// <summary>The maximum of <c>fencing.delay</c>.</summary>
    public static readonly TimeSpan FencingDelayMax = TimeSpan.FromHours(1);

    /// <summary>
    /// The most copies of a resource with roles. An agent's copies act one after another, and every member gets each plan.
    /// </summary>
    public const int RoleCopiesMax = 32;

    /// <summary>The macvlan device of a virtual MAC address is named after its resource, with this prefix.</summary>
    public const string VirtualMacDevicePrefix = "vm.";
}
