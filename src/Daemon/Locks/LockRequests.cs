using System.Text;
using Google.Protobuf.Collections;
using Membership.Dlm;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Validates clients' lock requests and converts them to lock operations.</summary>
internal static class LockRequests
{
    /// <summary>Returns the reason that a request is invalid, or null if it is valid. Only this request is refused; the client keeps its other locks.</summary>
    public static string? Mistake(Proto.HoldRequest request) => request.MessageCase switch
    {
        Proto.HoldRequest.MessageOneofCase.Acquire => Mistake(request.Acquire),
        Proto.HoldRequest.MessageOneofCase.AcquireAll => Mistake(request.AcquireAll.Locks),
        Proto.HoldRequest.MessageOneofCase.Convert => Mistake(request.Convert.Request, request.Convert.Mode),
        Proto.HoldRequest.MessageOneofCase.Write when request.Write.Value.Length > LockOperation.ValueBytesMax => $"a lock value can have at most {LockOperation.ValueBytesMax} bytes; this one has {request.Write.Value.Length}",
        _ => null,
    };

    /// <summary>Returns the request number of the lock that a request refers to; 0 if it refers to none or to several.</summary>
    public static ulong NumberOf(Proto.HoldRequest request) => request.Acquire?.Request ?? request.Convert?.Request ?? request.Write?.Request ?? 0;

    public static LockOperation.Acquire Read(uint session, Proto.LockAcquire asked) =>
        new(session, asked.Request, asked.Name, Mode(asked.Mode), !asked.NoWait, asked.Keeps, (ushort)Math.Max(asked.Slots, 1), asked.Besides);

    public static LockOperation.Convert Read(uint session, Proto.LockConvert asked) => new(session, asked.Request, Mode(asked.Mode), !asked.NoWait);

    private static string? Mistake(RepeatedField<Proto.LockAcquire> locks)
    {
        if (locks.Count is 0 or > LockOperation.TogetherMax) return $"a request must contain 1 to {LockOperation.TogetherMax} locks; this one has {locks.Count}";
        return locks.Select(Mistake).FirstOrDefault(static mistake => mistake is not null) ?? (locks.DistinctBy(static one => one.Request).Count() < locks.Count ? "two of the locks have the same request number" : null);
    }

    private static string? Mistake(Proto.LockAcquire asked)
    {
        if (Mistake(asked.Request, asked.Mode) is { } mistake) return mistake;
        if (!LockOperation.IsName(asked.Name)) return $"a lock name must have 1 to {LockOperation.NameBytesMax} bytes of UTF-8; this one has {Encoding.UTF8.GetByteCount(asked.Name)}";
        if (asked.Slots > ushort.MaxValue) return $"a lock can have at most {ushort.MaxValue} slots; {asked.Slots} were requested";
        return asked.Slots > 1 && Mode(asked.Mode) != LockMode.Exclusive ? "only EXCLUSIVE locks can have slots" : null;
    }

    private static string? Mistake(ulong number, Proto.LockMode mode)
    {
        if (number == 0) return "a lock request needs a unique request number, starting at 1";
        return ProtoLocks.Read(mode) is null ? $"unknown lock mode {(int)mode}" : null;
    }

    private static LockMode Mode(Proto.LockMode mode) => ProtoLocks.Read(mode)!.Value;   // already validated
}
