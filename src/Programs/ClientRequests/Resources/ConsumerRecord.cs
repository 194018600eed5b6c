namespace Membership.Requests;

/// <summary>A persisted record of a resource that a client was asked to start, which the next daemon run needs for recovery.</summary>
/// <param name="Name">The name of the resource.</param>
/// <param name="Hold">The number that identifies this start of the resource.</param>
/// <param name="StopTimeoutMs">The resource's stop timeout, in milliseconds.</param>
public sealed record ConsumerRecord(string Name, ulong Hold, long StopTimeoutMs);
