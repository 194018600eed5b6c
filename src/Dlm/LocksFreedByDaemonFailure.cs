using Membership.Links;

namespace Membership.Dlm;

/// <summary>Describes the locks that were released because their clients' daemon failed.</summary>
/// <param name="Node">The node that the clients were connected to.</param>
/// <param name="Count">The number of locks released.</param>
/// <param name="Names">The first few lock names, in ascending order; empty if there were too many locks to scan.</param>
public sealed record LocksFreedByDaemonFailure(NodeId Node, int Count, IReadOnlyList<string> Names);
