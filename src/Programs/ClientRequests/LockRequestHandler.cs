using Google.Protobuf.Collections;
using Membership.Dlm;
using Membership.Links;
using Membership.Node;
using Proto = Membership.V1;

namespace Membership.Requests;

/// <summary>Applies clients' lock requests to the local node. Must be called on the thread that owns the node.</summary>
public static class LockRequestHandler
{
    /// <summary>The message for a valid request that is rejected because the node is overloaded.</summary>
    public const string TooManyInFlightMessage = "too many lock requests are in progress on this node; try again when some have completed";

    /// <summary>Handles one validated request. The client receives the result immediately or later as an event.</summary>
    public static void HandleRequest(
        MembershipNode node, Instant now, INodeEffects effects, uint session, LockClientSession client, Proto.HoldRequest request)
    {
        switch (request.MessageCase)
        {
            case Proto.HoldRequest.MessageOneofCase.Ask: Renew(node, now, effects, session, client, request.Ask); break;
            case Proto.HoldRequest.MessageOneofCase.Acquire: Acquire(node, now, effects, session, client, [request.Acquire]); break;
            case Proto.HoldRequest.MessageOneofCase.AcquireAll:
                Acquire(node, now, effects, session, client, request.AcquireAll.Locks);
                break;
            case Proto.HoldRequest.MessageOneofCase.Convert:
                var convert = request.Convert;
                RefuseIfRejected(
                    client, convert.Request, node.ConvertLock(now, session, LockRequests.ToOperation(session, convert), effects));
                break;
            case Proto.HoldRequest.MessageOneofCase.Write
                when !node.WriteLock(now, session, request.Write.Request, request.Write.Value.ToByteArray(), effects):
                RefuseIfRejected(client, request.Write.Request, LockSubmitResult.TooManyInFlight);
                break;
            case Proto.HoldRequest.MessageOneofCase.Use: node.UseLock(now, session, request.Use.Request, effects); break;
            case Proto.HoldRequest.MessageOneofCase.Release: node.ReleaseLock(now, session, request.Release.Request, effects); break;
            case Proto.HoldRequest.MessageOneofCase.EndRestartLease: node.EndLockReservation(now, session, effects); break;
            case Proto.HoldRequest.MessageOneofCase.Restore:
                node.RestoreLocks(now, session, [.. request.Restore.Locks.Select(LockRequests.ToClaim)], effects);
                break;
            default: break;   // an unknown request type from a newer client
        }
    }

    private static void Renew(
        MembershipNode node, Instant now, INodeEffects effects, uint session, LockClientSession client, Proto.LockAsk ask)
    {
        client.CanMigrate = ask.Moves;
        client.RestartLeaseStart = ask.Reclaims ? ask.Sent : null;
        var left = (node.ExtendLocks(now, session, effects) ?? now) - now;
        var chosen = client.HasChosenLease ? node.ExtendChosenLease(now, session, effects) : default;
        var time = new Proto.LockTime
        {
            Sent = ask.Sent,
            RunMs = (uint)Math.Max(left.TotalMilliseconds, 0),
            ChosenRunMs = (uint)chosen.Duration.TotalMilliseconds,
            ChosenLeaseLack = LockProtoConverter.DescribeLack(chosen.State),
        };
        client.AddNames(time, chosen.State == ChosenLeaseState.Valid ? chosen.Id : null);
        client.Send(new Proto.HoldResponse { Time = time });
    }

    private static void Acquire(MembershipNode node, Instant now, INodeEffects effects, uint session, LockClientSession client,
        RepeatedField<Proto.LockAcquire> requests)
    {
        if (requests.Any(static one => one.NoWait) && !node.Quorum.IsQuorate)
        {
            foreach (var one in requests)
                client.RejectRequest(
                    one.Request, Proto.LockRefusal.NotQuorate, $"this node cannot grant locks without quorum: {node.Quorum.Reason}");
            return;
        }

        for (var i = 0; i < requests.Count; i++)
        {
            if (requests[i].ChecksSlots) WarnOfSlotConflict(node, client, requests[i]);
        }

        LockOperation.Acquire[] operations = [.. requests.Select(one => LockRequests.ToOperation(session, one))];
        client.UpdatePeakLockCount(node.Locks.CountSessionLocks(node.Locks.GetSessionId(session)) + operations.Length);
        var answer = node.AcquireLocks(now, session, operations, effects);
        foreach (var one in requests) RefuseIfRejected(client, one.Request, answer);
    }

    private static void WarnOfSlotConflict(MembershipNode node, LockClientSession client, Proto.LockAcquire request)
    {
        if (node.Locks.FindOtherSlotCount(request.Name, (int)request.Slots) is not { } other) return;
        client.Send(new Proto.HoldResponse
        {
            SlotConflict = new Proto.LockSlotConflict { Name = request.Name, Slots = Math.Max(request.Slots, 1), OtherSlots = (uint)other },
        });
    }

    private static void RefuseIfRejected(LockClientSession client, ulong request, LockSubmitResult answer)
    {
        switch (answer)
        {
            case LockSubmitResult.TooManyInFlight: client.RejectRequest(request, Proto.LockRefusal.Limit, TooManyInFlightMessage); break;
            case LockSubmitResult.TableFull:
                client.RejectRequest(
                    request, Proto.LockRefusal.Limit,
                    $"the cluster has reached its limit of {LockNode.LockEntriesMax} locks; release some locks");
                break;
            case LockSubmitResult.QueueFull:
                client.RejectRequest(
                    request, Proto.LockRefusal.Limit,
                    $"one of the requested locks has reached its limit of {LockNode.EntriesPerLockMax} holders and waiters");
                break;
            case LockSubmitResult.TooManyWaiters:
                client.RejectRequest(
                    request, Proto.LockRefusal.Limit,
                    $"more than {LockNode.WaitersMax} lock requests are waiting; a client that holds a lock cannot request another until "
                    + $"fewer are waiting");
                break;
            case LockSubmitResult.TooLarge:
                client.RejectRequest(request, Proto.LockRefusal.Limit,
                    "the names do not fit into one ring message; request fewer at once, or raise ring.message_max");
                break;
            case LockSubmitResult.NotHeld:
                client.RejectRequest(
                    request, Proto.LockRefusal.Invalid,
                    $"this client does not hold lock {request}; only a granted lock can be converted to another mode");
                break;
            case LockSubmitResult.Converting:
                client.RejectRequest(
                    request, Proto.LockRefusal.Invalid, $"lock {request} already has a pending conversion, which stays queued");
                break;
            case LockSubmitResult.NumberInUse:
                client.RejectRequest(
                    request, Proto.LockRefusal.Invalid,
                    "this client already uses one of these request numbers for another lock; none of the locks was requested");
                break;
            default: break;   // accepted: the result follows when the operation is delivered
        }
    }
}
