namespace Membership.ResourceTypes;

/// <summary>Thrown when an operation on a resource fails. The message is shown to the operator.</summary>
public sealed class ResourceException(string reason) : Exception(reason);
