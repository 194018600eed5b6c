using System.Threading.Channels;
using Membership.Daemon.Locks;
using Membership.Dlm;
using Membership.V1;

namespace Membership.Testing;

/// <summary>One client's lock session on a test node. Accessed under the world's lock.</summary>
/// <remarks>
/// The client is assumed to be healthy, so the node renews its lease whenever virtual time advances. On the client's real clock the lease never expires; locks are lost only when they are lost in virtual time.
/// </remarks>
internal sealed class TestLocks(TestNode node)
{
    /// <summary>The maximum virtual time to wait for a free lock to be granted.</summary>
    private static readonly TimeSpan GrantLimit = TimeSpan.FromSeconds(30);

    /// <summary>The virtual time to advance after a request other than an acquire, enough for it to reach all nodes of a healthy ring.</summary>
    private static readonly TimeSpan Aftermath = TimeSpan.FromMilliseconds(20);

    private readonly TestProgram _program = new();
    private readonly HashSet<ulong> _answered = [];

    /// <summary>The session number, assigned by the node.</summary>
    public uint Number { get; set; }

    /// <summary>Completes when the client has learned that its locks are lost, or has disconnected.</summary>
    public TaskCompletionSource HasHeard { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ChannelReader<HoldResponse> Answers => _program.Answers;

    /// <inheritdoc cref="LockProgram.End"/>
    public string? End => _program.End;

    public void Tell(in LockNews news)
    {
        if (news.What != LockNewsKind.Wanted) _answered.Add(news.Request);
        if (news.What == LockNewsKind.Lost) node.World.Farewells.Add(HasHeard.Task);
        _program.Tell(news);
    }

    public void Handle(HoldRequest request)
    {
        if (LockRequests.Mistake(request) is { } mistake)
        {
            _program.Refuse(LockRequests.NumberOf(request), LockRefusal.Invalid, mistake);
            return;
        }

        if (request.Ask is { } ask)
        {
            var hasTime = node.Core.ExtendLocks(node.World.Now, Number, node) > node.World.Now;
            _program.Tell(new HoldResponse { Time = new LockTime { Sent = ask.Sent, RunMs = hasTime ? (uint)int.MaxValue : 0 } });
            return;
        }

        LockHearing.Hear(node.Core, node.World.Now, node, Number, _program, request);
        LockAcquire[] asked = request.AcquireAll is { } all ? [.. all.Locks] : request.Acquire is { } one ? [one] : [];
        if (asked.Length > 0) node.World.RunUntil(() => asked.All(IsDecided), GrantLimit);
        else node.World.Run(Aftermath);
    }

    /// <summary>Returns whether a request has a response or is waiting for a live holder, so that time need not advance further.</summary>
    private bool IsDecided(LockAcquire asked) =>
        _answered.Contains(asked.Request) || !node.IsUp || !node.Core.Quorum.IsQuorate
        || (node.Core.Locks.Find(asked.Name) is { } state && state.Lines.Any(IsOwn) && state.Lines.Any(line => line is { Held: not null, IsLost: false } && !IsOwn(line)));

    private bool IsOwn(LockLine line) => line.Session.Node == node.Id && line.Session.Number == Number;
}
