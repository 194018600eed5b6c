namespace Membership.ResourceTypes;

/// <summary>The defaults that several resource types share, in milliseconds.</summary>
public static class ResourceDefaults
{
    /// <summary>The interval between status queries, and the time limit of one.</summary>
    public const int CheckIntervalMs = 10_000;

    public const int StartTimeoutMs = 60_000;

    public const int StopTimeoutMs = 60_000;

    /// <summary>The longest default timeout that a resource takes from its systemd unit.</summary>
    public static readonly TimeSpan UnitTimeoutMax = TimeSpan.FromMinutes(15);
}
