using System.Security.Cryptography;
using Membership.Client;

namespace Membership.StateApplication;

/// <summary>A list of blocks that only grows, and counts how often this process has saved one.</summary>
internal sealed class Blocks : IReplicatedState<Blocks, int>
{
    public const int BlockBytes = 32 << 10;

    private static int _saves;

    private readonly List<byte[]> _blocks = [];

    public static int Saves => Volatile.Read(ref _saves);

    public static async Task<Blocks> LoadAsync(Stream source, int format)
    {
        var loaded = new Blocks();
        while (true)
        {
            var block = new byte[BlockBytes];
            if (await source.ReadAtLeastAsync(block, BlockBytes, throwOnEndOfStream: false) == 0) return loaded;
            loaded._blocks.Add(block);
        }
    }

    /// <summary>Returns the number of blocks and their hash.</summary>
    public static string Digest(byte[][] blocks)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var block in blocks) hash.AppendData(block);
        return $"{blocks.Length} {Convert.ToHexString(hash.GetHashAndReset())}";
    }

    public byte[][] Capture() => [.. _blocks];

    public int Apply(ReadOnlySpan<byte> command)
    {
        _blocks.Add(command.ToArray());
        return _blocks.Count;
    }

    public Func<Stream, Task> Save(int format)
    {
        Interlocked.Increment(ref _saves);
        var blocks = Capture();
        return async destination =>
        {
            foreach (var block in blocks) await destination.WriteAsync(block);
        };
    }
}
