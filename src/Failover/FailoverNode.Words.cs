using Membership.Replication;

namespace Membership.Failover;

/// <content>
/// What operators say at this node. They hear that it is done when nobody can go on without it: it is on this node's disk, and on those of so many others that the rest is not quorate after a start from theirs.
/// By the first rules this node's own disk is enough.
/// </content>
public sealed partial class FailoverNode
{
    private readonly HashSet<ulong> _words = [];                       // numbers of operations that an operator waits for
    private readonly Queue<(ulong Number, LogPosition Place)> _done = new();   // of these, what this node's disk has

    /// <summary>An operator waits for the operation of this number.</summary>
    public void OnCommandSubmitted(ulong number) => _words.Add(number);

    /// <summary>Nobody waits for it any more.</summary>
    public void OnCommandWithdrawn(ulong number) => _words.Remove(number);

    /// <summary>An operation of this node is in the table up to a place, and on this node's disk.</summary>
    public void OnCommandStored(ulong number, LogPosition place, IFailoverEffects effects)
    {
        if (!_words.Contains(number)) return;
        _done.Enqueue((number, place));
        TellDone(effects);
    }

    private void TellDone(IFailoverEffects effects)
    {
        while (_done.TryPeek(out var done) && (_table.Rules == 0 || (_isLive && _table.IsKept(_self, done.Place))))
        {
            _done.Dequeue();
            if (_words.Remove(done.Number)) effects.OperationDone(done.Number);
        }
    }
}
