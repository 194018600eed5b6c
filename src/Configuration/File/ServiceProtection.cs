namespace Membership.Configuration;

/// <summary>The services whose exclusivity the file leaves to the cluster, apart from those that are protected by default.</summary>
/// <param name="WithoutProof">These are ordinary only because one of their nodes has neither a fence device nor a watchdog.</param>
/// <param name="InPair">These are exclusive because they run in two-node mode with fencing.</param>
public sealed record ServiceProtection(IReadOnlyList<OrdinaryService> WithoutProof, IReadOnlyList<string> InPair)
{
    public static ServiceProtection None { get; } = new([], []);
}

/// <summary>A service that is not exclusive.</summary>
/// <param name="KillAfter">The value of <c>health.kill_after</c>, or null if there is no such limit.</param>
public sealed record OrdinaryService(string Name, TimeSpan? KillAfter);
