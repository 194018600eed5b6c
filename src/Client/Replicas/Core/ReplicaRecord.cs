using System.Globalization;
using System.Text;

namespace Membership.Client.Replicas;

/// <summary>The random identity of a replica, which lasts as long as its copy of the state.</summary>
internal readonly record struct ReplicaId(long Value)
{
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
            Encoding.ASCII.GetString(source.Bytes()), (int)source.Number(), source.Number(), source.Number(), source.Number(),
            source.Number()));

    public ReplicaEncoder Encode(ReplicaEncoder target) => target
        .Number(Id.Value).Number(Format).Number(Minimum).Bytes(Encoding.ASCII.GetBytes(Process.Host)).Number(Process.Id)
        .Number(Process.StartTicks).Number(Process.Machine).Number(Process.Boot).Number(Process.Namespace);
}

/// <summary>The content of a state's checkpoint: the latest epoch, its format, and the replicas that hold every committed write.</summary>
internal sealed record ReplicaRecord(ReplicaEpoch Epoch, int Format, ReplicaEntry[] Replicas)
{
    private const int Layout = 1;

    public static readonly ReplicaRecord None = new(default, 0, []);

    public int Minimum => Replicas.Length == 0 ? 1 : Replicas.Max(static replica => replica.Minimum);

    /// <summary>Parses a checkpoint. One that may have missed a write lists no replica (R7).</summary>
    public static ReplicaRecord From(Checkpoint? checkpoint)
    {
        if (checkpoint is null) return None;
        var source = new ReplicaDecoder(checkpoint.Value.Span);
        var record = Decode(ref source);
        return checkpoint.MayBeStale ? record.Emptied() : record;
    }

    public static ReplicaRecord Decode(ref ReplicaDecoder source) => source.Number() == Layout
        ? new(ReplicaEpoch.Decode(ref source), (int)source.Number(), source.List(ReplicaEntry.Decode))
        : throw new InvalidDataException("the list of replicas has an unknown layout");

    public bool Lists(ReplicaId id)
    {
        foreach (var replica in Replicas)
        {
            if (replica.Id == id) return true;
        }
        return false;
    }

    /// <summary>Removes a replica that has left for good. Its departure from the group ends the epoch.</summary>
    public ReplicaRecord Without(ReplicaId id) => this with { Replicas = [.. Replicas.Where(replica => replica.Id != id)] };

    public ReplicaRecord Emptied() => new(Epoch with { Number = Epoch.Number + 1 }, Format, []);

    public ReplicaEncoder Encode(ReplicaEncoder target) =>
        Epoch.Encode(target.Number(Layout)).Number(Format).List(Replicas, static (replica, list) => replica.Encode(list));

    public ReadOnlyMemory<byte> ToBytes() => Encode(new ReplicaEncoder()).Written;
}
