using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>One version of the real table. It is never changed, so hosts and worlds share it.</summary>
/// <param name="table">The table.</param>
/// <param name="isReloaded">The table has the configuration after the reload.</param>
/// <param name="image">Its durable part, as of the position at which that last changed; null if no disk will be read again.</param>
/// <param name="isFromDisk">A new daemon has read it from its disk.</param>
internal sealed class TableVersion(ActivityTable table, bool isReloaded, DiskImage? image, bool isFromDisk = false)
{
    public ActivityTable Table => table;

    public bool IsReloaded => isReloaded;

    public DiskImage? Image => image;

    public bool IsFromDisk => isFromDisk;

    public TableSummary Summary => field ??= new TableSummary(this);

    public InstanceActivity? Find(int instance) => table.Find(Definition.Names[instance]);

    /// <summary>Orders tables as the state exchange does: by position, and a live table before one from a disk.</summary>
    public bool IsNewerThan(TableVersion other) =>
        table.Position == other.Table.Position ? other.IsFromDisk && !isFromDisk : table.Position.IsAfter(other.Table.Position);
}
