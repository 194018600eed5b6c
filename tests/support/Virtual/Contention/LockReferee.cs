using Membership.Dlm;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>Checks the lock invariants with a global view of all clients and of the lock tables of all nodes.</summary>
/// <param name="world">The simulation that provides the clock.</param>
internal sealed class LockReferee(World world)
{
    /// <summary>One in this many lock names is a semaphore, which several clients may hold at the same time.</summary>
    private const int SemaphoreEvery = 8;

    /// <summary>The maximum number of lock table digests kept for comparison with nodes that reach the same log position later.</summary>
    private const int PlacesMax = 4096;

    private readonly Dictionary<string, List<WorkerLock>> _holders = [];
    private readonly Dictionary<string, byte[]?> _written = [];
    private readonly Dictionary<(RingId Ring, LogPosition Place), (ulong Table, Host Host, List<string> Lines)> _tables = [];

    /// <summary>True once all faults have ended and all nodes are in one view. No client may lose a lock after that.</summary>
    public bool IsCalm { get; set; }

    private ulong _era;

    /// <summary>The last time at which a primary view started from a lock table older than the newest one that had existed.</summary>
    private long _lastForgotten = long.MinValue;

    /// <summary>True while clients may freeze at random.</summary>
    public bool Freezes { get; set; } = true;

    /// <summary>The sessions that an operator has revoked. An entry with incarnation 0 matches that session number in any run of the daemon.</summary>
    public HashSet<SessionId> Revoked { get; } = [];

    public static string NameOf(int number) => number % SemaphoreEvery == SemaphoreEvery - 1 ? $"slots {number}" : $"item {number}";

    /// <summary>Returns how many clients may hold the named lock at the same time.</summary>
    public static ushort SlotsOf(string name) => (ushort)(name.StartsWith("slots", StringComparison.Ordinal) ? 2 + (name.Length % 2) : 1);

    /// <summary>Checks I44 and I45 when a client starts to use a lock or continues in another mode.</summary>
    public void Begin(WorkerLock one)
    {
        if (!_holders.TryGetValue(one.Name, out var holders)) _holders[one.Name] = holders = [];
        var beside = 0;
        foreach (var other in holders)
        {
            if (other == one || !other.IsActing || LockModes.AreCompatible(other.Held!.Value, one.Held!.Value) || (one.Slots > 1 && ++beside < one.Slots)) continue;   // not null: both locks are in use
            throw new PromiseBrokenException("I44", $"{one.Worker} holds {one} while {other.Worker} holds {other}");
        }

        if (!holders.Contains(one)) holders.Add(one);
        CheckValue(one);
        one.Found = null;
        if (one.Slots == 1) world.CheckToken(one.Worker.Host, one.Worker, one.Name, one.Mode, one.Token);
    }

    /// <summary>Records that a client has stopped using a lock.</summary>
    public void End(WorkerLock one)
    {
        if (_holders.TryGetValue(one.Name, out var holders)) holders.Remove(one);
    }

    /// <summary>Records the value that the last sole holder wrote to a lock. Null means that the write may not have reached the lock table.</summary>
    public void Written(string name, byte[]? value) => _written[name] = value;

    /// <summary>Checks I50: a lock value that is not marked as in doubt equals the last value written. An empty value is accepted, because the lock may have been removed from the table meanwhile.</summary>
    private void CheckValue(WorkerLock one)
    {
        if (one is { Found: null or [] } or { Held: not (LockMode.ProtectedRead or LockMode.ProtectedWrite or LockMode.Exclusive) } || !_written.TryGetValue(one.Name, out var last) || last is null) return;
        if (!one.Found.AsSpan().SequenceEqual(last)) throw new PromiseBrokenException("I50", $"{one.Worker} was granted {one} with the value {Convert.ToHexString(one.Found)}, not marked as in doubt, but the last value written was {Convert.ToHexString(last)}");
    }

    /// <summary>Checks I49: a client loses its locks only if it was disconnected, its lease expired on its own clock, or an operator revoked them.</summary>
    public void Lost(Worker worker, string why, LockCall call, bool isMoving)
    {
        if (worker.Ids.Any(id => Revoked.Contains(id) || Revoked.Contains(id with { Incarnation = 0 }))) return;
        if (IsCalm) throw new PromiseBrokenException("I49", $"{worker} lost its locks although no fault is active: {why}");
        if (worker.HasTime && !isMoving && call.Daemon == worker.Host && !call.IsBroken && world.Words is not null && Math.Max(call.Daemon.LastWithoutQuorum, _lastForgotten) < call.Began) throw new PromiseBrokenException("I49", $"{worker} lost its locks although its lease was valid and its node never lost quorum: {why}");
    }

    /// <summary>Checks I47: all members have the same lock table at the same log position.</summary>
    public void Look(Host host, MembershipNode node)
    {
        var place = (host.View!.Id.Ring, node.LocksPosition);   // not null: a live lock table implies a view
        if (node.LocksPosition.Era > _era) BeginEra(host.View, node.LocksPosition.Era);
        var writer = new StateWriter();
        ((ILargeTable)node.Locks).WriteDigest(writer);
        var table = BitConverter.ToUInt64(writer.ToArray());
        if (_tables.Count >= PlacesMax) _tables.Clear();
        var lines = world.TraceSink is null ? [] : Lines(node);
        if (_tables.TryAdd(place, (table, host, lines)) || _tables[place].Table == table) return;
        var (_, other, those) = _tables[place];
        throw new PromiseBrokenException("I47", $"at {place.LocksPosition} nodes {other.Id} and {host.Id} have different lock tables{(lines.Count == 0 ? "" : $": {string.Join("; ", those.Except(lines))}; and {string.Join("; ", lines.Except(those))}")}");
    }

    /// <summary>Handles the start of an era. If no member had the newest lock table, an older table becomes valid, with its values and locks.</summary>
    private void BeginEra(View view, ulong era)
    {
        if (!view.Members.Any(member => world.Hosts[world.Nodes.Position(member.Node)].LocksSeen.Era == _era))
        {
            _written.Clear();
            _lastForgotten = world.Now;
        }

        _era = era;
    }

    /// <summary>Formats a lock table for the trace: one line for each holder or waiter, with the lock's value.</summary>
    private static List<string> Lines(MembershipNode node) =>
        [.. node.Locks.LocksAfter("").SelectMany(static name => name.Entries.Select(line => $"{line.Name} [{Convert.ToHexString(name.Value)}{(name.IsInDoubt ? "?" : "")}] {line.Session.Node}.{line.Session.Number}#{line.Request} holds {line.Held} wants {line.Wanted} token {line.Token:x}"))];
}
