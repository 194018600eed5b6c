namespace Membership.Keeper;

/// <summary>Thrown when an operation on a resource fails. The message is shown to the operator.</summary>
internal sealed class ResourceException(string reason) : Exception(reason);
