using System.Threading.Channels;
using Membership.Dlm;
using Membership.Requests;
using Membership.V1;

namespace Membership.Testing;

/// <summary>One client's lock session on a test node. Accessed under the world's lock.</summary>
/// <remarks>
/// The client is assumed to be healthy, so the node renews its lease whenever virtual time advances. On the client's real clock the lease
/// never expires; locks are lost only when they are lost in virtual time.
/// </remarks>
internal sealed class TestLockSession(TestNode node)
{
    /// <summary>The maximum virtual time to wait for a free lock to be granted.</summary>
    private static readonly TimeSpan GrantTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The virtual time to advance after a request other than an acquire, enough for it to reach all nodes of a healthy ring.
    /// </summary>
    private static readonly TimeSpan PropagationDelay = TimeSpan.FromMilliseconds(20);

    private readonly TestLockResponseQueue _responses = new();
    private readonly HashSet<ulong> _completedRequests = [];

    /// <summary>The session number, assigned by the node.</summary>
    public uint Number { get; set; }

    /// <summary>Completes when the client has learned that its locks are lost, or has disconnected.</summary>
    public TaskCompletionSource ClientNotifiedOfLockLoss { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ChannelReader<HoldResponse> Responses => _responses.Responses;

    /// <inheritdoc cref="LockClientSession.EndReason"/>
    public string? EndReason => _responses.EndReason;

    public void SendLockEvent(in LockEvent lockEvent)
    {
        if (lockEvent.Kind != LockEventKind.Wanted) _completedRequests.Add(lockEvent.Request);
        if (lockEvent.Kind == LockEventKind.Lost) node.World.PendingLockLossNotifications.Add(ClientNotifiedOfLockLoss.Task);
        _responses.Send(lockEvent);
    }

    public void HandleRequest(HoldRequest request)
    {
        if (LockRequests.Validate(request) is { } error)
        {
            _responses.RejectRequest(LockRequests.RequestNumberOf(request), LockRefusal.Invalid, error);
            return;
        }

        if (request.Ask is { } ask)
        {
            var hasLease = node.ProtocolStack.ExtendLocks(node.World.Now, Number, node) > node.World.Now;
            _responses.Send(new HoldResponse { Time = new LockTime { Sent = ask.Sent, RunMs = hasLease ? (uint)int.MaxValue : 0 } });
            return;
        }

        LockRequestHandler.HandleRequest(node.ProtocolStack, node.World.Now, node, Number, _responses, request);
        LockAcquire[] requested = request.AcquireAll is { } all ? [.. all.Locks] : request.Acquire is { } one ? [one] : [];
        if (requested.Length > 0) node.World.RunUntil(() => requested.All(IsDecided), GrantTimeout);
        else node.World.RunFor(PropagationDelay);
    }

    /// <summary>Returns whether a request has a response or is waiting for a live holder, so that time need not advance further.</summary>
    private bool IsDecided(LockAcquire requested) =>
        _completedRequests.Contains(requested.Request) || !node.IsUp || !node.ProtocolStack.Quorum.IsQuorate
        || (node.ProtocolStack.Locks.Find(requested.Name) is { } state && state.Entries.Any(IsOwnLockEntry)
            && state.Entries.Any(line => line is { Held: not null, IsLost: false } && !IsOwnLockEntry(line)));

    private bool IsOwnLockEntry(LockEntryState line) => line.Session.Node == node.Id && line.Session.Number == Number;
}
