using Membership.Replication;

namespace Membership.Failover.Local;

/// <summary>Acknowledges the operator commands submitted on this node once no quorum can continue without them.</summary>
/// <remarks>
/// A command must be on this node's disk and on so many others that the remaining nodes are not quorate after a restart.
/// </remarks>
internal sealed class CommandAcknowledgements(LocalContext context)
{
    private readonly HashSet<ulong> _awaited = [];
    private readonly Queue<(ulong Number, LogPosition Position)> _storedLocally = new();

    public bool IsAnyAwaited => _awaited.Count > 0;

    public void OnSubmitted(ulong number) => _awaited.Add(number);

    public void OnWithdrawn(ulong number) => _awaited.Remove(number);

    public void OnStored(ulong number, LogPosition position, IFailoverEffects effects)
    {
        if (!_awaited.Contains(number)) return;
        _storedLocally.Enqueue((number, position));
        AcknowledgeDurable(effects);
    }

    public void AcknowledgeDurable(IFailoverEffects effects)
    {
        while (_storedLocally.TryPeek(out var command) && IsDurable(command.Position))
        {
            _storedLocally.Dequeue();
            if (_awaited.Remove(command.Number)) effects.OperationDone(command.Number);
        }
    }

    private bool IsDurable(LogPosition position) => context.IsLive && context.Table.IsDurable(context.Self, position);
}
