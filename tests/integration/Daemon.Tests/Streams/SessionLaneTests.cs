using System.Buffers;
using System.Buffers.Binary;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams.FastPath;

namespace Membership.Daemon.Tests.Streams;

/// <summary>Tests how a fast-path connection reassembles requests that arrive in fragments.</summary>
public sealed class SessionLaneTests
{
    [Fact]
    public async Task A_large_request_that_the_ring_thread_receives_in_full_is_not_waited_for_again()
    {
        using var client = new ScriptedConnection();
        var lengths = new FastPathRequestFormat<string>(static (in ReadOnlySequence<byte> bytes) => $"{bytes.Length} bytes", static _ => true);
        using var lane = new FastPathConnection<string>(client, 1 << 20, lengths);
        var last = Framed(FastPathOffer.RingThreadIoBytesMax - 1);
        client.Arrive([.. Framed(33_000), .. Framed(1), .. last[..3]]);   // the first request enlarges the receive buffer
        for (var request = 0; request < 2; request++) Assert.True(await lane.MoveNext(CancellationToken.None).WaitAsync(TestDaemons.Limit));
        var next = lane.MoveNext(CancellationToken.None);

        client.Arrive(last[3..]);

        Assert.True(await next.WaitAsync(TestDaemons.Limit));
        Assert.Equal("16383 bytes", lane.Current);
    }

    private static byte[] Framed(int length)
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
        public void Arrive(byte[] bytes)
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
