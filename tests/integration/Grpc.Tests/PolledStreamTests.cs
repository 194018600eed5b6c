using System.Net.Sockets;
using Membership.Grpc.Unix;
using Xunit;

namespace Membership.Grpc.Tests;

public sealed class PolledStreamTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("membership-polled.");
    private readonly Socket _near = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly Socket _far;
    private readonly PolledStream _stream;

    public PolledStreamTests()
    {
        var address = new UnixDomainSocketEndPoint(Path.Combine(_folder.FullName, "s"));
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(address);
        listener.Listen();
        _near.Connect(address);
        _far = listener.Accept();
        _stream = new PolledStream(_near);
    }

    [Fact]
    public async Task Bytes_come_in_their_order_whoever_asks_for_them()
    {
        byte[] sent = [.. Enumerable.Range(0, 100_000).Select(number => (byte)(number * 31))];
        var sending = _far.SendAsync(sent);
        var seen = new MemoryStream();
        byte[] buffer = new byte[4096];

        while (seen.Length < sent.Length)
        {
            int count = await _stream.ReadAsync(buffer).AsTask().WaitAsync(Patience);
            seen.Write(buffer, 0, count);
            if (seen.Length % 2 == 0) await Task.Yield();   // issues the next read from another thread
        }

        Assert.Equal(sent.Length, await sending);
        Assert.Equal(sent, seen.ToArray());
    }

    [Fact]
    public async Task Read_without_a_buffer_waits_for_data_and_takes_none()
    {
        var waiting = _stream.ReadAsync(Memory<byte>.Empty).AsTask();
        Assert.False(waiting.IsCompleted);
        _far.Send("ab"u8);

        Assert.Equal(0, await waiting.WaitAsync(Patience));
        Assert.Equal(2, await _stream.ReadAsync(new byte[8]).AsTask().WaitAsync(Patience));
    }

    [Fact]
    public async Task Read_ends_when_the_other_side_is_gone()
    {
        var waiting = _stream.ReadAsync(new byte[8]).AsTask();

        _far.Dispose();

        Assert.Equal(0, await waiting.WaitAsync(Patience));
    }

    [Fact]
    public async Task Disposing_ends_a_read_that_waits_and_refuses_the_next()
    {
        var waiting = _stream.ReadAsync(new byte[8]).AsTask();

        await _stream.DisposeAsync();

        await Task.WhenAny(waiting).WaitAsync(Patience);   // the read may either fail or report the end of the stream
        await Assert.ThrowsAsync<ObjectDisposedException>(async () => Assert.Fail($"{await _stream.ReadAsync(new byte[8])} bytes were read"));
        Assert.Equal(0, await _far.ReceiveAsync(new byte[8]).WaitAsync(Patience));
    }

    public void Dispose()
    {
        _stream.Dispose();
        _far.Dispose();
        _near.Dispose();
        _folder.Delete(recursive: true);
    }
}
