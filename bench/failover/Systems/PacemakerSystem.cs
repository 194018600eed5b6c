using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>Pacemaker on corosync. Fencing is enabled only with a shared disk.</summary>
/// <param name="IsTuned">
/// Whether the token timeout is exactly 1 s, as in Membership's profile <c>lan</c>. By default corosync adds 650 ms for the third node.
/// </param>
internal record PacemakerSystem(bool IsTuned = false)
    : FailoverSystem(
        IsTuned ? "pacemaker-tuned" : "pacemaker",
        $"pacemaker with corosync, token 1 s{(IsTuned ? ", token_coefficient 0" : "")}, majority of three machines, "
        + "fencing only with a shared disk",
        MachineCount: 3)
{
    private const string VirtualIpResourceName = "web-ip", FenceAgentName = "fence_standin";

    private static readonly TimeSpan FirstElectionTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Pacemaker finds fence agents only in /usr/sbin.</summary>
    public static readonly string InstallFenceAgentScript =
        $"mkdir /run/sbin; cp '{EmulatedMachine.FenceAgentPath}' /run/sbin; mount -t overlay -o lowerdir=/run/sbin:/usr/sbin none /usr/sbin";

    public override IReadOnlyList<(string File, string Package)> RequiredFiles =>
    [
        ("/usr/sbin/corosync", "corosync"), ("/usr/sbin/pacemakerd", "pacemaker"), ("/usr/sbin/crm_resource", "pacemaker-cli-utils"),
        ("/usr/lib/ocf/resource.d/heartbeat/IPaddr2", "resource-agents"), .. WebServerFiles,
        .. HasSharedDisk ? [("/sbin/modprobe", "kmod")] : Array.Empty<(string, string)>(),   // The agent Filesystem requires it.
    ];

    private bool HasSharedDisk => WebServerRole == WebServerRole.ManagedOnSharedDisk;

    public override FailoverSystem? ForSetup(ClusterSetupKind setup) =>
        setup == ClusterSetupKind.SharedDisk ? this with { WebServerRole = WebServerRole.ManagedOnSharedDisk } : base.ForSetup(setup);

    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine)
    {
        var nodes = bed.Machines.Select(node =>
            $"    node {{\n        name: {node.Name}\n        nodeid: {node.HostNumber}\n"
            + $"        ring0_addr: {VirtualNetwork.Address(node.HostNumber)}\n    }}");
        machine.WriteFile("/corosync.conf", $$"""
            totem {
                version: 2
                cluster_name: bench
                transport: knet
                token: 1000
                {{(IsTuned ? "token_coefficient: 0" : "")}}
            }
            nodelist {
            {{string.Join('\n', nodes)}}
            }
            quorum {
                provider: corosync_votequorum
            }
            system {
                sched_rr: no
                move_to_root_cgroup: no
            }
            logging {
                to_logfile: yes
                logfile: /var/log/corosync.log
                to_syslog: no
            }

            """);
    }

    public override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) => $"""
        {(HasSharedDisk ? InstallFenceAgentScript : "")}
        mkdir -p /run/crm /run/resource-agents /var/log/pacemaker
        chown hacluster:haclient /run/crm
        {GetClusterLayerScript(bed, machine)}
        PCMK_logfile=/var/log/pacemaker/pacemaker.log PCMK_logfacility=none pacemakerd >> /var/log/pacemaker/pacemakerd.out 2>&1 &
        """;

    public override async Task PrepareAsync(FailoverTestBed bed, CancellationToken cancellationToken)
    {
        await FailoverTestBed.WaitUntilAsync(
            "all nodes to be online in Pacemaker", FirstElectionTimeout, () => AreAllNodesOnline(bed, bed.Machines[0]), cancellationToken,
            FailoverTestBed.SlowPollInterval);
        var address = FormatPrimitive(
            VirtualIpResourceName, "IPaddr2", ("ip", bed.VirtualIps[0]), ("cidr_netmask", "24"), ("nic", "l0"));
        var (fencing, resources) = HasSharedDisk
            ? ("stonith-action --update off", FormatSharedDiskResources(bed, address))
            : ("stonith-enabled --update false", address);
        bed.Machines[0].RunShellCommand($"""
            crm_attribute --name {fencing}
            crm_attribute --type rsc_defaults --name resource-stickiness --update 100
            cibadmin --replace --scope resources --xml-text '<resources>{resources}</resources>'
            """);
    }

    /// <remarks>With fencing, a failure in the middle of a transition would make Pacemaker look slower, so it must be idle.</remarks>
    public override bool IsSettled(FailoverTestBed bed, EmulatedMachine owner) =>
        AreAllNodesOnline(bed, owner)
        && (!HasSharedDisk
            || owner.RunShellCommand("crmadmin --status $(crmadmin --dc_lookup --quiet 2>&1)").Contains("S_IDLE", StringComparison.Ordinal));

    public override void MoveVirtualIp(FailoverTestBed bed, EmulatedMachine owner) =>
        owner.RunShellCommand(
            $"crm_resource --resource {VirtualIpResourceName} --move --node {bed.Machines[owner.HostNumber % MachineCount].Name}");

    public override void ClearMoveConstraint(FailoverTestBed bed, EmulatedMachine previousOwner) =>
        previousOwner.RunShellCommand($"crm_resource --resource {VirtualIpResourceName} --clear");

    /// <summary>Returns the part of the boot script that starts the cluster layer below Pacemaker.</summary>
    protected virtual string GetClusterLayerScript(FailoverTestBed bed, EmulatedMachine machine) => """
        cp "$2/corosync.conf" /etc/corosync
        corosync -f >> /var/log/corosync.out 2>&1 &
        """;

    public static string FormatFenceDevices(FailoverTestBed bed) =>
        string.Concat(bed.Machines.Select(machine => FormatPrimitive(
            $"fence-{machine.Name}", FenceAgentName, ("pcmk_host_map", $"{machine.Name}:1"), ("ip", machine.Name),
            ("state_dir", machine.DiskDirectory))));

    /// <summary>Returns a fence device for each machine, and a group of the file system, the virtual IP and the web server.</summary>
    private static string FormatSharedDiskResources(FailoverTestBed bed, string address) =>
        FormatFenceDevices(bed)
        + "<group id=\"site\">"
        + FormatPrimitive("pages", "Filesystem", ("device", SharedDisk.DevicePath), ("directory", SharedDisk.MountPoint), ("fstype", "ext4"))
        + address + FormatPrimitive("web", "nginx", ("configfile", WebServer.GetConfigurationPath(bed))) + "</group>";

    /// <summary>Returns the XML of a resource. A fence device is monitored every minute, as is usual, and the others every 10 s.</summary>
    public static string FormatPrimitive(string name, string agent, params (string Name, string Value)[] parameters)
    {
        var (kind, interval) = agent == FenceAgentName ? ("class=\"stonith\"", "60s") : ("class=\"ocf\" provider=\"heartbeat\"", "10s");
        var pairs = parameters.Select(each => $"""<nvpair id="{name}-{each.Name}" name="{each.Name}" value="{each.Value}"/>""");
        return $"""
            <primitive id="{name}" {kind} type="{agent}">
              <instance_attributes id="{name}-parameters">{string.Concat(pairs)}</instance_attributes>
              <operations><op id="{name}-monitor" name="monitor" interval="{interval}"/></operations>
            </primitive>
            """;
    }

    public static bool AreAllNodesOnline(FailoverTestBed bed, EmulatedMachine queriedMachine) =>
        queriedMachine.RunShellCommand("crm_mon --one-shot")
            .Contains($"Online: [ {string.Join(' ', bed.Machines.Select(node => node.Name))} ]", StringComparison.Ordinal);
}
