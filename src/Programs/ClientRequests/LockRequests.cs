using System.Text;
using Google.Protobuf.Collections;
using Membership.Dlm;
using Proto = Membership.V1;

namespace Membership.Requests;

/// <summary>Validates clients' lock requests and converts them to lock operations.</summary>
public static class LockRequests
{
    /// <summary>
    /// Returns the reason that a request is invalid, or null if it is valid. Only this request is refused; the client keeps its other
    /// locks.
    /// </summary>
    public static string? Validate(Proto.HoldRequest request) => request.MessageCase switch
    {
        Proto.HoldRequest.MessageOneofCase.Acquire => Validate(request.Acquire),
        Proto.HoldRequest.MessageOneofCase.AcquireAll => Validate(request.AcquireAll.Locks),
        Proto.HoldRequest.MessageOneofCase.Convert => Validate(request.Convert.Request, request.Convert.Mode),
        Proto.HoldRequest.MessageOneofCase.Write when request.Write.Value.Length > LockOperation.ValueBytesMax =>
            $"a lock value can have at most {LockOperation.ValueBytesMax} bytes; this one has {request.Write.Value.Length}",
        Proto.HoldRequest.MessageOneofCase.Restore => request.Restore.Locks
            .Select(static claim => Validate(claim.Lock ?? new Proto.LockAcquire())).FirstOrDefault(static error => error is not null),
        _ => null,
    };

    /// <summary>Returns the request number of the lock that a request refers to; 0 if it refers to none or to several.</summary>
    public static ulong RequestNumberOf(Proto.HoldRequest request) =>
        request.Acquire?.Request ?? request.Convert?.Request ?? request.Write?.Request ?? 0;

    public static LockOperation.Acquire ToOperation(uint session, Proto.LockAcquire request) =>
        new(
            session, request.Request, request.Name, ToLockMode(request.Mode), !request.NoWait, request.Keeps,
            (ushort)Math.Max(request.Slots, 1), request.Besides);

    public static LockOperation.Convert ToOperation(uint session, Proto.LockConvert request) =>
        new(session, request.Request, ToLockMode(request.Mode), !request.NoWait);

    public static LockClaim ToClaim(Proto.LockClaim claim) =>
        new(claim.Lock.Request, claim.Lock.Name, ToLockMode(claim.Lock.Mode), (ushort)Math.Max(claim.Lock.Slots, 1), claim.Token);

    /// <summary>Converts the request of a watch to that of a listing. Returns null if the name or the prefix is invalid.</summary>
    public static Proto.ListLocksRequest? ToListRequest(Proto.WatchLockRequest watch) =>
        LockOperation.IsValidName(watch.Name.Length > 0 ? watch.Name : watch.Prefix)
            ? new Proto.ListLocksRequest { Name = watch.Name, Prefix = watch.Prefix }
            : null;

    private static string? Validate(RepeatedField<Proto.LockAcquire> locks)
    {
        if (locks.Count is 0 or > LockOperation.BatchLocksMax)
            return $"a request must contain 1 to {LockOperation.BatchLocksMax} locks; this one has {locks.Count}";
        return locks.Select(Validate).FirstOrDefault(static error => error is not null)
            ?? (locks.DistinctBy(static one => one.Request).Count() < locks.Count ? "two of the locks have the same request number" : null);
    }

    private static string? Validate(Proto.LockAcquire request)
    {
        if (Validate(request.Request, request.Mode) is { } error) return error;
        if (!LockOperation.IsValidName(request.Name))
            return $"a lock name must have 1 to {LockOperation.NameBytesMax} bytes of UTF-8; "
                + $"this one has {Encoding.UTF8.GetByteCount(request.Name)}";
        if (request.Slots > ushort.MaxValue) return $"a lock can have at most {ushort.MaxValue} slots; {request.Slots} were requested";
        return request.Slots > 1 && ToLockMode(request.Mode) != LockMode.Exclusive ? "only EXCLUSIVE locks can have slots" : null;
    }

    private static string? Validate(ulong number, Proto.LockMode mode)
    {
        if (number == 0) return "a lock request needs a unique request number, starting at 1";
        return LockProtoConverter.FromProto(mode) is null ? $"unknown lock mode {(int)mode}" : null;
    }

    private static LockMode ToLockMode(Proto.LockMode mode) => LockProtoConverter.FromProto(mode)!.Value;   // already validated
}
