namespace Membership.KeeperContract;

/// <summary>A resource whose new settings did not pass their trial on one node.</summary>
/// <param name="Reason">A clause for the operator, without secrets.</param>
public sealed record FailedTrial(string Name, string Reason);
