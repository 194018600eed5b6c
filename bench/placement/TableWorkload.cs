using System.Diagnostics;
using Membership.Failover;
using Membership.Failover.Table;
using Membership.Replication;

namespace Membership.Bench.Placement;

/// <summary>Times the resource table, without replication or keepers.</summary>
internal sealed class TableWorkload
{
    private readonly ResourceSpec[] _resources;
    private readonly ulong _digest;
    private readonly ReportingMember[] _idleMembers;
    private readonly ReportingMember[] _busyMembers;
    private readonly ResourceTable _runningTable;
    private ulong _era = 1;

    /// <summary>Prepares a table in which every resource runs where it was first placed, and every probe has answered.</summary>
    public TableWorkload(ResourceSpec[] resources)
    {
        (_resources, _digest) = (resources, ResourceSpecCodec.Digest(resources));
        _idleMembers = CreateMembers([]);
        var firstPlacement = CreateTable();
        BeginView(firstPlacement, _idleMembers);
        _busyMembers = CreateMembers([.. firstPlacement.Describe(isLive: true).Resources.Select(HoldOnTarget)]);

        _runningTable = CreateTable();
        BeginView(_runningTable, _busyMembers);
        AnswerProbes();
        var running = _runningTable.Describe(isLive: true).Resources.Count(static resource => resource.State == ResourceState.Running);
        if (running != resources.Length) throw new InvalidOperationException($"only {running} of {resources.Length} resources are running");
    }

    /// <summary>Times one ordered operation. Each operation places all resources again and looks for transitions.</summary>
    public TimeSpan MeasureOperation()
    {
        var node = ConstraintLayout.Nodes[0];
        var start = Stopwatch.GetTimestamp();
        _runningTable.Apply(node, new Operation.Standby(node, IsOn: false));
        return Stopwatch.GetElapsedTime(start);
    }

    /// <summary>Times the start of a view in which the members report all resources as running.</summary>
    public TimeSpan MeasureViewChange() => BeginView(_runningTable, _busyMembers);

    /// <summary>Times the start of a new table's first view, which activates the configuration and places every resource.</summary>
    public TimeSpan MeasureFirstView() => BeginView(CreateTable(), _idleMembers);

    private ResourceTable CreateTable()
    {
        var table = new ResourceTable();
        table.AddConfiguration(_digest, _resources);
        return table;
    }

    private TimeSpan BeginView(ResourceTable table, ReportingMember[] members)
    {
        table.Position = new LogPosition(_era++, 0);
        var start = Stopwatch.GetTimestamp();
        table.BeginView(table.Position, members, earlierLeasesExpired: true);
        return Stopwatch.GetElapsedTime(start);
    }

    private void AnswerProbes()
    {
        foreach (var (node, _, report) in _busyMembers)
        {
            string[] inactive = [.. _resources.Select(static spec => spec.Name).Except(report.Held.Select(static held => held.Name))];
            _runningTable.Apply(node, new Operation.ProbeReport(_runningTable.Position, inactive, []));
        }
    }

    private ReportingMember[] CreateMembers(HeldResource[] held) =>
    [
        .. ConstraintLayout.Nodes.Select(node => new ReportingMember(
            node, Incarnation: 1,
            new MemberReport(KeeperState.Answering, IsLeaving: false, _digest, Array.FindAll(held, each => each.Node == node))
            {
                KeeperSession = 1,
            })),
    ];

    private static HeldResource HoldOnTarget(ResourceStatus resource)
    {
        var target = resource.Wanted ?? throw new InvalidOperationException($"{resource.Spec.Name} is not placed: {resource.Reason}");
        return new HeldResource(target, resource.Spec.Name, StartNumber: 1, Runs: true) { IsExclusive = resource.Spec.Exclusive };
    }
}
