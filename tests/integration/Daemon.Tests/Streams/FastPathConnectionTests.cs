using System.Buffers;
using System.Buffers.Binary;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams.FastPath;

namespace Membership.Daemon.Tests.Streams;

/// <summary>Tests how a fast-path connection reassembles requests that arrive in fragments.</summary>
public sealed class FastPathConnectionTests
{
    [Fact]
    public async Task Large_request_completed_by_the_ring_thread_is_returned_without_waiting_for_more_data()
    {
        using var client = new ScriptedConnection();
        var lengths =
            new FastPathRequestFormat<string>(static (in ReadOnlySequence<byte> bytes) => $"{bytes.Length} bytes", static _ => true);
        using var fastPath = new FastPathConnection<string>(client, 1 << 20, lengths);
        var last = CreateFrame(FastPathOffer.RingThreadIoBytesMax - 1);
        client.SupplyBytes([.. CreateFrame(33_000), .. CreateFrame(1), .. last[..3]]);   // the first request enlarges the receive buffer
        for (var request = 0; request < 2; request++)
            Assert.True(await fastPath.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));
        var next = fastPath.MoveNext(CancellationToken.None);

        client.SupplyBytes(last[3..]);

        Assert.True(await next.WaitAsync(InProcessCluster.WaitTimeout));
        Assert.Equal("16383 bytes", fastPath.Current);
    }

    private static byte[] CreateFrame(int length)
    {
        var bytes = new byte[sizeof(int) + length];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, length);
        return bytes;
    }

    /// <summary>A fake connection that, like a socket, reports that it is readable only while it has unread bytes.</summary>
    private sealed class ScriptedConnection : IClientConnection
    {
        private ReadOnlyMemory<byte> _unread;
        private IRingClient? _waiting;

        /// <summary>Makes bytes available to read. All earlier bytes must have been received already.</summary>
        public void SupplyBytes(byte[] bytes)
        {
            Assert.True(_unread.IsEmpty);
            _unread = bytes;
            Interlocked.Exchange(ref _waiting, null)?.OnReadable();
        }

        public int? Receive(Span<byte> buffer)
        {
            if (_unread.IsEmpty) return null;
            var count = Math.Min(buffer.Length, _unread.Length);
            _unread.Span[..count].CopyTo(buffer);
            _unread = _unread[count..];
            return count;
        }

        public void NotifyWhenReadable(IRingClient client)
        {
            if (_unread.IsEmpty) _waiting = client;
            else client.OnReadable();
        }

        public int Send(ReadOnlySpan<byte> bytes) => throw new NotSupportedException();

        public Task SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken) => throw new NotSupportedException();

        public void Dispose() => _waiting = null;
    }
}
