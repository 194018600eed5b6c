namespace Membership.AspNetCore.Caching;

/// <summary>The settings of a distributed cache. They are named options, with the name of the cache.</summary>
public sealed class MembershipCacheOptions
{
    internal const long SizeLimitMin = 2 << 20;

    /// <summary>
    /// The bytes that the entries may occupy in each instance. Default 128 MiB, at least 2 MiB. An entry counts its value, two bytes for
    /// each character of its key, and 320 bytes. Each write evicts down to the limit of its own instance.
    /// </summary>
    public long SizeLimit { get; set; } = 128 << 20;

    /// <summary>How long a call waits for the cluster before it throws. Default 5 s, at most a day.</summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long to wait while all instances that hold the cache are absent and no parked copy is in reach, before it starts empty.
    /// Default 30 s. A shorter time gives up the entries of an instance that is only paused.
    /// </summary>
    public TimeSpan AbandonAfter { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Writes wait while fewer instances hold the cache. Default 1, at most 16. With 2, the crash of one loses nothing.</summary>
    public int MinimumReplicas { get; set; } = 1;
}
