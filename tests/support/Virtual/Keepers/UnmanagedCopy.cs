namespace Membership.Virtual;

/// <summary>A copy of a service that an operator or the boot sequence started.</summary>
/// <param name="Name">The resource name.</param>
/// <param name="StartedAt">The global time of the start.</param>
/// <param name="DaemonGeneration">The number of daemon starts on its host before the copy started.</param>
internal sealed record UnmanagedCopy(string Name, long StartedAt, int DaemonGeneration)
{
    /// <summary>The copy was running before the resource first became exclusive, and no confirmation has covered it since.</summary>
    public bool PrecedesResource { get; set; }

    /// <summary>A probe has reported this copy. Otherwise a table that knows of a copy on the host knows of an earlier one.</summary>
    public bool WasFound { get; set; }

    /// <summary>The last result before the one that found this copy was "inactive".</summary>
    public bool FollowsInactiveResult { get; set; }

    /// <summary>The daemon runs whose table has listed a copy on this host without interruption since before this one was found.</summary>
    public HashSet<(int NodeIndex, int DaemonGeneration)> ObserversOfEarlierCopy { get; } = [];

    /// <summary>
    /// The daemon runs whose resource table must account for this copy, each with the last start number that it had issued until then.
    /// </summary>
    public Dictionary<(int NodeIndex, int DaemonGeneration), (ulong LastStartNumber, string Cause)> RequiredBy { get; } = [];
}
