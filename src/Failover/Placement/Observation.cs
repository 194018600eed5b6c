namespace Membership.Failover;

/// <summary>The latest observed state of an instance on one node, from a health check or a probe.</summary>
internal enum Observation : byte
{
    /// <summary>There is no definite answer, or the instance is starting, stopping or failing its check.</summary>
    Unknown,

    Inactive,

    Active,
}
