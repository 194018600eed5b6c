using Membership.Configuration;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Detects nodes on which services cannot start, and reports why.</summary>
internal static class KeeperProblems
{
    private const string RestartCommand = Outlooks.RemedyCatalogue.RestartKeeperCommand;

    /// <summary>Returns the problems with keepers, standby nodes and mismatched resources sections.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        var self = facts.Self.Name;
        if (facts.Keeper is { IsResponding: true, IsFrozen: true })
            yield return new Problem(
                ProblemKind.KeeperMissing, self, ProblemLevel.Critical,
                $"The keeper on {self} is frozen: it is connected but not responding, and its virtual IPs are unreachable.",
                $"Restart membership-keeper on {self}.")
            {
                SuggestedCommand = RestartCommand,
                NodeToRunCommandOn = self,
                IsObservedLocally = true,
            };
        if (facts.Resources?.State is { IsPrimary: true, Resources.Count: > 0 } state)
        {
            bool IsConfigured(NodeId node) => facts.Configuration.FindNode(node) is not null;

            foreach (var node in state.WithoutKeeper.Select(facts.NameOf))
                yield return new Problem(
                    ProblemKind.KeeperMissing, node,
                    $"The keeper on {node} is not responding. No service can start on or move to that node.",
                    $"Start membership-keeper on {node}.")
                { SuggestedCommand = RestartCommand, NodeToRunCommandOn = node };
            foreach (var node in state.Standby.Where(IsConfigured).Select(facts.NameOf))
                yield return new Problem(
                    ProblemKind.Standby, node, $"{node} was put in standby by an operator, so no service starts there.",
                    "Bring the node online to let it run services again.")
                { SuggestedCommand = $"mbr node online {node}" };
            foreach (var node in state.NodesWithUnknownCommands.Where(IsConfigured).Select(facts.NameOf))
                yield return new Problem(
                    ProblemKind.CommandsUnknown, node,
                    $"{node} may have served with the witness while this partition was away. Any stop, hold or standby that it "
                    + "acknowledged then is unknown here, and takes effect when it returns, unless you give a later command here.",
                    $"Bring {node} back. Until then, repeat the commands that must apply here; a later command prevails.");
            foreach (var (node, attributes) in state.Attributes)
            {
                if (attributes.Where(static each => each.IsUnhealthy).Select(static each => each.Name).ToList() is [_, ..] red)
                    yield return new Problem(
                        ProblemKind.NodeUnhealthy, facts.NameOf(node),
                        $"{facts.NameOf(node)} is unhealthy: {NameListFormatter.Join(red)} {(red.Count == 1 ? "is" : "are")} red. "
                        + "Resources avoid it while a healthier node can run them.",
                        AdviseOnHealth(red, facts.NameOf(node)));
            }
        }

        foreach (var problem in DetectResourcesSectionMismatch(facts)) yield return problem;

