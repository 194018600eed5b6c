namespace Membership.Quorum;

/// <summary>The protocol version that added fields to the records and reports of the first release.</summary>
/// <remarks>
/// The shorter encodings still arrive from two sources. One is the state directory of an earlier release. The other is a refused or
/// outdated daemon, which stays in the ring and sends its reports.
/// </remarks>
public static class EarlierEncodings
{
    /// <summary>
    /// Records and replication messages carry their protocol version. The quorum record has the absent nodes and the witness's grant, and
    /// a state report has the announced position.
    /// </summary>
    public const uint Versioned = 1;
}
