namespace Membership.Failover;

/// <summary>What a keeper last saw of an instance on its host, by a health check or by a probe.</summary>
internal enum Observation : byte
{
    /// <summary>There is no definite answer, or the instance is starting, stopping or failing its check.</summary>
    Unknown,

    Inactive,

    Active,
}
