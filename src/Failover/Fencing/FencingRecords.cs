using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Fencing;

/// <summary>A machine that is about to be switched off. One at a time: whoever acts next has to know how the last one ended.</summary>
/// <param name="Executor">Whose keeper does it.</param>
/// <param name="Node">The machine.</param>
/// <param name="AbsenceId">Names its absence; 0: it was a member.</param>
/// <param name="DecidedAt">Where in the order this was decided; names it.</param>
/// <param name="Milliseconds">After so long nothing of it is under way any more.</param>
/// <param name="StaysOff">It is not switched on again by itself.</param>
/// <param name="HasFailed">Its devices did not say "off" in the end. They may still do what they were told, so it is open until its time is over.</param>
internal sealed record FenceOperation(NodeId Executor, NodeId Node, ulong AbsenceId, LogPosition DecidedAt, uint Milliseconds, bool StaysOff, bool HasFailed = false);

/// <summary>What all members know of the power of one machine.</summary>
internal sealed class NodePowerRecord
{
    /// <summary>A machine is switched off so often within an hour, and not again: what does not come back healthy after that has to be looked at.</summary>
    public const int AttemptsPerHourMax = 3;

    /// <summary>A watchdog resets it so long after its last feed, in milliseconds; 0: none that is known of.</summary>
    public uint Watchdog { get; set; }

    /// <summary>It is missing, and since then no lease of it has been left: whatever it did not end in time keeps its watchdog from being fed.</summary>
    public bool IsClear { get; set; }

    /// <summary>Its daemon said that it leaves, and it is missing since then: nothing was left on it.</summary>
    public bool HasLeftCleanly { get; set; }

    /// <summary>An operator wants it off.</summary>
    public bool IsWantedOff { get; set; }

    /// <summary>It was switched off by the cluster, or may have been, and has to be switched on again.</summary>
    public bool IsPowerOnPending { get; set; }

    /// <summary>It was switched on again, and has not come back yet.</summary>
    public bool IsBooting { get; set; }

    /// <summary>Its daemon's run when one of the two last was said; 0: it was missing. Another run is the answer to both.</summary>
    public ulong Incarnation { get; set; }

    /// <summary>When it was switched off within the last hour.</summary>
    public List<LogPosition> RecentAttempts { get; } = [];

    /// <summary>How the last attempt ended, a sentence; empty: there was none.</summary>
    public string Outcome { get; set; } = "";

    public bool IsEmpty => Watchdog == 0 && !HasLeftCleanly && !IsWantedOff && !IsPowerOnPending && !IsBooting && RecentAttempts.Count == 0 && Outcome.Length == 0;
}

/// <summary>What all members know of the power of machines, in the table of resources: who is being switched off, who was, and whose watchdog is armed.</summary>
internal sealed class FencingRecords
{
    private readonly SortedDictionary<NodeId, NodePowerRecord> _machines = [];

    /// <summary>Null: nobody is being switched off.</summary>
    public FenceOperation? FenceOperation { get; set; }

    /// <summary>Of which something is known, ascending.</summary>
    public IEnumerable<KeyValuePair<NodeId, NodePowerRecord>> Nodes => _machines;

    /// <summary>Null: nothing is known.</summary>
    public NodePowerRecord? Find(NodeId node) => _machines.GetValueOrDefault(node);

    /// <summary>To be changed.</summary>
    public NodePowerRecord GetOrAdd(NodeId node) => _machines.TryGetValue(node, out var machine) ? machine : _machines[node] = new NodePowerRecord();

    /// <param name="writer">By rules that know of power.</param>
    /// <param name="isDurable">For the disk: a watchdog may be another one after a start of all nodes.</param>
    public void Write(StateWriter writer, bool isDurable)
    {
        writer.WriteBoolean(FenceOperation is not null);
        if (FenceOperation is { } shot)
        {
            writer.WriteNodeId(shot.Executor);
            writer.WriteNodeId(shot.Node);
            writer.WriteUInt64(shot.AbsenceId);
            Write(writer, shot.DecidedAt);
            writer.WriteUInt32(shot.Milliseconds);
            writer.WriteBoolean(shot.StaysOff);
            writer.WriteBoolean(shot.HasFailed);
        }

        var known = _machines.Where(static machine => !machine.Value.IsEmpty).ToList();
        writer.WriteUInt16((ushort)known.Count);
        foreach (var (node, machine) in known)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt32(isDurable ? 0 : machine.Watchdog);
            writer.WriteBoolean(!isDurable && machine.IsClear);
            writer.WriteBoolean(machine.HasLeftCleanly);
            writer.WriteBoolean(machine.IsWantedOff);
            writer.WriteBoolean(machine.IsPowerOnPending);
            writer.WriteBoolean(machine.IsBooting);
            writer.WriteUInt64(machine.Incarnation);
            writer.WriteUInt16((ushort)machine.RecentAttempts.Count);
            foreach (var place in machine.RecentAttempts) Write(writer, place);
            writer.WriteString(machine.Outcome);
        }
    }

    public static FencingRecords Read(ref StateReader reader)
    {
        var table = new FencingRecords();
        if (reader.ReadBoolean()) table.FenceOperation = new FenceOperation(reader.ReadNodeId(), reader.ReadNodeId(), reader.ReadUInt64(), ReadPlace(ref reader), reader.ReadUInt32(), reader.ReadBoolean(), reader.ReadBoolean());
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(uint)); left > 0 && !reader.HasFailed; left--)
        {
            var machine = table.GetOrAdd(reader.ReadNodeId());
            machine.Watchdog = reader.ReadUInt32();
            (machine.IsClear, machine.HasLeftCleanly, machine.IsWantedOff, machine.IsPowerOnPending, machine.IsBooting) = (reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadBoolean());
            machine.Incarnation = reader.ReadUInt64();
            for (var shots = reader.ReadCount(2 * sizeof(ulong)); shots > 0; shots--) machine.RecentAttempts.Add(ReadPlace(ref reader));
            machine.Outcome = reader.ReadString();
        }

        return table;
    }

    private static void Write(StateWriter writer, LogPosition place)
    {
        writer.WriteUInt64(place.Era);
        writer.WriteUInt64(place.Step);
    }

    private static LogPosition ReadPlace(ref StateReader reader) => new(reader.ReadUInt64(), reader.ReadUInt64());
}
