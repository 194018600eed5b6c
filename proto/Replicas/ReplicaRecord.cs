using System.Globalization;
using System.Text;

namespace Membership.Client.Replicas;

/// <summary>The random identity of a replica, which lasts as long as its copy of the state.</summary>
internal readonly record struct ReplicaId(long Value)
{
    /// <summary>Whether the replica knows all commands and the appendix of a record, which it declares with the sign bit (R12).</summary>
    public bool IsSupported => Value < 0;

    public static ReplicaId Decode(ref ReplicaDecoder source) => new(source.Number());

    public override string ToString() => Value.ToString("x16", CultureInfo.InvariantCulture);
}

/// <summary>One history of the state. The founder tells apart histories that have the same number after checkpoints were lost.</summary>
internal readonly record struct StateGeneration(long Number, ReplicaId Founder);

/// <summary>A period with one list of replicas. The default value precedes the first generation.</summary>
internal readonly record struct ReplicaEpoch(StateGeneration Generation, long Number)
{
    public static ReplicaEpoch Decode(ref ReplicaDecoder source) =>
        new(new StateGeneration(source.Number(), ReplicaId.Decode(ref source)), source.Number());

    public bool IsAtMost(ReplicaEpoch other) => Generation == other.Generation && Number <= other.Number;

    public ReplicaEncoder Encode(ReplicaEncoder target) => target.Number(Generation.Number).Number(Generation.Founder.Value).Number(Number);
}

/// <summary>Identifies a replica's process, for operators and for the proof of its exit. An unknown number is 0.</summary>
/// <param name="Host">The host's name, shortened so that a full list fits into a checkpoint.</param>
/// <param name="Id">The process id.</param>
/// <param name="StartTicks">The kernel's start time of the process.</param>
/// <param name="Machine">A hash that identifies the host across reboots. Only a cluster node has one.</param>
/// <param name="Boot">A hash of the kernel's boot id.</param>
/// <param name="Namespace">A hash of the host's name and of the namespaces in which the id and the start time are valid.</param>
internal sealed record ReplicaProcess(string Host, int Id, long StartTicks = 0, long Machine = 0, long Boot = 0, long Namespace = 0)
{
    public const int HostBytesMax = 60;

    public override string ToString() => $"process {Id} on {Host}";
}

/// <summary>A replica with its process, the highest format that it reads, and the number of replicas that it demands.</summary>
internal sealed record ReplicaEntry(ReplicaId Id, int Format, int Minimum, ReplicaProcess Process)
{
    public static ReplicaEntry Decode(ref ReplicaDecoder source) => new(
        ReplicaId.Decode(ref source), (int)source.Number(), (int)source.Number(),
        new ReplicaProcess(
            source.Text(), (int)source.Number(), source.Number(), source.Number(), source.Number(),
            source.Number()));

    public ReplicaEncoder Encode(ReplicaEncoder target) => target
        .Number(Id.Value).Number(Format).Number(Minimum).Bytes(Encoding.ASCII.GetBytes(Process.Host)).Number(Process.Id)
        .Number(Process.StartTicks).Number(Process.Machine).Number(Process.Boot).Number(Process.Namespace);
}

/// <summary>A replica that was dropped for its slowness, and the rounds for which it is then kept off the list (R11).</summary>
internal readonly record struct Laggard(ReplicaId Id, int DelayRounds)
{
    public static Laggard Decode(ref ReplicaDecoder source) => new(ReplicaId.Decode(ref source), (int)source.Number());
}

/// <summary>The content of a state's checkpoint: the latest epoch, its format, and the replicas that hold every committed write.</summary>
/// <remarks>The other properties form an appendix at the end of a checkpoint or message. A stored record may lack it.</remarks>
internal sealed record ReplicaRecord(ReplicaEpoch Epoch, int Format, ReplicaEntry[] Replicas)
{
    /// <summary>So many fit into a checkpoint beside the longest list.</summary>
    public const int LaggardsMax = 4;
    private const int Layout = 1;

    /// <summary>The marker of an extended state. It replaces the format, which is then found only in the appendix.</summary>
    private const int ExtendedFormat = int.MaxValue;

    public static readonly ReplicaRecord None = new(default, 0, []);

    /// <summary>Dropped replicas whose copy may be needed. They confirm nothing, but a new generation waits for them (R7).</summary>
    public ReplicaEntry[] Reserves { get; init; } = [];

    public Laggard[] Laggards { get; init; } = [];

    /// <summary>Whether the record has the marker that keeps unsupported replicas out (R12). Only a new epoch may add it.</summary>
    public bool IsExtended { get; init; }

