using System.Collections.Immutable;

namespace Membership.Keeper;

/// <content>Tracks exclusive resources, which must never run on two nodes at once. The watchdog is not fed while one remains after the lease has expired.</content>
internal sealed partial class Holdings
{
    /// <summary>Changes to the exclusive flag that the daemon sent after the start because the configuration changed, by hold ID. Immutable, so it can be read without the lock.</summary>
    private ImmutableDictionary<ulong, bool> _toldLater = ImmutableDictionary<ulong, bool>.Empty;

    /// <summary>Whether an exclusive resource may still be active on this node.</summary>
    public bool HasExclusive => _isAdopting || _held.Any(holding => RecordOf(holding).Exclusive is not false);

    /// <summary>Returns the record to persist for a resource, with the latest value of its exclusive flag.</summary>
    private HoldRecord RecordOf(Holding holding) => _toldLater.TryGetValue(holding.Record.Hold, out var isExclusive) ? holding.Record with { Exclusive = isExclusive } : holding.Record;

    /// <summary>Updates the exclusive flag when the daemon repeats a start command.</summary>
    /// <param name="holding">The supervisor of the hold that the command names.</param>
    /// <param name="isExclusive">The new value, or null if the daemon is too old to send it.</param>
    private void NoteExclusive(Holding holding, bool? isExclusive)
    {
        if (isExclusive is not { } told || RecordOf(holding).Exclusive == told) return;
        _toldLater = _toldLater.SetItem(holding.Record.Hold, told);
        log.Say($"{holding.Record.Name}: {(told ? "is now exclusive (must never run on two nodes at once)" : "is no longer exclusive")}");
        if (!TryRemember(out var failure)) log.Say(failure);
    }
}
