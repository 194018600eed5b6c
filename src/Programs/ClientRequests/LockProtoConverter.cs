using Membership.Dlm;
using Proto = Membership.V1;

namespace Membership.Requests;

/// <summary>Converts lock modes and the states of leases to and from their protobuf form.</summary>
public static class LockProtoConverter
{
    /// <summary>
    /// The upper bits of a request number that mark it as a leader election candidacy. See LockAcquire.request in locks.proto.
    /// </summary>
    private const ulong ElectionRequestPrefix = 0xE1EC70;
    private const int ElectionRequestPrefixShift = 40;

    /// <summary>Returns whether a request number marks a candidacy in a leader election.</summary>
    public static bool IsElection(ulong request) => request >> ElectionRequestPrefixShift == ElectionRequestPrefix;

    public static Proto.LockMode ToProto(LockMode mode) => (Proto.LockMode)((int)mode + 1);

    public static Proto.LockMode ToProto(LockMode? mode) => mode is { } known ? ToProto(known) : Proto.LockMode.Unspecified;

    /// <summary>Converts a protobuf lock mode. Returns null if the value is unknown.</summary>
    public static LockMode? FromProto(Proto.LockMode mode) => mode switch
    {
        Proto.LockMode.Unspecified => LockMode.Exclusive,
        > Proto.LockMode.Unspecified and <= Proto.LockMode.Exclusive => (LockMode)((int)mode - 1),
        _ => null,
    };

    public static Proto.LockCoverage ToCoverage(ChosenLeaseState state) => state switch
    {
        ChosenLeaseState.NotChosen => Proto.LockCoverage.Unspecified,
        ChosenLeaseState.Pending => Proto.LockCoverage.Pending,
        ChosenLeaseState.Valid => Proto.LockCoverage.Covered,
        _ => Proto.LockCoverage.Unavailable,
    };

    /// <summary>Says why a client does not get its chosen lease. Empty if it does, or will in a moment.</summary>
    public static string DescribeLack(ChosenLeaseState state) => state switch
    {
        ChosenLeaseState.TooFewNodes => "the absent nodes could form a quorum that does not know of the lease",
        ChosenLeaseState.LimitReached => "the cluster has reached its limit of clients with a long lease",
        _ => "",
    };
}
