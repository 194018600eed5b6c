using System.Net.Sockets;
using Membership.Grpc.Unix;
using Xunit;

namespace Membership.Grpc.Tests;

public sealed class PolledStreamTests : IDisposable
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(20);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("membership-polled.");
    private readonly Socket _local = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly Socket _peer;
    private readonly DedicatedThreadSocketStream _stream;

    public PolledStreamTests()
    {
        var address = new UnixDomainSocketEndPoint(Path.Combine(_folder.FullName, "s"));
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(address);
        listener.Listen();
        _local.Connect(address);
        _peer = listener.Accept();
        _stream = new DedicatedThreadSocketStream(_local);
    }

    [Fact]
    public async Task Bytes_arrive_in_order_when_reads_come_from_different_threads()
    {
        byte[] sent = [.. Enumerable.Range(0, 100_000).Select(number => (byte)(number * 31))];
        var sending = _peer.SendAsync(sent);
        var received = new MemoryStream();
        byte[] buffer = new byte[4096];

        while (received.Length < sent.Length)
        {
            int count = await _stream.ReadAsync(buffer).AsTask().WaitAsync(WaitLimit);
            received.Write(buffer, 0, count);
            if (received.Length % 2 == 0) await Task.Yield();   // issues the next read from another thread
        }

        Assert.Equal(sent.Length, await sending);
        Assert.Equal(sent, received.ToArray());
    }

    [Fact]
    public async Task Zero_byte_read_waits_for_data_without_consuming_it()
    {
        var pendingRead = _stream.ReadAsync(Memory<byte>.Empty).AsTask();
        Assert.False(pendingRead.IsCompleted);
        _peer.Send("ab"u8);

        Assert.Equal(0, await pendingRead.WaitAsync(WaitLimit));
        Assert.Equal(2, await _stream.ReadAsync(new byte[8]).AsTask().WaitAsync(WaitLimit));
    }

    [Fact]
    public async Task Read_returns_zero_when_the_peer_closes_the_socket()
    {
        var pendingRead = _stream.ReadAsync(new byte[8]).AsTask();

        _peer.Dispose();

        Assert.Equal(0, await pendingRead.WaitAsync(WaitLimit));
    }

    [Fact]
    public async Task Dispose_completes_a_pending_read_and_rejects_later_reads()
    {
        var pendingRead = _stream.ReadAsync(new byte[8]).AsTask();

        await _stream.DisposeAsync();

        await Task.WhenAny(pendingRead).WaitAsync(WaitLimit);   // the read may either fail or report the end of the stream
        await Assert.ThrowsAsync<ObjectDisposedException>(
            async () => Assert.Fail($"{await _stream.ReadAsync(new byte[8])} bytes were read"));
        Assert.Equal(0, await _peer.ReceiveAsync(new byte[8]).WaitAsync(WaitLimit));
    }

    public void Dispose()
    {
        _stream.Dispose();
        _peer.Dispose();
        _local.Dispose();
        _folder.Delete(recursive: true);
    }
}