        if (facts.Keeper is { IsRefused: true })
            yield return new Problem(
                ProblemKind.KeeperVersion, self,
                $"The keeper on {self} is older than release {KeeperHandshake.OldestRelease}, and the daemon cannot use it.",
                $"Restart membership-keeper on {self}. Its services keep running if that happens before their lease ends.")
            { SuggestedCommand = RestartCommand, NodeToRunCommandOn = self, IsObservedLocally = true, MergeKey = "" };
        if (facts.Keeper is { IsResponding: true, Version: { } version } && version != DaemonVersion.Text)
            yield return new Problem(
                ProblemKind.KeeperVersion, self,
                $"The keeper on {self} runs version {Printable.Quote(version)}, but the daemon runs {DaemonVersion.Text}.",
                $"Restart membership-keeper on {self}. Its services keep running.")
            {
                MergeKey = version,
                SuggestedCommand = RestartCommand,
                NodeToRunCommandOn = self,
                IsObservedLocally = true,
            };
        foreach (var finding in facts.Keeper?.ScanWarnings ?? []) yield return CreateScanWarningProblem(finding, self);
    }

    /// <summary>
    /// Reports mismatched resources sections. A section becomes active only when all members have it, and no service runs until the first
    /// one is active.
    /// </summary>
    private static IEnumerable<Problem> DetectResourcesSectionMismatch(ProblemFacts facts)
    {
        if (facts.Resources?.State is not { IsPrimary: true, NodesWithOtherConfiguration: { Count: > 0 } differing } state) return [];
        var method = facts.ConfigurationState.HowToApply;
        return !facts.AwaitsMatchingResources ? differing.Select(node => CreateSectionMismatchProblem(facts.NameOf(node), method))
            :
            [
                CreateSectionMismatchProblem(facts.Configuration.ClusterName, method) with
                {
                    Level = ProblemLevel.Critical,
                    Text = $"No services are running, because the resources sections in the configuration files of "
                        + $"{NameListFormatter.Join([.. differing.Select(facts.NameOf)])} differ."
                },
            ];
    }

    /// <summary>Converts a keeper's finding about a service on its node to a problem. Each node reports its own findings.</summary>
    private static Problem CreateScanWarningProblem(ScanWarning finding, string self)
    {
        var text = $"{finding.Name} on {self}: {finding.Text.TrimEnd('.')}.";
        var problem = finding.Kind switch
        {
            "claimed" => new Problem(
                ProblemKind.AddressConflict, finding.Name, text,
                "Some clients reach the wrong host. Find that host by its MAC address and remove the IP address from it."),
            "checks-fail" => new Problem(
                ProblemKind.ResourceChecksFail, finding.Name, text,
                "Repair the service or what it depends on. The cluster restarts it only when enough checks fail in a row."),
            "check-overdue" => new Problem(
                ProblemKind.ResourceChecksFail, finding.Name, text,
                $"Look for a hung disk or file system on {self}, and check that the service works. The cluster does not act on this."),
            "writes-fail" => new Problem(
                ProblemKind.FileSystemUnwritable, finding.Name, text,
                "Free space, or end the freeze with `fsfreeze --unfreeze`. The cluster does not act, because a move would not help."),
            "hook-failed" => new Problem(
                ProblemKind.HookFailed, $"{finding.Name}:{self}", text,
                $"Check on {self} that the command has done its work, and correct it or its exit code."),
            "manager-silent" => new Problem(
                ProblemKind.ServiceManagerSilent, self, $"{text} No unit or container can start there. Those that run keep running.",
                $"Read the journal of {self}. If systemd does not recover, reset or fence that node."),
            "stops-early" => new Problem(
                ProblemKind.ContainerStopsEarly, finding.Name, $"{text} A reboot would stop it first, and may kill it after 10 s.",
                $"Restart or move it, or put {self} in standby before a reboot."),
            "firewall-drops" => new Problem(
                ProblemKind.FirewallDrops, $"{finding.Name}:{self}", text,
                $"Change the firewall of {self} accordingly, and reload it."),
            "router-mismatch" => new Problem(
                ProblemKind.RouterMismatch, finding.Name, text,
                "Both routers can be the master. Make their settings agree, or give unrelated routers different ids."),
            "router-packets" => new Problem(
                ProblemKind.RouterPackets, $"{finding.Name}:{self}", text,
                $"Fix the reported error, or find the sender on {self} with `tcpdump -e proto 112`."),
            "agent-command-refused" => new Problem(
                ProblemKind.AgentCommandRefused, $"{finding.Name}:{self}", text,
                "The agent needs a Pacemaker feature that is not supported. Check that the resource works, or change its parameters."),
            "agent-probe-failed" => new Problem(
                ProblemKind.AgentProbeFailed, $"{finding.Name}:{self}", text,
                $"Correct the parameters, repair the resource on {self}, or exclude that node with only:. "
                + "An exclusive resource does not start while its state on a node is unknown."),
            _ => new Problem(
                ProblemKind.ServiceStartsAutomatically, $"{finding.Name}:{self}", text,
                $"Disable its automatic start on {self}. Only the cluster should start this service.")
            { MergeKey = finding.Text },
        };
        return problem with { SuggestedCommand = finding.Command, NodeToRunCommandOn = self, IsObservedLocally = true };
    }

    /// <summary>Creates the problem for a node whose configuration file has a different resources section from the active one.</summary>
    public static Problem CreateSectionMismatchProblem(string node, ApplyMethod method) => new(
        ProblemKind.ResourcesSectionMismatch, node,
        $"The resources section in the configuration file of {node} differs from the active configuration.",
        method == ApplyMethod.Apply
            ? "Apply the configuration on the node that has the correct file."
            : "Copy the correct file to all nodes, then reload the configuration.")
    { SuggestedCommand = ApplyAdvice.GetCommand(method), MergeKey = "" };

    private static string AdviseOnHealth(List<string> redAttributes, string node)
    {
        if (redAttributes.Contains(NodeAttribute.DiskHealthName))
            return $"Free up space for the state directory on {node}, or repair its disk. The daemon stops if it cannot write there.";
        return redAttributes.Contains(NodeAttribute.LeaseHealthName)
            ? $"Check the network and the load of {node}, which keeps losing its lease. The attribute ends a minute after the last loss."
            : $"Repair what the health agent has found on {node}. The agent then resets the attribute.";
    }
}
