using Google.Protobuf;
using Membership.Dlm;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Converts lock modes and lock states to and from their protobuf form.</summary>
internal static class ProtoLocks
{
    /// <summary>The upper bits of a request number that mark it as a leader election candidacy. See LockAcquire.request in locks.proto.</summary>
    private const ulong ElectionMark = 0xE1EC70;
    private const int ElectionMarkShift = 40;

    public static Proto.LockMode Of(LockMode mode) => (Proto.LockMode)((int)mode + 1);

    public static Proto.LockMode Of(LockMode? mode) => mode is { } known ? Of(known) : Proto.LockMode.Unspecified;

    /// <summary>Converts a protobuf lock mode. Returns null if the value is unknown.</summary>
    public static LockMode? Read(Proto.LockMode mode) => mode switch
    {
        Proto.LockMode.Unspecified => LockMode.Exclusive,
        > Proto.LockMode.Unspecified and <= Proto.LockMode.Exclusive => (LockMode)((int)mode - 1),
        _ => null,
    };

    /// <summary>Converts the state of one lock, with all its holders and waiters.</summary>
    public static Proto.LockStatus Of(LockState state)
    {
        var status = new Proto.LockStatus { Name = state.Name, Value = ByteString.CopyFrom(state.Value), InDoubt = state.IsInDoubt };
        foreach (var line in state.Lines)
        {
            var place = new Proto.LockPlace { Node = line.Session.Node.Value, Session = line.Session.Number, Mode = Of(line.Held ?? line.Wanted), Token = line.Token, Lost = line.IsLost, Slots = (uint)line.Slots, Keeps = line.MayBeKept };
            place.Election = line.Request >> ElectionMarkShift == ElectionMark;
            if (line.Held is not null) place.Wants = Of(line.Wanted);
            (line.Held is null ? status.Waiting : status.Holders).Add(place);
        }

        return status;
    }
}
