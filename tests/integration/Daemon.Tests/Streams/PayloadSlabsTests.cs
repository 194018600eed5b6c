using Membership.Daemon.Streams;
using Xunit;

namespace Membership.Daemon.Tests.Streams;

public sealed class PayloadSlabsTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(40)]
    public void Payloads_of_any_length_reuse_memory_and_never_overwrite_a_live_one(int live)
    {
        const int Payloads = 1000;
        var (slabs, random) = (new PayloadSlabs(), new Random(1));
        var payloads = new Queue<(ArraySegment<byte> Bytes, byte Mark)>();
        HashSet<byte[]?> arrays = [];

        for (var count = 0; count < Payloads; count++)
        {
            if (payloads.Count == live)
            {
                var (oldest, mark) = payloads.Dequeue();
                Assert.False(oldest.AsSpan().ContainsAnyExcept(mark));
                slabs.Free(oldest);
            }
            var bytes = slabs.Allocate(count % 100 == 0 ? PayloadSlabs.SharedBytesMax + 1 : random.Next(1, PayloadSlabs.SharedBytesMax));
            bytes.AsSpan().Fill((byte)count);
            payloads.Enqueue((bytes, (byte)count));
            if (bytes.Count <= PayloadSlabs.SharedBytesMax) arrays.Add(bytes.Array);
        }

        Assert.InRange(arrays.Count, 1, 16);
    }
}
