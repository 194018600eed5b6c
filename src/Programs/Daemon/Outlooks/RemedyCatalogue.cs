using System.Diagnostics;
using System.Globalization;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Requests;
using Membership.ResourceTypes;

namespace Membership.Daemon.Outlooks;

/// <summary>The wording and the command of each remedy. It decides nothing: the cores choose the remedies.</summary>
/// <param name="nameOf">Returns a node's name in the form that commands accept.</param>
/// <param name="resources">The resources that remedies may concern.</param>
/// <param name="getMissingSince">Returns since when the cluster has waited for a node, or null if it does not.</param>
internal sealed class RemedyCatalogue(
    Func<NodeId, string> nameOf, IReadOnlyList<ResourceStatus> resources, Func<NodeId, DateTimeOffset?> getMissingSince)
{
    public const string RestartKeeperCommand = "systemctl restart membership-keeper";

    private const string SplitBrain = "otherwise it causes split brain";

    /// <inheritdoc cref="FailoverState.Overridden"/>
    public IReadOnlyList<NodeId> Overridden { get; init; } = [];

    /// <summary>The absent nodes for which a resource needs the proof that they are off.</summary>
    public IReadOnlyList<NodeId> Awaited { get; init; } = [];

    private Dictionary<string, ResourceStatus> Resources => field ??= resources.ToDictionary(static each => each.Spec.Name);

    private ColocationGroups Groups => field ??= new ColocationGroups(resources);

    public V1.Remedy Describe(Remedy remedy)
    {
        var (name, node) = (remedy.Resource, remedy.Node is { } id ? nameOf(id) : "");
        var (resource, absent) = (Resources.GetValueOrDefault(name), NameListFormatter.Join([.. remedy.Absent.Select(nameOf)]));
        var (unit, areOff) = (FindUnit(resource), $"{absent} {(remedy.Absent.Count == 1 ? "is" : "are")} powered off");
        var show = $"mbr resource show {name}";
        var described = remedy.Kind switch
        {
            RemedyKind.BringOnline => Do($"End the standby of {node}", $"mbr node online {node}"),
            RemedyKind.RestartKeeper =>
                Do($"Start or restart the keeper on {node}, and unmask its unit first if it is masked", RestartKeeperCommand, node),
            RemedyKind.StartResource when FindRepairNode(resource) is { } diskNode =>
                Do($"{DescribeRepair(unit, nameOf(diskNode))}. Then start {name}", $"mbr resource start {name}"),
            RemedyKind.StartResource => Do($"Start {name}", $"mbr resource start {name}"),
            RemedyKind.EnableServer => Do($"Enable a server of {name}", $"mbr balancer enable {name} {remedy.Argument}"),
            RemedyKind.StopUnmanaged => Do(
                $"Stop {name} on {node}, and disable its automatic start there",
                unit is not null ? $"systemctl disable --now {unit}"
                : resource?.Spec.Replication is null ? $"mbr resource stop {name} --unmanaged-on {node}"
                : "", node),
            RemedyKind.RepairResource when node.Length == 0 => Do($"Remove what keeps {name} off its nodes", $"mbr why {name}"),
            RemedyKind.RepairResource when unit is not null && FindCause(resource, remedy) == NotReadyCause.UnitMasked =>
                Do("Unmask the systemd unit, then clear the failures", $"systemctl unmask {unit} && mbr resource clear {name}", node),
            RemedyKind.RepairResource when FindRepairNode(resource) is { } diskNode => Do(
                $"First run `mbr resource stop {name}`, which keeps {name} down. {DescribeRepair(unit, nameOf(diskNode))}. Then run "
                + $"`mbr resource start {name}`",
                $"mbr resource stop {name}"),
            RemedyKind.RepairResource => Do(
                (unit is null ? $"Fix the error of {name} on {node}" : $"Fix the cause, which `journalctl -n 20 -u {unit}` shows on {node}")
                + ", then clear the failures",
                $"mbr resource clear {name}"),
            RemedyKind.FreeDisk => Do(
                $"If they repair it, first run `mbr resource stop {name}`, which keeps {name} down. Otherwise it starts by itself once "
                + $"those processes on {node} have ended"),
            RemedyKind.IgnoreDiskUsers => With(
                Do($"Start {name} beside those processes", $"mbr resource clear {name}"), "they do not change its data",
                "if it fails again, its group moves, which ends them"),
            RemedyKind.PrepareNode when unit is not null && FindCause(resource, remedy) == NotReadyCause.UnitMasked =>
                Do("Unmask the systemd unit", $"systemctl unmask {unit}", node),
            RemedyKind.PrepareNode => Do($"{DescribePreparation(resource, remedy)} on {node}"),
            RemedyKind.RepairProbedService => Do($"Repair what the probes of {name} check on {node}"),
            RemedyKind.RepairStatusQuery => Do(
                $"Repair the probe of {name} on {node}, whose error is in the keeper's log", "journalctl -n 20 -u membership-keeper", node),
            RemedyKind.FinishUpgrade => Do(
                $"Finish the package upgrade on {node}: answer its question, or complete it if it was interrupted", "dpkg --audit", node),
            RemedyKind.RepairStop => Do($"Remove what keeps {name} from stopping on {node}; the keeper keeps trying"),
            RemedyKind.RepairCopy => Do($"Repair the copy of {name} on {node}", show),
            RemedyKind.RepairReplication => Do($"Check the disks of {name} and the replication link from {node}", show),
            RemedyKind.RepairServers => Do($"Repair a server of {name}", $"mbr balancer show {name}"),
            RemedyKind.RepairDisk =>
                Do($"Repair the disk of the state directory on {(node.Length > 0 ? node : "this node")}", "dmesg --level err,warn", node),
            RemedyKind.StartWitness =>
                Do("Start membership-witness on its host, upgrade it if it is too old, or repair the network path to it"),
            RemedyKind.BringBack when remedy.Absent.Any(Overridden.Contains) => With(
                Do($"Reinstall {absent}", $"mbr cluster invite --node {node}"), "the old state directory has been deleted", SplitBrain),
            RemedyKind.BringBack => Do(
                $"Bring {absent} back: repair the host or its network if necessary, and start the daemon", "systemctl start membershipd",
                node),
            RemedyKind.UpgradeNodes => Do("Run the same release and configuration on all nodes", "mbr doctor"),
            RemedyKind.Release => With(
                Do($"Release the hold on {name}", $"mbr resource release {name}{(IsHeldWithOthers(resource) ? " --group" : "")}"),
                "its maintenance is finished"),
            RemedyKind.Hold => With(
                Do($"Prevent the fencing of {node} with a hold", $"mbr resource hold {name}"), "", $"{name} does not start elsewhere"),
            RemedyKind.ChoosePrimary => Do(
                node.Length > 0 ? "Choose the first primary" : "When all copies run, choose the first primary",
                $"mbr resource promote {name} {(node.Length > 0 ? node : "NODE")}"),
            RemedyKind.AllowAnotherNode => Do($"Allow {name} another node in the configuration, under only: or apart:", $"mbr why {name}"),
            RemedyKind.MakeRoom => Do("Stop a resource that needs the same capacity, or raise has: of a node"),
            RemedyKind.ResolveConflict => Do($"Correct or remove {name}, or the resource that conflicts with it, in the configuration"),
            RemedyKind.StopCopy => With(
                Do($"Go on without the copy on {node}", $"mbr resource stop {name}@{node}"), "",
                "the other copies are not compared with it"),
            RemedyKind.Fence => With(Do($"Fence {node}", $"mbr fence off {node} --yes {node}"), "", "its host loses power"),
            RemedyKind.SkipProbe => With(
                Do($"Skip the probe on {node}", $"mbr resource start {name} --without {node}"), $"{name} is not running on {node}",
                SplitBrain),
            RemedyKind.ConfirmStopped => With(
                Do("Confirm the stop", $"mbr resource confirm-stopped {name} {node}"), $"{name} is not running on {node}", SplitBrain),
            RemedyKind.ConfirmDown => With(
                Do($"Confirm that {node} is down", $"mbr node confirm-down {node}"), $"{node} is powered off{DescribeReboot(remedy)}",
                SplitBrain),
            RemedyKind.CancelWaitForAll => With(Do($"Stop waiting for {absent}", "mbr quorum cancel-wait-for-all"), areOff, SplitBrain),
            RemedyKind.StateStayedDown => With(
                Do(
                    $"Continue with the copy on {node}",
                    $"mbr resource promote {name} {node}{string.Concat(remedy.Absent.Select(each => $" --stayed-down {nameOf(each)}"))}"),
                $"{name} has not run on {absent} without {node}", "otherwise the copy that returns has diverged"),
            RemedyKind.LowerMinInSync => With(
                Do($"Lower min_in_sync of {name} in the configuration"), "", "writes are acknowledged with fewer copies"),
            RemedyKind.OverrideQuorum => With(
                Do($"Continue without the votes of {absent}", $"mbr quorum set-expected {remedy.Argument}"), $"{areOff} for good",
                "then use `mbr node remove`, and never start such a host with its old state directory, which causes split brain"),
            RemedyKind.LoseWrites => With(
                Do($"Promote the copy on {node}", $"mbr resource promote {name} {node} --lose-writes"), "",
                "acknowledged writes that only other copies have are lost"),
            _ => throw new UnreachableException($"remedy kind {remedy.Kind}"),
        };
        described.Code = OutlookMapper.FormatCode(remedy.Kind);
        return described;
    }

    /// <summary>Returns the node on which a resource must be repaired, or null. An address has no data on its group's disk.</summary>
    public static NodeId? FindRepairNode(ResourceStatus? resource) =>
        resource is { Spec.Capabilities.IsAddress: false } ? resource.RepairNode : null;

    /// <summary>Words the repair of a resource on the node that has its disk.</summary>
    public static string DescribeRepair(string? unit, string node) =>
        $"Fix the cause on {node}, where the disk stays{(unit is null ? "" : $" and `journalctl -n 20 -u {unit}` shows the error")}";

    /// <summary>Quotes the commands for a node whose host does not return. Only a managed cluster can invite a replacement.</summary>
    public static string DescribeRetirement(string node, bool isManaged) =>
        $"{(isManaged ? $"`mbr node replace {node}` or " : "")}`mbr node remove {node}`";

    /// <summary>Returns the systemd unit of a resource, or null if it is of another type.</summary>
    public static string? FindUnit(ResourceStatus? resource) => resource?.Spec.FindSettings<SystemdSettings>()?.Unit;

    private static V1.Remedy Do(string action, string command = "", string on = "") =>
        new() { Text = action, Command = command, On = command.Length > 0 ? on : "" };

    private static V1.Remedy With(V1.Remedy remedy, string precondition, string cost = "") =>
        new(remedy)
        {
            Text = $"{remedy.Text}{(precondition.Length > 0 ? $", only if {precondition}" : "")}{(cost.Length > 0 ? $"; {cost}" : "")}",
            Precondition = precondition,
            Cost = cost,
        };

    private static NotReadyCause? FindCause(ResourceStatus? resource, Remedy remedy) =>
        resource is { LacksCarrier: true } && resource.Owner == remedy.Node ? NotReadyCause.NoCarrier
        : resource is { IsKeeperStateUnwritable: true } && resource.Owner == remedy.Node ? NotReadyCause.StateUnwritable
        : resource?.NotReady.Where(each => each.Node == remedy.Node).Select(static each => (NotReadyCause?)each.Cause).FirstOrDefault();

    private static string DescribePreparation(ResourceStatus? resource, Remedy remedy) => FindCause(resource, remedy) switch
    {
        NotReadyCause.InterfaceMissing or NotReadyCause.NoCarrier => "Check the cable, the switch and the interface",
        NotReadyCause.DeviceMissing => "Attach the device",
        NotReadyCause.SecretMissing => "Restore the missing secret file",
        NotReadyCause.ServiceDown => $"Start or repair the service that {remedy.Resource} checks",
        NotReadyCause.ForwardingOff => "Turn on IP forwarding for all interfaces",
        NotReadyCause.ProbeFails => $"Repair the probe of {remedy.Resource}",
        NotReadyCause.StateUnwritable => "Free space in the keeper's directory (below /run with systemd)",
        _ => "Install the service",
    };

    private bool IsHeldWithOthers(ResourceStatus? resource) =>
        resource is not null && Groups.FindHead(resource) is var head
            && Groups.ListFollowers(head).Append(head).Count(static each => each.IsHeld) > 1;

    /// <summary>
    /// This host has been running since that time. So of two nodes that are partitioned from each other, only one can truthfully be
    /// confirmed down.
    /// </summary>
    private string DescribeReboot(Remedy remedy) => remedy.Node is { } node && getMissingSince(node) is { } time
        ? string.Create(CultureInfo.InvariantCulture, $", or has been rebooted since {time:yyyy-MM-dd HH:mm:ss} UTC")
        : "";
}
