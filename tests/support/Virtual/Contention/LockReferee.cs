using Membership.Dlm;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>Sees what all programs do under their locks, and the tables of all nodes, at the same instant.</summary>
/// <param name="world">Whose clock it goes by.</param>
internal sealed class LockReferee(World world)
{
    /// <summary>Every so many names are for several programs at a time.</summary>
    private const int SemaphoreEvery = 8;

    /// <summary>Tables that are remembered for those who come later to the same place.</summary>
    private const int PlacesMax = 4096;

    private readonly Dictionary<string, List<WorkerLock>> _holders = [];
    private readonly Dictionary<string, byte[]?> _written = [];
    private readonly Dictionary<(RingId Ring, LogPosition Place), (ulong Table, Host Host, List<string> Lines)> _tables = [];

    /// <summary>Faults are over, and all are together: nobody loses anything any more.</summary>
    public bool IsCalm { get; set; }

    private ulong _era;

    /// <summary>When a primary view last began with an older table than there had been.</summary>
    private long _lastForgotten = long.MinValue;

    /// <summary>Programs are frozen at times.</summary>
    public bool Freezes { get; set; } = true;

    /// <summary>Sessions that an operator ended. Without a boot: the one of that number at any start of its daemon.</summary>
    public HashSet<SessionId> Revoked { get; } = [];

    public static string NameOf(int number) => number % SemaphoreEvery == SemaphoreEvery - 1 ? $"slots {number}" : $"item {number}";

    /// <summary>So many programs may have a name at a time.</summary>
    public static ushort SlotsOf(string name) => (ushort)(name.StartsWith("slots", StringComparison.Ordinal) ? 2 + (name.Length % 2) : 1);

    /// <summary>I44, I45: a program begins to act on a lock, or goes on in another mode.</summary>
    public void Begin(WorkerLock one)
    {
        if (!_holders.TryGetValue(one.Name, out var holders)) _holders[one.Name] = holders = [];
        var beside = 0;
        foreach (var other in holders)
        {
            if (other == one || !other.IsActing || LockModes.AreCompatible(other.Held!.Value, one.Held!.Value) || (one.Slots > 1 && ++beside < one.Slots)) continue;   // both act
            throw new PromiseBrokenException("I44", $"{one.Worker} has {one} while {other.Worker} has {other}");
        }

        if (!holders.Contains(one)) holders.Add(one);
        CheckValue(one);
        one.Found = null;
        if (one.Slots == 1) world.CheckToken(one.Worker.Host, one.Worker, one.Name, one.Mode, one.Token);
    }

    /// <summary>A program acts on a lock no more.</summary>
    public void End(WorkerLock one)
    {
        if (_holders.TryGetValue(one.Name, out var holders)) holders.Remove(one);
    }

    /// <summary>The last holder that was alone leaves a value; null: it may not have reached the table.</summary>
    public void Written(string name, byte[]? value) => _written[name] = value;

    /// <summary>I50: a value without a mark of doubt is that of the last one who wrote. None at all is none: the lock may have been forgotten meanwhile.</summary>
    private void CheckValue(WorkerLock one)
    {
        if (one is { Found: null or [] } or { Held: not (LockMode.ProtectedRead or LockMode.ProtectedWrite or LockMode.Exclusive) } || !_written.TryGetValue(one.Name, out var last) || last is null) return;
        if (!one.Found.AsSpan().SequenceEqual(last)) throw new PromiseBrokenException("I50", $"{one.Worker} gets {one} with the value {Convert.ToHexString(one.Found)}, without doubt, and {Convert.ToHexString(last)} was written last");
    }

    /// <summary>I49: who has lost its locks was cut off, or its clock was not well, or an operator wanted it.</summary>
    public void Lost(Worker worker, string why, LockCall call, bool isMoving)
    {
        if (worker.Ids.Any(id => Revoked.Contains(id) || Revoked.Contains(id with { Incarnation = 0 }))) return;
        if (IsCalm) throw new PromiseBrokenException("I49", $"nothing fails, and {worker} has lost its locks: {why}");
        if (worker.HasTime && !isMoving && call.Daemon == worker.Host && !call.IsBroken && world.Words is not null && Math.Max(call.Daemon.LastWithoutQuorum, _lastForgotten) < call.Began) throw new PromiseBrokenException("I49", $"{worker} has time left, its node was quorate all the time, and it has lost its locks: {why}");
    }

    /// <summary>I47: at one place of the order all members have the same table.</summary>
    public void Look(Host host, MembershipNode node)
    {
        var place = (host.View!.Id.Ring, node.LocksPosition);   // not null: the locks live in a view
        if (node.LocksPosition.Era > _era) BeginEra(host.View, node.LocksPosition.Era);
        var writer = new StateWriter();
        ((ILargeTable)node.Locks).WriteDigest(writer);
        var table = BitConverter.ToUInt64(writer.ToArray());
        if (_tables.Count >= PlacesMax) _tables.Clear();
        var lines = world.TraceSink is null ? [] : Lines(node);
        if (_tables.TryAdd(place, (table, host, lines)) || _tables[place].Table == table) return;
        var (_, other, those) = _tables[place];
        throw new PromiseBrokenException("I47", $"at {place.LocksPosition} nodes {other.Id} and {host.Id} have different locks{(lines.Count == 0 ? "" : $": {string.Join("; ", those.Except(lines))}; and {string.Join("; ", lines.Except(those))}")}");
    }

    /// <summary>Where nobody is left who had the newest table an older one counts, with the values and the locks that it has.</summary>
    private void BeginEra(View view, ulong era)
    {
        if (!view.Members.Any(member => world.Hosts[world.Nodes.Position(member.Node)].LocksSeen.Era == _era))
        {
            _written.Clear();
            _lastForgotten = world.Now;
        }

        _era = era;
    }

    /// <summary>What a trace tells of a table: a line for each place at a name, with the value of that.</summary>
    private static List<string> Lines(MembershipNode node) =>
        [.. node.Locks.LocksAfter("").SelectMany(static name => name.Entries.Select(line => $"{line.Name} [{Convert.ToHexString(name.Value)}{(name.IsInDoubt ? "?" : "")}] {line.Session.Node}.{line.Session.Number}#{line.Request} has {line.Held} wants {line.Wanted} token {line.Token:x}"))];
}
