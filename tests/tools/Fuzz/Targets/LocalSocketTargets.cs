using System.Buffers;
using System.Buffers.Binary;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using Membership.Client;
using Membership.Daemon.Locks;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams.FastPath;
using Membership.Fuzz.Engine;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Base class for fuzzing the local fast-path socket, where each frame has a four-byte length prefix. The reader must return exactly the
/// frames that were sent.
/// </summary>
internal abstract class FastPathFrameTarget : FuzzTarget
{
    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["whole frames", "cut off or refused"];

    // Buffers have a fixed minimum size. A length prefix alone must not cause an allocation of that length.
    public override long GetAllocationLimit(int length) => (400L * length) + (1024 * 1024);

    public override int MinExecutionsPerSecond => 0;

    public override int CampaignWeight => 2;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return new SeedInput("one", AddLengthPrefix([0x7a, 1, 9]));
        yield return new SeedInput(
            "three", [.. AddLengthPrefix([0x78, 1]), .. AddLengthPrefix([0x7a, 100, .. new byte[100]]), .. AddLengthPrefix([0x78, 2])]);
        yield return new SeedInput("empty-frame", [.. AddLengthPrefix([0x78, 1]), .. AddLengthPrefix([])]);
        yield return new SeedInput("cut", AddLengthPrefix([0x7a, 1, 9])[..^1]);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        var rest = input;
        foreach (var frame in SendAndReadFrames(input.ToArray()))
        {
            if (!rest.StartsWith(AddLengthPrefix(frame)))
                throw new PropertyViolationException("the reader returned a frame that was not sent");
            rest = rest[(sizeof(int) + frame.Length)..];
        }

        if (rest.Length >= sizeof(int) && BinaryPrimitives.ReadInt32LittleEndian(rest) is > 0 and var next
            && next <= rest.Length - sizeof(int) && IsReadable(rest.Slice(sizeof(int), next)))
            throw new PropertyViolationException("the reader lost a complete frame");
        return rest.IsEmpty ? 0 : 1;
    }

    /// <summary>Sends the bytes, closes the connection and returns the frames that the product's reader found.</summary>
    protected abstract List<byte[]> SendAndReadFrames(byte[] sent);

    protected virtual bool IsReadable(ReadOnlySpan<byte> frame) => true;

    private static byte[] AddLengthPrefix(byte[] frame) => [.. BitConverter.GetBytes(frame.Length), .. frame];
}

/// <summary>Fuzzes the daemon's end of the fast-path socket with lock requests. The bytes arrive in small chunks.</summary>
internal sealed class FastPathRequestTarget : FastPathFrameTarget
{
    private static readonly FastPathRequestFormat<byte[]> Requests = new(
        (in ReadOnlySequence<byte> bytes) => StreamingLockClient.RequestFormat.Read(bytes) is null ? [] : bytes.ToArray(), _ => true);

    public override string Name => "local/requests";

    protected override List<byte[]> SendAndReadFrames(byte[] sent)
    {
        List<byte[]> frames = [];
        using var client = new ScriptedClient(sent);
        using var fastPath = new FastPathConnection<byte[]>(client, MaxInputBytes, Requests);
        try
        {
            while (Next()) frames.Add(fastPath.Current);
        }
        catch (RpcException)
        {
            // Expected for invalid input: the session ends with an error status for the client.
        }

        return frames;

        bool Next()
        {
            var next = fastPath.MoveNext(CancellationToken.None);
            for (var spin = default(SpinWait); !next.IsCompleted; spin.SpinOnce(sleep1Threshold: -1)) client.Wake();
            return next.GetAwaiter().GetResult();
        }
    }

    protected override bool IsReadable(ReadOnlySpan<byte> frame)
    {
        try
        {
            return StreamingLockClient.RequestFormat.Read(new ReadOnlySequence<byte>(frame.ToArray())) is not null;
        }
        catch (Exception refused) when (refused is InvalidDataException or InvalidProtocolBufferException)
        {
            return false;
        }
    }

    private sealed class ScriptedClient(byte[] sent) : IClientConnection
    {
        private readonly int _chunkBytes = 1 + (sent.Length % 23);
        private IRingClient? _waiting;
        private int _readOffset;
        private int _calls;

        public void Wake() => Interlocked.Exchange(ref _waiting, null)?.OnReadable();

        public int? Receive(Span<byte> buffer)
        {
            if (++_calls % 3 == 0) return null;
            var count = Math.Min(Math.Min(_chunkBytes, buffer.Length), sent.Length - _readOffset);
            sent.AsSpan(_readOffset, count).CopyTo(buffer);
            _readOffset += count;
            return count;
        }

        public int Send(ReadOnlySpan<byte> bytes) => bytes.Length;

        public Task SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken) => Task.CompletedTask;

        public void NotifyWhenReadable(IRingClient client) => Volatile.Write(ref _waiting, client);

        public void Dispose() => _waiting = null;
    }
}

/// <summary>Fuzzes the client library's end of the fast-path socket, using a real Unix socket.</summary>
internal sealed class FastPathResponseTarget : FastPathFrameTarget
{
    private readonly UnixDomainSocketEndPoint _address = new($"\0membership-fuzz-{Guid.NewGuid()}");

    public override string Name => "local/responses";

    protected override List<byte[]> SendAndReadFrames(byte[] sent)
    {
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        using var client = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(_address);
        listener.Listen();
        client.Connect(_address);
        using (var daemon = listener.Accept()) daemon.Send(sent);

        List<byte[]> frames = [];
        using var fastPath = CreateFastPathSocket(client);
        try
        {
            while (fastPath.TryRead(out var frame)) frames.Add(frame.ToArray());
        }
        catch (InvalidDataException)
        {
            // Expected for an invalid length prefix: the session ends with this error.
        }

        return frames;
    }

    // Calls the private constructor to skip the greeting, which has no parser and would cost a thread switch in each execution.
    [UnsafeAccessor(UnsafeAccessorKind.Constructor)]
    private static extern FastPathSocket CreateFastPathSocket(Socket socket);
}
