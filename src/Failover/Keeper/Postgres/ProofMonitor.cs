using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Notices when a copy of the wait set may lack an acknowledged write after all, so that it has to be proved again.</summary>
internal sealed class ProofMonitor(Action<string> log, Func<uint, string> nameOf, TimeProvider time)
{
    /// <summary>A standby reconnects within seconds, and it could confirm commits between two readings.</summary>
    private static readonly TimeSpan ImpostorMemory = TimeSpan.FromSeconds(30);

    private readonly HashSet<CopyReference> _unproved = [];
    private readonly Dictionary<CopyReference, ulong> _highestFlushed = [];
    private readonly Dictionary<CopyReference, (string Address, long SeenAt)> _impostors = [];

    public IReadOnlyList<CopyReference> Unproved => [.. _unproved.OrderBy(static copy => copy.Node)];

    /// <summary>A description of the fault that an operator has to repair; empty if there is none.</summary>
    public string Problem => _impostors.Count == 0 ? "" : _impostors.Select(each =>
        $"a standby at {each.Value.Address} replicates in the name of the copy on node {nameOf(each.Key.Node)}, which cannot be in sync "
        + "meanwhile; stop that standby, or give it another application_name").First();

    /// <summary>Returns false for a copy that must not count as connected.</summary>
    public bool IsTrusted(CopyReference copy) => !_unproved.Contains(copy) && !_impostors.ContainsKey(copy);

    public void Observe(SenderSnapshot snapshot, IReadOnlyList<CopyReference> waitSet)
    {
        foreach (var (copy, address) in snapshot.Impostors) _impostors[copy] = (address, time.GetTimestamp());
        foreach (var (copy, (_, seenAt)) in _impostors.ToList())
        {
            if (time.GetElapsedTime(seenAt) >= ImpostorMemory) _impostors.Remove(copy);
        }

        foreach (var copy in waitSet)
        {
            if (_impostors.ContainsKey(copy)) Doubt([copy], "another standby has used its name");
            if (!snapshot.Secondaries.TryGetValue(copy, out var flushed)) continue;
            if (flushed < _highestFlushed.GetValueOrDefault(copy)) Doubt([copy], "it has less WAL than it has confirmed");
            else _highestFlushed[copy] = flushed;
        }
    }

    public void Doubt(IEnumerable<CopyReference> copies, string reason)
    {
        foreach (var copy in copies.Where(_unproved.Add))
            log($"the copy on node {nameOf(copy.Node)} must be proved in sync again: {reason}");
    }

    /// <summary>Forgets the copies that have left the wait set. They return only through a new proof.</summary>
    public void OnWaitSetApplied(IReadOnlyList<CopyReference> waitSet)
    {
        _unproved.IntersectWith(waitSet);
        foreach (var gone in _highestFlushed.Keys.Except(waitSet).ToList()) _highestFlushed.Remove(gone);
    }
}
