using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>
/// A store that clients write to while they hold a lock. It rejects a fencing token lower than the highest it has seen, and checks that the
/// right writes are rejected.
/// </summary>
internal sealed class FencingTokenStore
{
    private readonly Dictionary<string, (ulong Token, ModelLockClient Writer)> _lastWrites = [];

    /// <summary>The number of writes that were rejected because the writer's lease had expired and its fencing token was stale.</summary>
    public int RejectedWriteCount { get; private set; }

    /// <summary>
    /// Performs a write and checks I45 from the client's side: the current holder's write must be accepted, and a former holder's write
    /// must be rejected once another client has written.
    /// </summary>
    public void Write(ModelLockClient writer, string name, ulong token)
    {
        var (highest, last) = _lastWrites.GetValueOrDefault(name);
        var (isAccepted, holdsLock) = (token >= highest, writer.GetHeldMode(name) is not null);
        if (holdsLock && !isAccepted)
            throw new InvariantViolationException(
                "I45",
                $"a client on node {writer.Host.Id} holds {name}, but its fencing token {token:x} was rejected because the store has seen "
                + $"{highest:x}");
        if (!holdsLock && isAccepted && last is not null && last != writer)
            throw new InvariantViolationException(
                "I45",
                $"a client on node {writer.Host.Id} no longer holds {name}, but its fencing token {token:x} was accepted although a client "
                + $"on node {last.Host.Id} has held the lock since");
        if (isAccepted) _lastWrites[name] = (token, writer);
        else RejectedWriteCount++;
    }
}
