using System.Buffers.Binary;
using System.Globalization;
using Membership.Client;

namespace Membership.AspNetCore.DataProtection;

/// <summary>One key or revocation of a key ring, with its position in the order of storing.</summary>
internal sealed record KeyRingElement(int Number, byte[] Content);

/// <summary>Keeps a list of elements of any size in the checkpoints <c>@secret/keys/NAME/NUMBER</c>.</summary>
/// <remarks>
/// An element's checkpoint has a random id, the number of further parts, and the first part. The further parts are in
/// <c>@secret/keys/NAME/NUMBER-ID-INDEX</c>. They are written first, so no reader finds half an element.
/// </remarks>
internal sealed class KeyRingCheckpoints(ICheckpointClient checkpoints, string name)
{
    private const int HeaderBytes = sizeof(long) + 1;
    private const int PartBytes = Checkpoint.ValueBytesMax - HeaderBytes;

    private readonly string _prefix = $"@secret/keys/{name}/";

    /// <summary>Returns the elements in ascending order.</summary>
    public async Task<KeyRingElement[]> ReadAsync()
    {
        var found = (await checkpoints.ListAsync(_prefix).ConfigureAwait(false)).ToDictionary(static each => each.Name);
        var elements = new List<KeyRingElement>();
        foreach (var head in found.Values)
        {
            if (!int.TryParse(head.Name.AsSpan(_prefix.Length), NumberStyles.None, CultureInfo.InvariantCulture, out int number)) continue;
            if (head.Value.Length < HeaderBytes) throw CreateDamageError(head, "is too short");
            long id = BinaryPrimitives.ReadInt64LittleEndian(head.Value.Span);
            var further = Enumerable.Range(1, head.Value.Span[sizeof(long)]).Select(index => GetPartName(number, id, index))
                .SelectMany(part => found.GetValueOrDefault(part)?.Value.ToArray() ?? throw CreateDamageError(head, $"lacks {part}"));
            elements.Add(new KeyRingElement(number, [.. head.Value.Span[HeaderBytes..], .. further]));
        }
        return [.. elements.OrderBy(static element => element.Number)];
    }

    /// <summary>Stores an element. Returns false if its number is taken.</summary>
    public async Task<bool> TryAddAsync(KeyRingElement element)
    {
        var (id, parts) = (Random.Shared.NextInt64(), element.Content.Chunk(PartBytes).ToArray());
        byte[] head = [.. new byte[sizeof(long)], checked((byte)(parts.Length - 1)), .. parts[0]];
        BinaryPrimitives.WriteInt64LittleEndian(head, id);
        var written = new List<Checkpoint>();
        try
        {
            for (int index = 1; index < parts.Length; index++)
                written.Add(await checkpoints.PutAsync(GetPartName(element.Number, id, index), parts[index], 0).ConfigureAwait(false));
            await checkpoints.PutAsync($"{_prefix}{element.Number:d}", head, 0).ConfigureAwait(false);
            return true;
        }
        catch (CheckpointException failure) when (failure.Error is CheckpointError.Conflict or CheckpointError.Full)
        {
            foreach (var part in written) await checkpoints.DeleteAsync(part.Name, part.Version).ConfigureAwait(false);
            if (failure.Error == CheckpointError.Full) throw;
            return false;
        }
    }

    private static InvalidDataException CreateDamageError(Checkpoint head, string damage) =>
        new($"The key in checkpoint {head.Name} {damage}. Restore it, or give it up with mbr checkpoint delete {head.Name}.");

    private string GetPartName(int number, long id, int index) => $"{_prefix}{number:d}-{id:x16}-{index:d}";
}
