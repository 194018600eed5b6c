using System.Runtime.CompilerServices;
using Membership.Replication;

namespace Membership.ActivitySearch;

/// <summary>Whether a service really runs on a host, and whether the guarantee covers that copy.</summary>
internal enum Copy : byte
{
    None,

    /// <summary>The keeper has started or adopted it.</summary>
    Managed,

    /// <summary>Started outside the cluster's control, and nothing has obliged the cluster to probe since.</summary>
    Unnoticed,

    /// <summary>Covered once the others hear from this node: its daemon or keeper has started since, or it was in a view alone.</summary>
    Due,

    /// <summary>Unmanaged, and covered by the guarantee.</summary>
    Covered,
}

/// <summary>Why the other nodes may assume that nothing is started on a host, until they meet it again.</summary>
internal enum WriteOff : byte
{
    None,
    Departed,
    ConfirmedDown,
}

internal enum ReportKind : byte
{
    Running,
    Ended,
    Exclusivity,
    Inventory,
    KeeperMissing,
}

/// <summary>One value for each of the two instance names, or for each of the two services.</summary>
[InlineArray(2)]
internal struct Pair<T>
{
    private T _first;
}

/// <summary>A keeper's record of an instance. Number 0 means that it holds nothing.</summary>
internal readonly record struct Holding(ulong Number, int Service, bool IsExclusive, bool HasLeaseEnded)
{
    public bool Exists => Number != 0;
}

/// <summary>An operation that a daemon has submitted about its keeper, with the records that it concerns.</summary>
internal sealed record Report(ReportKind Kind, Pair<Holding> Holdings, uint Session = 0);

/// <summary>A probe in flight, with what it saw when it began.</summary>
internal sealed record PendingProbe(LogPosition BeganAt, int Instance, int Service, bool IsActive);

/// <summary>A confirmation or a departure that a host remembers. The absence id is 0 while the departed node is still a member.</summary>
internal sealed record RememberedEvidence(WriteOff Kind, int Node, ulong AbsenceId);

/// <summary>The truth about one node. A daemon that has ended is replaced at once by one that is in no view yet.</summary>
internal sealed class Host(TableVersion version)
{
    public Pair<Holding> Holdings;
    public Pair<Copy> Copies;

    public bool IsOff { get; set; }

    public WriteOff WriteOff { get; set; }

    public ulong Incarnation { get; set; } = 1;

    public TableVersion TableVersion { get; set; } = version;

    /// <summary>The members of the daemon's primary view; 0 if it is in none.</summary>
    public int View { get; set; }

    /// <summary>The view is breaking up: it still applies operations, but nothing is started or acknowledged.</summary>
    public bool IsTransitional { get; set; }

    /// <summary>What a stalled disk has; null while the disk keeps up with the table.</summary>
    public DiskImage? StalledDisk { get; set; }

    /// <summary>The position up to which a stalled disk has acknowledged the table.</summary>
    public LogPosition StalledAt { get; set; }

    public bool IsLagging { get; set; }

    public Report[] Outbox { get; set; } = [];

    public PendingProbe? Probe { get; set; }

    public RememberedEvidence? Evidence { get; set; }

    /// <summary>The last grant that this daemon has carried out or declined.</summary>
    public ulong LastOrdered { get; set; }

    public bool HasDeparted { get; set; }

    public bool HasAnnouncedRestart { get; set; }

    public bool IsFrozen { get; set; }

    public uint Session { get; set; }

    /// <summary>The keeper's inventory has reached a table in this daemon run, so the daemon renews the lease.</summary>
    public bool Renews { get; set; }

    /// <summary>The incarnation that gave the keeper a restart lease; 0 if it has an ordinary lease.</summary>
    public ulong ExtendedBy { get; set; }

    /// <summary>The other of two nodes has been in a primary view alone since they met or, with a witness, since this one was.</summary>
    public bool HasMissedView { get; set; }

    /// <summary>The quorum layer lists the other of two nodes as possibly active.</summary>
    public bool SuspectsOther { get; set; }

    public DiskImage? Disk => StalledDisk ?? TableVersion.Image;

    public bool IsActive => View != 0 && !IsTransitional;

    public Host Clone() => (Host)MemberwiseClone();
}
