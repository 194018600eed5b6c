using System.Collections.Concurrent;
using System.Threading.Channels;
using Membership.Daemon.Reports;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.KeeperContract;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Fencing;

/// <summary>Looks for fresh evidence that the daemon of a lost node still exists, so that its host cannot have been off.</summary>
/// <remarks>
/// The kernel of a frozen daemon still answers on its tripwires. Only ring neighbours have one, so every member is asked. Silence, also
/// that of a member, is no evidence. Thread-safe.
/// </remarks>
internal sealed class LostDaemonSearch(DaemonContext node, MembershipStatusTracker states, MemberMessages messages, TimeProvider time)
{
    /// <summary>The kernel sends a keepalive probe within a second.</summary>
    private static readonly TimeSpan ProbeTime = TimeSpan.FromSeconds(1.3);

    /// <summary>Leaves time for the confirmation itself within the three seconds that <c>mbr</c> waits by default.</summary>
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(1.8);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentDictionary<ulong, ChannelWriter<(NodeId From, bool Exists)>> _pending = [];

    // An answer to an earlier run of this daemon must not match a question.
    private ulong _lastNumber = node.Identity.Incarnation.ShortId;

    // By lost node: the number of searches that need its tripwire probed. Only the ring thread uses it.
    private readonly Dictionary<NodeId, int> _probeCounts = [];

    /// <summary>Returns a member to which the daemon or its kernel has answered during this call, or null.</summary>
    /// <exception cref="RingStoppedException">The ring thread has ended.</exception>
    public async Task<NodeId?> FindObserverAsync(NodeId lost, CancellationToken cancellationToken)
    {
        var awaited = (node.QuorumHistory.Current?.State.View?.Members ?? []).Select(static member => member.Node)
            .Where(member => member != lost && member != node.LocalNodeId).ToHashSet();
        var (number, answers) = (Interlocked.Increment(ref _lastNumber), Channel.CreateBounded<(NodeId, bool)>(NodeTable.NodesMax));
        using var timeout = new CancellationTokenSource(AnswerTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        _pending[number] = answers.Writer;
        try
        {
            var question = new MemberMessage { Number = number, DaemonSearchQuestion = new() { Node = lost.Value } };
            if (awaited.Count > 0 && !await MemberMessages.SendAsync(node.Host, question, limit.Token)) awaited.Clear();
            if (await ProbeAsync(lost, limit.Token)) return node.LocalNodeId;
            while (awaited.Count > 0)
            {
                var (member, exists) = await answers.Reader.ReadAsync(limit.Token);
                if (exists) return member;
                awaited.Remove(member);
            }

            return null;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return null;   // A member of an earlier release does not answer.
        }
        finally
        {
            _pending.TryRemove(number, out _);
        }
    }

    /// <summary>Handles a message of another member. Does not block.</summary>
    public void OnMessage(NodeId from, MemberMessage message)
    {
        if (message.DaemonSearchQuestion is not null) AnswerAsync(from, message).LogOnFailure("searching for a lost daemon");
        if (message.DaemonSearchAnswer is { } answer) _pending.GetValueOrDefault(message.Number)?.TryWrite((from, answer.Exists));
    }

    private async Task AnswerAsync(NodeId asker, MemberMessage message)
    {
        var exists = await ProbeAsync(new NodeId((ushort)message.DaemonSearchQuestion.Node), CancellationToken.None);
        messages.Post(new MemberMessage { To = asker.Value, Number = message.Number, DaemonSearchAnswer = new() { Exists = exists } });
    }

    private async Task<bool> ProbeAsync(NodeId lost, CancellationToken cancellationToken)
    {
        var start = await node.Host.QueryAsync(ring => CountProbe(ring, lost, 1), CancellationToken.None);
        try
        {
            while (true)
            {
                var (now, evidence) = await node.Host.QueryAsync(ring => (ring.Now, ReadEvidence(ring, lost)), cancellationToken);
                if (evidence is not { } known) return false;
                if (known.ShowsLifeSince(start)) return true;

                // Without a tripwire, only a daemon that was heard a moment ago is worth waiting for.
                if (now - start >= ProbeTime || (!known.HasOwnTripwire && start - known.HeardAt > ProbeTime)) return false;
                await Task.Delay(PollInterval, time, cancellationToken);
            }
        }
        finally
        {
            await node.Host.QueryAsync(ring => CountProbe(ring, lost, -1), CancellationToken.None);
        }
    }

    /// <summary>Begins or ends one search's need for frequent probes, and returns the current time.</summary>
    private Instant CountProbe(RingQueryContext ring, NodeId lost, int change)
    {
        var count = _probeCounts[lost] = _probeCounts.GetValueOrDefault(lost) + change;
        if (FindPosition(lost) is { } position) ring.Transport?.SetTripwireProbing(position, count > 0);
        return ring.Now;
    }

    /// <summary>Returns null if this daemon never had the node as a member, or has heard a new daemon of it since.</summary>
    private LostDaemonEvidence? ReadEvidence(RingQueryContext ring, NodeId lost) =>
        FindPosition(lost) is { } position && ring.Node.GetPeerStatuses(ring.Now).FirstOrDefault(each => each.Node == lost) is { } peer
        && states.WasLastMember(lost, peer.Incarnation) && peer.Links.Min(static link => link.TimeSinceLastReceive) is { } silence
            ? new LostDaemonEvidence(ring.Now + -silence, ring.Transport?.InspectTripwire(ring.Now, position))
            : null;

    private int? FindPosition(NodeId lost) =>
        node.CurrentConfiguration.Value.NodeTable.TryGetPosition(lost, out var position) ? position : null;
}
