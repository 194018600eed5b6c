using System.Threading.Channels;
using Membership.Daemon.Resources;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Keeper;

/// <summary>Sends the changes of the <see cref="HookConditions"/> to the keeper over one connection.</summary>
/// <param name="complete">Adds the facts about this node to a command's settings.</param>
internal sealed class HookPublisher(
    KeeperConnection link, NodeId self, ResourceHistory states, KeeperStatus status, Func<KeeperCommand, KeeperCommand> complete)
{
    private readonly Channel<bool> _sendingSlot = Channel.CreateBounded<bool>(1);
    private Dictionary<string, KeeperCommand.SetHookCondition> _sent = [];
    private (ulong Revision, IReadOnlyList<string> Probes)? _seen;

    /// <summary>Call periodically, and before each stop, whose command depends on the condition. Thread-safe.</summary>
    public async Task SendIfChangedAsync(CancellationToken cancellationToken)
    {
        await _sendingSlot.Writer.WriteAsync(true, cancellationToken);
        try
        {
            var (current, probes) = (states.Current, status.ConfirmedProbes);
            if (current is not { } published || (published.Revision, probes) == _seen) return;
            _seen = (published.Revision, probes);
            var conditions = HookConditions.List(published.State, self, probes).DistinctBy(static each => each.Name)
                .ToDictionary(static each => each.Name);
            List<KeeperCommand> changes =
            [
                .. conditions.Values.Except(_sent.Values).Select(complete),
                .. _sent.Values.Where(each => !conditions.ContainsKey(each.Name))
                    .Select(each => complete(each with { Condition = HookCondition.None })),
            ];
            _sent = conditions;
            if (changes.Count > 0) await link.SendAllAsync(changes, cancellationToken);
        }
        finally
        {
            _sendingSlot.Reader.TryRead(out _);
        }
    }
}