    /// <summary>Whether an unlisted replica may still have a read lease when this epoch begins (F3).</summary>
    public bool AwaitsLeases { get; init; }

    /// <summary>Whether an operator has discarded all copies of earlier epochs (P7). Such a generation has no founder.</summary>
    public bool IsCleared => Epoch.Generation is { Number: > 0, Founder.Value: 0 };

    public int Minimum => Replicas.Length == 0 ? 1 : Replicas.Max(static replica => replica.Minimum);

    /// <summary>The listed replicas and the reserves.</summary>
    public IEnumerable<ReplicaEntry> Holders => Replicas.Concat(Reserves);

    /// <summary>Parses the value of a checkpoint. One that may have missed a write names no replica (R7).</summary>
    public static ReplicaRecord Parse(ReadOnlySpan<byte> value, bool mayBeStale)
    {
        var source = new ReplicaDecoder(value);
        var record = Decode(ref source).WithAppendix(ref source);
        return mayBeStale ? record.Emptied() : record;
    }

    /// <summary>Like <see cref="Parse"/>, but returns null if the value is not a record.</summary>
    public static ReplicaRecord? TryParse(ReadOnlySpan<byte> value, bool mayBeStale)
    {
        try
        {
            return Parse(value, mayBeStale);
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    public static ReplicaRecord Decode(ref ReplicaDecoder source) => source.Number() == Layout
        ? new(ReplicaEpoch.Decode(ref source), (int)source.Number(), source.List(ReplicaEntry.Decode))
        : throw new InvalidDataException("the list of replicas has an unknown layout");

    /// <summary>Completes the result of <see cref="Decode"/>. The zeros that pad a checkpoint read as no appendix.</summary>
    public ReplicaRecord WithAppendix(ref ReplicaDecoder source)
    {
        if (source.IsAtEnd || source.Number() is not (> 0 and var format))
        {
            return Format != ExtendedFormat
                ? this
                : this with { IsExtended = true, Format = Replicas.Length == 0 ? 1 : Replicas.Min(static replica => replica.Format) };
        }
        return this with
        {
            IsExtended = Format == ExtendedFormat,
            Format = (int)format,
            AwaitsLeases = source.Flag(),
            Reserves = source.List(ReplicaEntry.Decode),
            Laggards = source.List(Laggard.Decode),
        };
    }

    public bool Lists(ReplicaId id)
    {
        foreach (var replica in Replicas)
        {
            if (replica.Id == id) return true;
        }
        return false;
    }

    /// <summary>Returns the absent replicas that the state waits for, as an observer of the group sees it.</summary>
    public List<ReplicaEntry> FindAwaited(Func<ReplicaEntry, bool> isConnected) =>
        [.. (Replicas.Any(isConnected) ? Replicas : Holders).Where(replica => !isConnected(replica))];

    /// <summary>Whether a replica is kept off the list for its slowness.</summary>
    public bool IsTooSlow(ReplicaId id) => !Lists(id) && Laggards.Any(laggard => laggard.Id == id && laggard.DelayRounds > 0);

    /// <summary>Removes a replica that has left for good. Its departure from the group ends the epoch.</summary>
    public ReplicaRecord Without(ReplicaId id) => this with
    {
        Replicas = [.. Replicas.Where(replica => replica.Id != id)],
        Reserves = [.. Reserves.Where(replica => replica.Id != id)],
    };

    public ReplicaRecord Emptied() => new(Epoch with { Number = Epoch.Number + 1 }, Format, []) { IsExtended = IsExtended };

    public ReplicaRecord Cleared() => Emptied() with { Epoch = new(Epoch.Generation with { Founder = default }, Epoch.Number + 1) };

    public ReplicaEncoder Encode(ReplicaEncoder target) => Epoch.Encode(target.Number(Layout))
        .Number(IsExtended ? ExtendedFormat : Format).List(Replicas, static (replica, list) => replica.Encode(list));

    public ReplicaEncoder EncodeAppendix(ReplicaEncoder target) => target
        .Number(Format).Flag(AwaitsLeases).List(Reserves, static (replica, list) => replica.Encode(list))
        .List(Laggards, static (laggard, list) => list.Number(laggard.Id.Value).Number(laggard.DelayRounds));

    public byte[] ToBytes(int paddedTo = 0)
    {
        var encoded = EncodeAppendix(Encode(new ReplicaEncoder())).Written;
        var bytes = new byte[Math.Max(paddedTo, encoded.Length)];
        encoded.CopyTo(bytes);
        return bytes;
    }
}
