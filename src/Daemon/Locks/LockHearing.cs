using Google.Protobuf.Collections;
using Membership.Dlm;
using Membership.Links;
using Membership.Node;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Does at a node what its programs say of locks. For the thread that has the node.</summary>
internal static class LockHearing
{
    /// <summary>Why a question is refused that makes sense.</summary>
    public const string TooManyUnderWay = "too many questions of this node are under way; try again when some have their answer";

    /// <summary>Names in one answer.</summary>
    private const int NamesMax = 1000;

    /// <summary>One request without a mistake. What comes of it the program hears, now or later.</summary>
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
            default: break;   // of a newer client
        }
    }

    /// <summary>All locks as a node knows them.</summary>
    public static Proto.ListLocksResponse List(MembershipNode node, Proto.ListLocksRequest request)
    {
        var locks = node.Locks;
        var awaited = node.LocksAwait;
        var isQuorate = locks.IsLive || (node.Quorum.IsQuorate && awaited.Count == 0 && !node.LocksAreBehind);   // while nobody uses locks the members say nothing of them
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
            foreach (var one in asked) program.Refuse(one.Request, Proto.LockRefusal.NotQuorate, $"this node decides nothing about locks now: {node.Quorum.Reason}");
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
            case LockAnswer.TableFull: program.Refuse(request, Proto.LockRefusal.Limit, $"the cluster has {LockNode.LocksMax} locks, as many as it can keep; give some back"); break;
            case LockAnswer.NameFull: program.Refuse(request, Proto.LockRefusal.Limit, $"{LockNode.PlacesMax} programs have or want one of these names, as many as may"); break;
            case LockAnswer.TooManyWait: program.Refuse(request, Proto.LockRefusal.Limit, $"more than {LockNode.WaitsMax} wait for locks: who has one gets no other until there are less"); break;
            case LockAnswer.TooLarge:
                program.Refuse(request, Proto.LockRefusal.Limit,
                    "the names do not fit into one ring message; request fewer at once, or raise ring.message_max");
                break;
            case LockAnswer.NotHeld: program.Refuse(request, Proto.LockRefusal.Invalid, $"this program does not have lock {request}: only one that was granted gets another mode"); break;
            case LockAnswer.Converting: program.Refuse(request, Proto.LockRefusal.Invalid, $"lock {request} waits for another mode already, and goes on waiting"); break;
            case LockAnswer.NumberInUse: program.Refuse(request, Proto.LockRefusal.Invalid, "one of the numbers that were asked for names another lock of this program already; nothing of this question was done"); break;
            default: break;   // the order decides
        }
    }
}
