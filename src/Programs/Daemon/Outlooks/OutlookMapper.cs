using System.Diagnostics;
using System.Text.Json;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Outlooks;

/// <summary>Converts outlooks to API messages, with node names and the time that is left.</summary>
/// <param name="nameOf">Returns a node's name in the form that commands accept.</param>
/// <param name="now">The current time, on the clock of the deadlines.</param>
internal sealed class OutlookMapper(Func<NodeId, string> nameOf, Instant now)
{
    public RemedyCatalogue Remedies { get; init; } = new(nameOf, [], static _ => null);

    /// <summary>The absent nodes have never joined, so nothing suggests that their hosts are dead.</summary>
    public bool IsFirstStart { get; init; }

    public V1.Outlook ToProto(Outlook outlook)
    {
        var mapped = new V1.Outlook
        {
            Kind = outlook switch
            {
                Outlook.Serving => V1.OutlookKind.Serving,
                Outlook.Idle => V1.OutlookKind.Idle,
                Outlook.Until => V1.OutlookKind.Until,
                _ => V1.OutlookKind.Needs,
            },
            Remedies = { outlook.Remedies.Select(Remedies.Describe) },
        };
        var isForOperator = outlook is not Outlook.Until until || until.Deadline < now;
        if (isForOperator && !IsFirstStart && new AbsentHostAdvice(Remedies, nameOf).Describe(outlook.Remedies) is { } bothCases)
            mapped.Remedies[0].Text = bothCases;
        if (outlook is not Outlook.Until(var wait, var deadline)) return mapped;
        var left = deadline - now;
        var time = Units.FormatCoarsely(TimeSpan.FromSeconds(Math.Ceiling(left.Duration().TotalSeconds)));
        (mapped.Step, mapped.LeftMs) = (FormatCode(wait.Step), (long)left.TotalMilliseconds);
        mapped.Text = mapped.LeftMs >= 0
            ? $"{Announce(wait)}: {Name(wait)} ends within {time}"
            : $"Overdue: {Name(wait)} should have ended {time} ago";
        if (mapped is { LeftMs: < 0, Remedies.Count: 0 }) mapped.Remedies.Add(ReadLog(wait));
        return mapped;
    }

    /// <summary>Returns the stable code of a step or a remedy, such as <c>confirm-down</c>.</summary>
    public static string FormatCode<T>(T value)
        where T : struct, Enum => JsonNamingPolicy.KebabCaseLower.ConvertName(value.ToString());

    private V1.Remedy ReadLog(Wait wait)
    {
        var node = wait is { Node: { } id, Resource.Length: > 0 } ? nameOf(id) : "";
        return new V1.Remedy
        {
            Code = "read-log",
            Text = node.Length > 0 ? $"Find the cause in the keeper's log on {node}" : "Find the cause in the daemon's log",
            Command = $"journalctl -n 20 -u {(node.Length > 0 ? "membership-keeper" : "membershipd")}",
            On = node,
        };
    }

    /// <summary>Somebody may be working on a host that is about to lose power.</summary>
    private string Announce(Wait wait) => wait switch
    {
        { Step: WaitStep.FencingDelay, Node: { } node } => $"{nameOf(node)} is about to be fenced, which cuts its power",
        { Step: WaitStep.Fencing, Node: { } node } => $"{nameOf(node)} is being fenced, which cuts its power",
        { Step: WaitStep.Watchdog, Node: { } node } => $"{nameOf(node)} is about to be reset, if it still runs",
        _ => "No action is needed yet",
    };

    private string Name(Wait wait)
    {
        var (name, node) = (wait.Resource, wait.Node is { } id ? nameOf(id) : "the in-sync nodes");
        return wait.Step switch
        {
            WaitStep.Decision => "the wait for the members' next decision",
            WaitStep.Start => $"the start of {name} on {node}",
            WaitStep.Stop => $"the stop of {name} on {node}",
            WaitStep.PackageUpgrade => $"the package upgrade that has stopped {name} on {node}",
            WaitStep.Check => $"the next check of {name} on {node}",
            WaitStep.Probe => $"the probe of {name} on {node}",
            WaitStep.Keeper => $"the wait for the keeper of {node}",
            WaitStep.DaemonRestart => $"the restart of the daemon on {node}",
            WaitStep.Disks => $"the write to the disk of {node}",
            WaitStep.Leases => "the wait for the leases of absent nodes",
            WaitStep.Grace => $"the grace of {node}",
            WaitStep.StopLimit => $"the time that {node} has to stop {name}",
            WaitStep.Watchdog => $"the wait for the watchdog of {node}",
            WaitStep.PowerQuery => $"the query of the fence devices of {node}",
            WaitStep.FencingDelay => $"the wait before the cluster fences {node}",
            WaitStep.Fencing => $"the fencing of {node}",
            WaitStep.Replay => $"the recovery of {name} on {node}",
            WaitStep.CatchUp => $"the wait for the copy of {name} on {node} to catch up",
            WaitStep.RoleChange => $"the change of roles of {name} on {node}",
            WaitStep.WitnessVote => "the wait for the witness's votes",
            WaitStep.StartWait => "the wait for all nodes (start_wait)",
            _ => throw new UnreachableException($"wait step {wait.Step}"),
        };
    }
}
