namespace Membership.Configuration;

/// <summary>The ways in which a resource's settings can destroy a file system.</summary>
public enum HazardKind
{
    /// <summary>Another node starts to write to the disk without waiting for fencing.</summary>
    NotExclusive,

    /// <summary>Several copies write to a disk that is made for one node.</summary>
    SeveralWriters,

    /// <summary>Read-only mounts on several nodes each replay the journal.</summary>
    JournalReplay,

    /// <summary>A cluster file system is mounted without the lock manager.</summary>
    NoLocking,

    /// <summary>DRBD does not flush a volatile write cache.</summary>
    NoFlushes,

    /// <summary>The copies of an agent with roles run without them.</summary>
    NoRoles,
}

/// <summary>A setting of a resource that can destroy a file system. It is refused when it is new, but never prevents a start.</summary>
/// <param name="Resource">The resource's name in the file.</param>
/// <param name="Subject">The device, agent or script, which tells a new hazard of a resource from one that it had before.</param>
/// <param name="Text">The description, as a sentence predicate whose subject is the resource, without a full stop.</param>
/// <param name="Remedy">The change that ends the hazard, in full sentences.</param>
public sealed record DataHazard(string Resource, HazardKind Kind, string Subject, string Text, string Remedy)
{
    /// <summary>Equal for two hazards if a change has left the danger as it was.</summary>
    public (string Resource, HazardKind Kind, string Subject) Identity => (Resource, Kind, Subject);

    /// <summary>The description and the remedy, in full sentences.</summary>
    public string Message => $"{Resource} {Text}. {Remedy}";
}
