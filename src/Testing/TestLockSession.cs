using System.Threading.Channels;
using Membership.Dlm;
using Membership.Links;
using Membership.Requests;
using Membership.V1;

namespace Membership.Testing;

/// <summary>One client's lock session on a test node. Accessed under the world's lock.</summary>
/// <remarks>
/// The client is assumed to be healthy, so the node renews its lease whenever virtual time advances. On the client's real clock the lease
/// never expires; locks are lost only when they are lost in virtual time.
/// </remarks>
internal sealed class TestLockSession(TestNode node, TestApplication? application)
{
    /// <summary>The maximum virtual time to wait for a free lock to be granted.</summary>
    private static readonly TimeSpan GrantTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The virtual time to advance after a request that has no response yet, enough for it to reach all nodes of a healthy ring.
    /// </summary>
    private static readonly TimeSpan PropagationDelay = TimeSpan.FromMilliseconds(20);

    private readonly TestLockResponseQueue _responses = new();
    private readonly HashSet<ulong> _completedRequests = [];
    private readonly Dictionary<ulong, (string Name, ulong? Token)> _candidacies = [];
    private ClientProfile? _profile;

    /// <summary>The client's chosen lease, or null.</summary>
    public TestChosenLease? Lease { get; set; }

    /// <summary>The host that owns the client, or null if the test created the client itself.</summary>
    public TestApplication? Application => application;

    /// <summary>The session number, assigned by the node.</summary>
    public uint Number { get; set; }

    /// <summary>Completes when the client has learned that its locks are lost, or has disconnected.</summary>
    public TaskCompletionSource ClientNotifiedOfLockLoss { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ChannelReader<HoldResponse> Responses => _responses.Responses;

    /// <inheritdoc cref="LockClientSession.EndReason"/>
    public string? EndReason => _responses.EndReason;

    /// <summary>Returns the fencing token of each of the session's requests in an election, or null for one that is waiting.</summary>
    public IEnumerable<ulong?> GetCandidacies(string name) =>
        _candidacies.Values.Where(each => EndReason is null && each.Name == name).Select(static each => each.Token);

    public void SendLockEvent(in LockEvent lockEvent)
    {
        if (Lease?.Intercept(lockEvent) is true) return;
        if (lockEvent.Kind != LockEventKind.Wanted) _completedRequests.Add(lockEvent.Request);
        if (lockEvent.Kind == LockEventKind.Lost) node.World.PendingLockLossNotifications.Add(ClientNotifiedOfLockLoss.Task);
        if (lockEvent.Kind == LockEventKind.Granted && _candidacies.TryGetValue(lockEvent.Request, out var candidacy))
            _candidacies[lockEvent.Request] = (candidacy.Name, lockEvent.Token);
        _responses.Send(lockEvent with { ChosenLease = ChosenLeaseState.NotChosen });
    }

    public void Describe()
    {
        if (_profile is not null) node.ProtocolStack.DescribeLockClient(Number, _profile, Lease?.Duration ?? TimeSpan.Zero);
    }

    public void Submit(HoldRequest request)
    {
        LockRequestHandler.HandleRequest(node.ProtocolStack, node.World.Now, node, Number, _responses, request);
        node.LockChanges.RaiseIfChanged(node.ProtocolStack);
    }

    public void HandleRequest(HoldRequest request)
    {
        if (LockRequests.Validate(request) is { } error)
        {
            _responses.RejectRequest(LockRequests.RequestNumberOf(request), LockRefusal.Invalid, error);
            return;
        }

        if (request.Hello is { } hello)
        {
            _profile = new ClientProfile(ClientIdentities.FromProto(hello.Client, new ClientDescription("", 0, "", "")), []);
            Describe();
            return;
        }

        if (request.Ask is { } ask)
        {
            var hasLease = Lease is not null || node.ProtocolStack.ExtendLocks(node.World.Now, Number, node) > node.World.Now;
            _responses.Send(new HoldResponse { Time = new LockTime { Sent = ask.Sent, RunMs = hasLease ? (uint)int.MaxValue : 0 } });
            return;
        }

        if (request.Acquire is { } acquire && LockProtoConverter.IsElection(acquire.Request))
            _candidacies.TryAdd(acquire.Request, (acquire.Name, null));
        var releasesShard = request.Release is { } release && _candidacies.Remove(release.Request, out var released)
            && released.Name.StartsWith(Client.ShardLayout.LockPrefix, StringComparison.Ordinal);
        LockAcquire[] requested = request.AcquireAll is { } all ? [.. all.Locks] : request.Acquire is { } one ? [one] : [];
        Lease?.OnRequest(request, requested);
        if (Lease is { IsInterrupted: true }) return;
        Submit(request);

        // A hosted singleton must not advance time on its own, or it could be elected before the previous leader has stopped.
        if (request.Acquire is { } own && _candidacies.ContainsKey(own.Request) && application?.RequestsInBackground(own.Name) is true)
            return;
        if (releasesShard) return;
        if (requested.Length > 0) node.World.RunUntil(() => requested.All(IsDecided), GrantTimeout);

        // A request can be in the table while its shared grant, or the notification of a caching holder, is still on its way.
        // So can the members' acknowledgements of a chosen lease.
        if (Lease is not null || requested.Length == 0 || !requested.All(each => _completedRequests.Contains(each.Request)))
            node.World.RunFor(PropagationDelay);
        Lease?.Renew();
    }

    /// <summary>Returns whether a request has a response or is waiting for a live holder, so that time need not advance further.</summary>
    private bool IsDecided(LockAcquire requested) =>
        _completedRequests.Contains(requested.Request) || !node.IsUp || !node.ProtocolStack.Quorum.IsQuorate
        || (node.ProtocolStack.Locks.Find(requested.Name) is { } state && state.Entries.Any(line => IsEntryOf(requested, line))
            && state.Entries.Any(line => line is { Held: not null, IsLost: false } && !IsEntryOf(requested, line)));

    private bool IsEntryOf(LockAcquire requested, LockEntryState line) =>
        line.Session.Node == node.Id && line.Session.Number == Number && line.Request == requested.Request;
}
