namespace Membership.Dlm;

/// <summary>The numbers behind the lock metrics.</summary>
/// <param name="Holders">The granted requests in the cluster, except those that wait for a conversion.</param>
/// <param name="Waiters">The requests in the cluster that wait for a grant or a conversion.</param>
/// <param name="Grants">The grants that this node has reported to its clients.</param>
/// <param name="Expiries">The sessions of this node whose ordinary lease has expired and which ended while they held locks.</param>
public readonly record struct LockStatistics(int Holders, int Waiters, long Grants, long Expiries);
