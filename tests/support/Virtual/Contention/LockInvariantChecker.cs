using Membership.Dlm;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>Checks the lock invariants with a global view of all clients and of the lock tables of all nodes.</summary>
/// <param name="world">The simulation that provides the clock.</param>
internal sealed class LockInvariantChecker(SimulatedCluster world)
{
    /// <summary>One in this many lock names is a semaphore, which several clients may hold at the same time.</summary>
    private const int LockNamesPerSemaphore = 8;

    /// <summary>The maximum number of lock table digests kept for comparison with nodes that reach the same log position later.</summary>
    private const int MaxStoredDigests = 4096;

    private readonly Dictionary<string, List<ContendedLock>> _holdersByLockName = [];
    private readonly Dictionary<string, byte[]?> _lastWrittenValues = [];
    private readonly Dictionary<(RingId Ring, LogPosition Place), (ulong Table, SimulatedHost Host, List<string> Lines)>
        _tableDigestsByPosition = [];

    /// <summary>True once all faults have ended and all nodes are in one view. No client may lose a lock after that.</summary>
    public bool IsFaultFree { get; set; }

    private ulong _era;

    /// <summary>The last time at which a primary view started from a lock table older than the newest one that had existed.</summary>
    private long _lastRollbackAt = long.MinValue;

    /// <summary>True while clients may freeze at random.</summary>
    public bool AllowsFreezes { get; set; } = true;

    /// <summary>
    /// The sessions that an operator has revoked. An entry with incarnation 0 matches that session number in any run of the daemon.
    /// </summary>
    public HashSet<SessionId> RevokedSessions { get; } = [];

    public static string GetLockName(int number) =>
        number % LockNamesPerSemaphore == LockNamesPerSemaphore - 1 ? $"slots {number}" : $"item {number}";

    /// <summary>Returns how many clients may hold the named lock at the same time.</summary>
    public static ushort GetSlotCount(string name) =>
        (ushort)(name.StartsWith("slots", StringComparison.Ordinal) ? 2 + (name.Length % 2) : 1);

    /// <summary>Checks I44 and I45 when a client starts to use a lock or continues in another mode.</summary>
    public void OnUseStarted(ContendedLock clientLock)
    {
        if (!_holdersByLockName.TryGetValue(clientLock.Name, out var holders)) _holdersByLockName[clientLock.Name] = holders = [];
        var concurrentHolders = 0;
        foreach (var other in holders)
        {
            // Not null: both locks are in use.
            if (other == clientLock || !other.IsInUse || LockModes.AreCompatible(other.HeldMode!.Value, clientLock.HeldMode!.Value)
                || (clientLock.Slots > 1 && ++concurrentHolders < clientLock.Slots))
                continue;
            throw new InvariantViolationException("I44", $"{clientLock.Client} holds {clientLock} while {other.Client} holds {other}");
        }

        if (!holders.Contains(clientLock)) holders.Add(clientLock);
        CheckLockValue(clientLock);
        clientLock.ReceivedValue = null;
        if (clientLock.Slots == 1)
            world.CheckFencingToken(clientLock.Client.Host, clientLock.Client, clientLock.Name, clientLock.Mode, clientLock.FencingToken);
    }

    /// <summary>Records that a client has stopped using a lock.</summary>
    public void OnUseEnded(ContendedLock clientLock)
    {
        if (_holdersByLockName.TryGetValue(clientLock.Name, out var holders)) holders.Remove(clientLock);
    }

    /// <summary>
    /// Records the value that the last sole holder wrote to a lock. Null means that the write may not have reached the lock table.
    /// </summary>
    public void OnValueWritten(string name, byte[]? value) => _lastWrittenValues[name] = value;

