using Google.Protobuf.Collections;
using Membership.Dlm;
using Membership.Links;
using Membership.Node;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Applies clients' lock requests to the local node. Must be called on the thread that owns the node.</summary>
internal static class LockHearing
{
    /// <summary>The message for a valid request that is rejected because the node is overloaded.</summary>
    public const string TooManyUnderWay = "too many lock requests are in progress on this node; try again when some have completed";

    /// <summary>The maximum number of locks in one ListLocks response.</summary>
    private const int NamesMax = 1000;

    /// <summary>Handles one validated request. The client receives the result immediately or later as an event.</summary>
    public static void Hear(MembershipNode node, Instant now, INodeEffects effects, uint session, LockProgram program, Proto.HoldRequest request)
    {
        switch (request.MessageCase)
        {
            case Proto.HoldRequest.MessageOneofCase.Ask:
                program.Moves = request.Ask.Moves;
                var left = (node.ExtendLocks(now, session, effects) ?? now) - now;
                program.Tell(new Proto.HoldResponse { Time = new Proto.LockTime { Sent = request.Ask.Sent, RunMs = (uint)Math.Max(left.TotalMilliseconds, 0) } });
                break;
            case Proto.HoldRequest.MessageOneofCase.Acquire: Acquire(node, now, effects, session, program, [request.Acquire]); break;
            case Proto.HoldRequest.MessageOneofCase.AcquireAll: Acquire(node, now, effects, session, program, request.AcquireAll.Locks); break;
            case Proto.HoldRequest.MessageOneofCase.Convert:
                var convert = request.Convert;
                Answer(program, convert.Request, node.ConvertLock(now, session, LockRequests.Read(session, convert), effects));
                break;
            case Proto.HoldRequest.MessageOneofCase.Write when !node.WriteLock(now, session, request.Write.Request, request.Write.Value.ToByteArray(), effects): Answer(program, request.Write.Request, LockAnswer.TooManyUnderWay); break;
            case Proto.HoldRequest.MessageOneofCase.Use: node.UseLock(now, session, request.Use.Request, effects); break;
            case Proto.HoldRequest.MessageOneofCase.Release: node.ReleaseLock(now, session, request.Release.Request, effects); break;
            default: break;   // an unknown request type from a newer client
        }
    }

    /// <summary>Lists one page of the cluster's locks, as this node knows them.</summary>
    public static Proto.ListLocksResponse List(MembershipNode node, Proto.ListLocksRequest request)
    {
        var locks = node.Locks;
        var awaited = node.LocksAwait;
        var isQuorate = locks.IsLive || (node.Quorum.IsQuorate && awaited.Count == 0 && !node.LocksAreBehind);   // the lock table is not synchronized while nobody uses locks
        var answer = new Proto.ListLocksResponse { Quorate = isQuorate, Clear = locks.IsLive ? locks.IsClear : isQuorate, Awaits = { awaited.Select(static node => (uint)node.Value) }, Behind = node.LocksAreBehind };
        var found = request.Name.Length == 0 ? locks.After(request.After).Take(NamesMax + 1).ToList() : locks.Find(request.Name) is { } only ? [only] : [];
        answer.More = found.Count > NamesMax;
        answer.Locks.AddRange(found.Take(NamesMax).Select(ProtoLocks.Of));
        return answer;
    }

    private static void Acquire(MembershipNode node, Instant now, INodeEffects effects, uint session, LockProgram program,
        RepeatedField<Proto.LockAcquire> asked)
    {
        if (asked.Any(static one => one.NoWait) && !node.Quorum.IsQuorate)
        {
            foreach (var one in asked) program.Refuse(one.Request, Proto.LockRefusal.NotQuorate, $"this node cannot grant locks without quorum: {node.Quorum.Reason}");
            return;
        }

        LockOperation.Acquire[] operations = [.. asked.Select(one => LockRequests.Read(session, one))];
        program.ExpectAnswersFor(node.Locks.CountOf(node.Locks.IdOf(session)) + operations.Length);
        var answer = node.AcquireLocks(now, session, operations, effects);
        foreach (var one in asked) Answer(program, one.Request, answer);
    }

    private static void Answer(LockProgram program, ulong request, LockAnswer answer)
    {
        switch (answer)
        {
            case LockAnswer.TooManyUnderWay: program.Refuse(request, Proto.LockRefusal.Limit, TooManyUnderWay); break;
            case LockAnswer.TableFull: program.Refuse(request, Proto.LockRefusal.Limit, $"the cluster has reached its limit of {LockNode.LocksMax} locks; release some locks"); break;
            case LockAnswer.NameFull: program.Refuse(request, Proto.LockRefusal.Limit, $"one of the requested locks has reached its limit of {LockNode.PlacesMax} holders and waiters"); break;
            case LockAnswer.TooManyWait: program.Refuse(request, Proto.LockRefusal.Limit, $"more than {LockNode.WaitsMax} lock requests are waiting; a client that holds a lock cannot request another until fewer are waiting"); break;
            case LockAnswer.TooLarge:
                program.Refuse(request, Proto.LockRefusal.Limit,
                    "the names do not fit into one ring message; request fewer at once, or raise ring.message_max");
                break;
            case LockAnswer.NotHeld: program.Refuse(request, Proto.LockRefusal.Invalid, $"this client does not hold lock {request}; only a granted lock can be converted to another mode"); break;
            case LockAnswer.Converting: program.Refuse(request, Proto.LockRefusal.Invalid, $"lock {request} already has a pending conversion, which stays queued"); break;
            case LockAnswer.NumberInUse: program.Refuse(request, Proto.LockRefusal.Invalid, "this client already uses one of these request numbers for another lock; none of the locks was requested"); break;
            default: break;   // accepted: the result follows when the operation is delivered
        }
    }
}
