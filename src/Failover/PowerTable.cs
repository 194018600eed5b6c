using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>A machine that is about to be switched off. One at a time: whoever acts next has to know how the last one ended.</summary>
/// <param name="Shooter">Whose keeper does it.</param>
/// <param name="Node">The machine.</param>
/// <param name="Since">Names its absence; 0: it was a member.</param>
/// <param name="At">Where in the order this was decided; names it.</param>
/// <param name="Milliseconds">After so long nothing of it is under way any more.</param>
/// <param name="StaysOff">It is not switched on again by itself.</param>
/// <param name="HasFailed">Its devices did not say "off" in the end. They may still do what they were told, so it is open until its time is over.</param>
internal sealed record Shot(NodeId Shooter, NodeId Node, ulong Since, LogPosition At, uint Milliseconds, bool StaysOff, bool HasFailed = false);

/// <summary>What all members know of the power of one machine.</summary>
internal sealed class MachinePower
{
    /// <summary>A machine is switched off so often within an hour, and not again: what does not come back healthy after that has to be looked at.</summary>
    public const int ShotsMax = 3;

    /// <summary>A watchdog resets it so long after its last feed, in milliseconds; 0: none that is known of.</summary>
    public uint Watchdog { get; set; }

    /// <summary>It is missing, and since then no lease of it has been left: whatever it did not end in time keeps its watchdog from being fed.</summary>
    public bool IsClear { get; set; }

    /// <summary>Its daemon said that it leaves, and it is missing since then: nothing was left on it.</summary>
    public bool HasLeft { get; set; }

    /// <summary>An operator wants it off.</summary>
    public bool IsWantedOff { get; set; }

    /// <summary>It was switched off by the cluster, or may have been, and has to be switched on again.</summary>
    public bool IsToComeBack { get; set; }

    /// <summary>It was switched on again, and has not come back yet.</summary>
    public bool IsStarting { get; set; }

    /// <summary>Its daemon's run when one of the two last was said; 0: it was missing. Another run is the answer to both.</summary>
    public ulong Boot { get; set; }

    /// <summary>When it was switched off within the last hour.</summary>
    public List<LogPosition> Shots { get; } = [];

    /// <summary>How the last attempt ended, a sentence; empty: there was none.</summary>
    public string Outcome { get; set; } = "";

    public bool IsEmpty => Watchdog == 0 && !HasLeft && !IsWantedOff && !IsToComeBack && !IsStarting && Shots.Count == 0 && Outcome.Length == 0;
}

/// <summary>What all members know of the power of machines, in the table of resources: who is being switched off, who was, and whose watchdog is armed.</summary>
internal sealed class PowerTable
{
    private readonly SortedDictionary<NodeId, MachinePower> _machines = [];

    /// <summary>Null: nobody is being switched off.</summary>
    public Shot? Shot { get; set; }

    /// <summary>Of which something is known, ascending.</summary>
    public IEnumerable<KeyValuePair<NodeId, MachinePower>> Machines => _machines;

    /// <summary>Null: nothing is known.</summary>
    public MachinePower? Find(NodeId node) => _machines.GetValueOrDefault(node);

    /// <summary>To be changed.</summary>
    public MachinePower Of(NodeId node) => _machines.TryGetValue(node, out var machine) ? machine : _machines[node] = new MachinePower();

    /// <param name="writer">By rules that know of power.</param>
    /// <param name="isDurable">For the disk: a watchdog may be another one after a start of all nodes.</param>
    public void Write(StateWriter writer, bool isDurable)
    {
        writer.Flag(Shot is not null);
        if (Shot is { } shot)
        {
            writer.Node(shot.Shooter);
            writer.Node(shot.Node);
            writer.UInt64(shot.Since);
            Write(writer, shot.At);
            writer.UInt32(shot.Milliseconds);
            writer.Flag(shot.StaysOff);
            writer.Flag(shot.HasFailed);
        }

        var known = _machines.Where(static machine => !machine.Value.IsEmpty).ToList();
        writer.UInt16((ushort)known.Count);
        foreach (var (node, machine) in known)
        {
            writer.Node(node);
            writer.UInt32(isDurable ? 0 : machine.Watchdog);
            writer.Flag(!isDurable && machine.IsClear);
            writer.Flag(machine.HasLeft);
            writer.Flag(machine.IsWantedOff);
            writer.Flag(machine.IsToComeBack);
            writer.Flag(machine.IsStarting);
            writer.UInt64(machine.Boot);
            writer.UInt16((ushort)machine.Shots.Count);
            foreach (var place in machine.Shots) Write(writer, place);
            writer.Text(machine.Outcome);
        }
    }

    public static PowerTable Read(ref StateReader reader)
    {
        var table = new PowerTable();
        if (reader.Flag()) table.Shot = new Shot(reader.Node(), reader.Node(), reader.UInt64(), ReadPlace(ref reader), reader.UInt32(), reader.Flag(), reader.Flag());
        for (var left = reader.Count(sizeof(ushort) + sizeof(uint)); left > 0 && !reader.HasFailed; left--)
        {
            var machine = table.Of(reader.Node());
            machine.Watchdog = reader.UInt32();
            (machine.IsClear, machine.HasLeft, machine.IsWantedOff, machine.IsToComeBack, machine.IsStarting) = (reader.Flag(), reader.Flag(), reader.Flag(), reader.Flag(), reader.Flag());
            machine.Boot = reader.UInt64();
            for (var shots = reader.Count(2 * sizeof(ulong)); shots > 0; shots--) machine.Shots.Add(ReadPlace(ref reader));
            machine.Outcome = reader.Text();
        }

        return table;
    }

    private static void Write(StateWriter writer, LogPosition place)
    {
        writer.UInt64(place.Era);
        writer.UInt64(place.Step);
    }

    private static LogPosition ReadPlace(ref StateReader reader) => new(reader.UInt64(), reader.UInt64());
}