    /// <summary>
    /// Checks I50: a lock value that is not marked as in doubt equals the last value written. An empty value is accepted, because the lock
    /// may have been removed from the table meanwhile.
    /// </summary>
    private void CheckLockValue(ContendedLock clientLock)
    {
        if (clientLock is { ReceivedValue: null or [] }
            or { HeldMode: not (LockMode.ProtectedRead or LockMode.ProtectedWrite or LockMode.Exclusive) }
            || !_lastWrittenValues.TryGetValue(clientLock.Name, out var last) || last is null)
            return;
        if (!clientLock.ReceivedValue.AsSpan().SequenceEqual(last))
            throw new InvariantViolationException(
                "I50",
                $"{clientLock.Client} was granted {clientLock} with the value {Convert.ToHexString(clientLock.ReceivedValue)}, "
                + $"not marked as in doubt, but the last value written was {Convert.ToHexString(last)}");
    }

    /// <summary>
    /// Checks I49: a client loses its locks only if it was disconnected, its lease expired on its own clock, or an operator revoked them.
    /// </summary>
    public void OnLocksLost(ContendingLockClient worker, string reason, SimulatedLockConnection connection, bool isMigrating)
    {
        if (worker.SessionIds.Any(RevokedSessions.Contains)) return;
        if (IsFaultFree) throw new InvariantViolationException("I49", $"{worker} lost its locks although no fault is active: {reason}");
        if (worker.IsLeaseValid && !isMigrating && connection.Daemon == worker.Host && !connection.IsBroken
            && !world.Exemptions.Has(Exemption.TwoNodePartition)
            && Math.Max(connection.Daemon.LastTimeWithoutQuorum, _lastRollbackAt) < connection.OpenedAt)
            throw new InvariantViolationException(
                "I49", $"{worker} lost its locks although its lease was valid and its node never lost quorum: {reason}");
    }

    /// <summary>Checks I47: all members have the same lock table at the same log position.</summary>
    public void CheckLockTable(SimulatedHost host, MembershipNode node)
    {
        var position = (host.LastRegularView!.Id.Ring, node.LockTablePosition);   // not null: a live lock table implies a view
        if (node.LockTablePosition.Era > _era) BeginEra(host.LastRegularView, node.LockTablePosition.Era);
        var writer = new StateWriter();
        ((ISnapshotReplicatedTable)node.Locks).WriteDigest(writer);
        var table = BitConverter.ToUInt64(writer.ToArray());
        if (_tableDigestsByPosition.Count >= MaxStoredDigests) _tableDigestsByPosition.Clear();
        var lines = world.TraceSink is null ? [] : FormatEntries(node);
        if (_tableDigestsByPosition.TryAdd(position, (table, host, lines)) || _tableDigestsByPosition[position].Table == table) return;
        var (_, other, otherLines) = _tableDigestsByPosition[position];
        throw new InvariantViolationException(
            "I47",
            $"at {position.LockTablePosition} nodes {other.Id} and {host.Id} have different lock "
            + $"tables{(lines.Count == 0 ? "" : $": {string.Join("; ", otherLines.Except(lines))}; and {string.Join("; ", lines.Except(otherLines))}")}");
    }

    /// <summary>
    /// Handles the start of an era. If no member had the newest lock table, an older table becomes valid, with its values and locks.
    /// </summary>
    private void BeginEra(View view, ulong era)
    {
        if (!view.Members.Any(member => world.Hosts[world.Nodes.GetPosition(member.Node)].LastCheckedLockPosition.Era == _era))
        {
            _lastWrittenValues.Clear();
            _lastRollbackAt = world.Now;
        }

        _era = era;
    }

    /// <summary>Formats a lock table for the trace: one line for each holder or waiter, with the lock's value.</summary>
    private static List<string> FormatEntries(MembershipNode node) =>
        [
            .. node.Locks.LocksAfter("").SelectMany(static name =>
                name.Entries.Select(line =>
                    $"{line.Name} [{Convert.ToHexString(name.Value)}{(name.IsInDoubt ? "?" : "")}] "
                    + $"{line.Session.Node}.{line.Session.Number}#{line.Request} holds {line.Held} wants {line.Wanted} token "
                    + $"{line.Token:x}"))
        ];
}
