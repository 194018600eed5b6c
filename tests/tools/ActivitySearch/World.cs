using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>One state of the model. Only <see cref="Model.Apply"/> changes a world, and only its own new copy.</summary>
public sealed class World
{
    private readonly Definition?[] _definitions;

    internal World(Scenario scenario)
    {
        (Scenario, Voters) = (scenario, scenario.AllNodes);
        _definitions = [Definition.Of(scenario, isReloaded: false), Definition.Of(scenario, isReloaded: true)];
        var empty = new TableVersion(new ActivityTable(), isReloaded: false, image: null);
        Hosts = [.. NodeSets.Enumerate(scenario.AllNodes).Select(_ => new Host(empty))];
    }

    internal Scenario Scenario { get; }

    internal Budget Budget { get; set; }

    internal Host[] Hosts { get; private set; }

    internal ulong LastEra { get; set; }

    internal int Voters { get; set; }

    /// <summary>The configuration files have been changed.</summary>
    internal bool IsReloaded { get; set; }

    /// <summary>A hold has been acknowledged to the operator, and not released.</summary>
    internal bool IsHoldInForce { get; set; }

    internal string? Violation { get; set; }

    /// <summary>The definition in the configuration files.</summary>
    internal Definition? Configured => GetDefinition(IsReloaded);

    internal Definition? GetDefinition(bool isReloaded) => _definitions[isReloaded ? 1 : 0];

    internal World Clone()
    {
        var clone = (World)MemberwiseClone();
        clone.Hosts = Array.ConvertAll(Hosts, static host => host.Clone());
        return clone;
    }

    /// <summary>Applies one operation to the table of a node's view.</summary>
    internal void Order(int node, Action<ActivityTable> operation, bool isReload = false)
    {
        var before = Hosts[node].TableVersion;
        var table = before.Table.Copy();
        table.Position = table.Position with { Step = table.Position.Step + 1 };
        operation(table);
        Publish(Hosts[node].View, table, before.IsReloaded || isReload, before.Image);
    }

    /// <summary>Gives a table to the members of a view, and to those of their disks that keep up.</summary>
    internal void Publish(int view, ActivityTable table, bool isReloaded, DiskImage? earlier)
    {
        table.DropInactiveRemovedInstances();
        var isDiskNeeded = Budget.CanReadDisk || Array.Exists(Hosts, static host => host.HasDeparted || host.HasAnnouncedRestart);
        var image = isDiskNeeded ? new DiskImage(table, isReloaded, isDurable: true) : null;
        if (earlier is not null && image?.HasSameContent(earlier) == true) image = earlier;
        var version = new TableVersion(table, isReloaded, image);
        foreach (var member in NodeSets.Enumerate(view))
        {
            var host = Hosts[member];
            host.TableVersion = version;
            if (image is null) host.StalledDisk = null;
            else if (host.StalledDisk == image) host.StalledAt = table.Position;
            var isSilent = host.IsFrozen || Array.Exists(host.Outbox, static report => report.Kind == ReportKind.Inventory);
            if (isSilent && table.Nodes.RunsNoResources(NodeSets.Id(member))) Relabel(member, Copy.Covered, Copy.Due);
        }
    }

    /// <summary>Returns true if what a node's view applies now reaches all its members and their disks.</summary>
    internal bool IsSound(int node)
    {
        foreach (var member in NodeSets.Enumerate(Hosts[node].View))
        {
            if (Hosts[member].StalledDisk is not null) return false;
        }

        return Hosts[node].IsActive;
    }

    internal void Relabel(int node, Copy from, Copy to)
    {
        foreach (ref var copy in Hosts[node].Copies)
        {
            if (copy == from) copy = to;
        }
    }

    /// <summary>Brings the unmanaged copies on a node under the guarantee.</summary>
    internal void Cover(int node)
    {
        Relabel(node, Copy.Unnoticed, GetCoverage(node));
        Relabel(node, Copy.Due, GetCoverage(node));
    }

    /// <summary>What one of two nodes learns in a view of its own cannot bind the other one before they meet.</summary>
    internal Copy GetCoverage(int node) =>
        Hosts.Length == 2 && (Hosts[1 - node].HasMissedView || Hosts[1 - node].SuspectsOther) ? Copy.Due : Copy.Covered;
}
