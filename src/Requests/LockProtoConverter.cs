using Google.Protobuf;
using Membership.Dlm;
using Proto = Membership.V1;

namespace Membership.Requests;

/// <summary>Converts lock modes and lock states to and from their protobuf form.</summary>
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

    /// <summary>Converts the state of one lock, with all its holders and waiters.</summary>
    public static Proto.LockStatus ToProto(LockState state)
    {
        var status = new Proto.LockStatus { Name = state.Name, Value = ByteString.CopyFrom(state.Value), InDoubt = state.IsInDoubt };
        foreach (var entry in state.Entries)
        {
            var protoEntry = new Proto.LockPlace
            {
                Node = entry.Session.Node.Value,
                Session = entry.Session.Number,
                Mode = ToProto(entry.Held ?? entry.Wanted),
                Token = entry.Token,
                Lost = entry.IsLost,
                Slots = (uint)entry.Slots,
                Keeps = entry.IsCached,
            };
            protoEntry.Election = IsElection(entry.Request);
            if (entry.Held is not null) protoEntry.Wants = ToProto(entry.Wanted);
            (entry.Held is null ? status.Waiting : status.Holders).Add(protoEntry);
        }

        return status;
    }
}
