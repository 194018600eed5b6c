using Membership.Daemon.Reports;
using Membership.Links;
using Membership.Settings;
using Membership.V1;

namespace Membership.Daemon.Configuration;

/// <summary>Tracks which members have opted in to the managed configuration, through their reports. Thread-safe.</summary>
internal sealed class ManagedMembers
{
    private readonly NodeId _self;
    private readonly MemberReports _reports;
    private ManagedNodeReport? _own;

    public ManagedMembers(NodeId self, MemberReports reports)
    {
        (_self, _reports) = (self, reports);
        reports.Writing += report => report.Managed = Volatile.Read(ref _own);
    }

    /// <summary>Returns this node's part of the report, or null if it is not managed.</summary>
    public static ManagedNodeReport? Describe(ManagedDirectory directory) =>
        directory.IsManaged ? new() { BackupUnixMs = directory.ReadBackupDate()?.ToUnixTimeMilliseconds() ?? 0 } : null;

    /// <summary>Sets this node's part, and returns the parts of all managed members, including this node.</summary>
    public IReadOnlyDictionary<NodeId, ManagedNodeReport> Update(ManagedNodeReport? own)
    {
        if (!Equals(Interlocked.Exchange(ref _own, own), own)) _reports.Schedule(isUrgent: false);
        var members = _reports.ReadPart(static report => report.Managed);
        if (own is not null) members[_self] = own;
        return members;
    }
}
