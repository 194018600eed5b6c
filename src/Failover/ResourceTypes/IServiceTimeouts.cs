namespace Membership.ResourceTypes;

/// <summary>The interval and the time limits of a resource type that has its own status query, in milliseconds.</summary>
public interface IServiceTimeouts
{
    /// <summary>The interval between status queries.</summary>
    int CheckIntervalMs { get; }

    /// <summary>The time after which a status query counts as failed.</summary>
    int CheckTimeoutMs { get; }

    /// <summary>The time within which the service must be running, or the start has failed.</summary>
    int StartTimeoutMs { get; }
}
