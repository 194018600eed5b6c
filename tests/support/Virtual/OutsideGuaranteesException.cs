namespace Membership.Virtual;

/// <summary>Thrown when a run reaches a state that only an operator can repair. The rest of the run would prove nothing.</summary>
public sealed class OutsideGuaranteesException(string message) : Exception(message);
