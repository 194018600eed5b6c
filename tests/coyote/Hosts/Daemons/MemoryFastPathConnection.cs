using System.Buffers.Binary;
using Google.Protobuf;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams.FastPath;
using Membership.Grpc.Unix;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Exploration.Hosts.Daemons;

/// <summary>Offers in-memory fast-path connections to the clients of one daemon.</summary>
internal sealed class MemoryFastPathProvider(MemoryTransport transport) : IFastPathProvider
{
    private const int RequestBytesMax = 1 << 20;

    private readonly Dictionary<Guid, FastPathOffer> _offers = [];
    private int _tickets;

    /// <inheritdoc/>
    public FastPathOffer CreateOffer(UnixPeer? client)
    {
        var ticket = new Guid(++_tickets, 0, 0, new byte[8]);
        return _offers[ticket] = new FastPathOffer(ticket, RequestBytesMax, () => _offers.Remove(ticket));
    }

    /// <summary>Exchanges a client's ticket for its fast-path connection. Returns null if the ticket is no longer valid.</summary>
    public MemoryFastPathConnection? RedeemTicket(ByteString ticket)
    {
        var connection = new MemoryFastPathConnection(transport);
        return _offers.Remove(new Guid(ticket.Span), out var offer) && offer.TryAccept(connection) ? connection : null;
    }
}

/// <summary>Both ends of an in-memory fast-path connection. The response buffer is small, to force partial writes in the daemon.</summary>
internal sealed class MemoryFastPathConnection(MemoryTransport transport) : IClientConnection
{
    private const int ResponseBufferBytes = 120;

    private readonly List<byte> _requests = [];
    private readonly List<byte> _responses = [];
    private readonly BatchSignal _changed = new();
    private bool _hasClientCrashed;
    private bool _isClosed;

    /// <summary>Whether a read by the daemon would return data or the end of the stream.</summary>
    public bool IsReadable => _requests.Count > 0 || _hasClientCrashed;

    /// <summary>Writes a request from the client.</summary>
    public void Write(Proto.GroupRequest request)
    {
        var length = new byte[4];
        BinaryPrimitives.WriteInt32LittleEndian(length, request.CalculateSize());
        _requests.AddRange(length);
        _requests.AddRange(request.ToByteArray());
    }

    /// <summary>Reads the next response for the client. Returns null at the end of the stream.</summary>
    public async Task<Proto.GroupResponse?> ReadAsync()
    {
        List<byte> response = [];
        while (true)
        {
            var armed = _changed.WaitForNextRaise();
            response.AddRange(_responses);
            _responses.Clear();
            _changed.Raise();
            if (response.Count >= 4 && response.Count >= 4 + ReadLengthPrefix(response)) break;
            if (_isClosed || _hasClientCrashed) return null;
            if (!armed.IsCompleted) await armed;
            else await Task.Yield();
        }
        var end = 4 + ReadLengthPrefix(response);
        _responses.InsertRange(0, response.Skip(end));
        return Proto.GroupResponse.Parser.ParseFrom([.. response.Take(end).Skip(4)]);
    }

    /// <summary>Simulates a crash of the client's process.</summary>
    public void CrashClient()
    {
        _hasClientCrashed = true;
        _changed.Raise();
    }

    int? IClientConnection.Receive(Span<byte> buffer)
    {
        if (_requests.Count == 0) return _hasClientCrashed || _isClosed ? 0 : null;
        var count = Math.Min(buffer.Length, _requests.Count);
        _requests[..count].CopyTo(buffer);
        _requests.RemoveRange(0, count);
        return count;
    }

    int IClientConnection.Send(ReadOnlySpan<byte> bytes) => Send(bytes);

    async Task IClientConnection.SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken)
    {
        while (true)
        {
            var armed = _changed.WaitForNextRaise();
            bytes = bytes[Send(bytes.Span)..];
            if (bytes.IsEmpty) return;
            await armed.WaitAsync(cancellationToken);
        }
    }

    void IClientConnection.NotifyWhenReadable(IRingClient client) => transport.NotifyWhenReadable(this, client);

    void IDisposable.Dispose()
    {
        _isClosed = true;
        _changed.Raise();
    }

    private int Send(ReadOnlySpan<byte> bytes)
    {
        if (_hasClientCrashed || _isClosed) throw new IOException("the client has disconnected");
        var count = Math.Min(ResponseBufferBytes - _responses.Count, bytes.Length);
        if (count <= 0) return 0;
        _responses.AddRange(bytes[..count]);
        _changed.Raise();
        return count;
    }

    private static int ReadLengthPrefix(List<byte> response) => BinaryPrimitives.ReadInt32LittleEndian([.. response.Take(4)]);
}
