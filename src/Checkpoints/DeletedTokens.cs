using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Membership.Quorum;

namespace Membership.Checkpoints;

/// <summary>The tokens of deleted checkpoints, which keep a fenced holder from creating one again (C10).</summary>
/// <param name="Latest">The latest deletions, oldest first, each with a hash of its name.</param>
/// <param name="Floor">The highest token of all earlier deletions, whose names are forgotten.</param>
internal sealed record DeletedTokens(IReadOnlyList<(ulong Name, ulong Token)> Latest, ulong Floor)
{
    /// <summary>The header, a value of the largest size and its name must fit into one record of the log.</summary>
    public const int LatestMax = 32;

    /// <summary>The cluster's tokens begin with an era.</summary>
    private const int EraShift = 32;

    /// <summary>
    /// Eras start from the clock, so a token whose era is a tiny fraction of the present one is an application's own number, such as a
    /// counter or a timestamp.
    /// </summary>
    private const int ForeignEraDivisor = 256;

    public static DeletedTokens None { get; } = new([], 0);

    public bool IsEmpty => Latest.Count == 0 && Floor == 0;

    /// <summary>Stands for unknown deletions, with any token that the cluster has issued before an era.</summary>
    public static DeletedTokens Before(ulong era) => new([], (era << EraShift) - 1);

    public DeletedTokens After(CheckpointRequest deletion)
    {
        if (deletion.Standing == TokenStanding.Unchecked || deletion.Token == 0) return this;
        var name = Hash(deletion.Name);
        (ulong Name, ulong Token)[] all = [.. Latest.Where(each => each.Name != name), (name, deletion.Token)];
        return all.Length <= LatestMax ? new(all, Floor) : new(all[1..], Math.Max(Floor, all[0].Token));
    }

    /// <summary>Returns true if a deletion forbids a write to a name that has no token of its own.</summary>
    /// <param name="era">The era of the table.</param>
    public bool Fences(CheckpointRequest write, ulong era)
    {
        if (write.Standing is TokenStanding.Unchecked or TokenStanding.HoldsName || write.Token == 0) return false;
        var name = Hash(write.Name);
        var deleted = Latest.Where(each => each.Name == name).Select(static each => (ulong?)each.Token).FirstOrDefault();
        var isOfFormerHolder = write.Standing == TokenStanding.Unheld && write.Token >> EraShift > era / ForeignEraDivisor;
        return write.Token < deleted || (isOfFormerHolder && write.Token <= (deleted ?? Floor));
    }

    public void Write(StateWriter writer)
    {
        writer.WriteUInt16((ushort)Latest.Count);
        foreach (var (name, token) in Latest)
        {
            writer.WriteUInt64(name);
            writer.WriteUInt64(token);
        }

        writer.WriteUInt64(Floor);
    }

    public static DeletedTokens Read(ref StateReader reader)
    {
        var latest = new (ulong Name, ulong Token)[reader.ReadCount(2 * sizeof(ulong))];
        for (var i = 0; i < latest.Length; i++) latest[i] = (reader.ReadUInt64(), reader.ReadUInt64());
        return new DeletedTokens(latest, reader.ReadUInt64());
    }

    private static ulong Hash(string name) => BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name)));
}
