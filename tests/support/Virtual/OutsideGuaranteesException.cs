namespace Membership.Virtual;

/// <summary>
/// Thrown when a run reaches a state for which older protocol versions give no guarantee and which cannot be repaired. The rest of the run
/// would prove nothing.
/// </summary>
public sealed class OutsideGuaranteesException(string message) : Exception(message);
