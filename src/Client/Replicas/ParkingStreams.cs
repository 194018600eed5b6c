using Google.Protobuf;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client.Replicas;

/// <summary>Sends a copy to the daemon: the length of the offer, the offer with the tail, and the snapshot.</summary>
internal sealed class ParkingWriteStream(IClientStreamWriter<ParkCopyRequest> requests) : SnapshotWriteStream
{
    private Task _writing = Task.CompletedTask;

    /// <summary>The failure of the call, which the application's <c>Save</c> may have wrapped.</summary>
    public Exception? Failure => _writing.Exception?.InnerException;

    public void WriteOffer(ReplicaId replica, ReplicaMessage.Offer offer)
    {
        var encoded = offer.Encode(replica, new ReplicaEncoder());
        using var writer = new BinaryWriter(this);
        writer.Write(encoded.Length);
        writer.Write(encoded.Span);
    }

    protected override Task WaitForRoomAsync(CancellationToken cancellationToken) => _writing.WaitAsync(cancellationToken);

    protected override void Send(ReadOnlyMemory<byte> chunk) =>
        _writing = requests.WriteAsync(new ParkCopyRequest { Data = UnsafeByteOperations.UnsafeWrap(chunk) }).IgnoreFailureIfAbandoned();
}

/// <summary>Receives what a <see cref="ParkingWriteStream"/> has sent.</summary>
/// <param name="isWanted">Returns false once the copy is of no further use.</param>
internal sealed class ParkingReadStream(AsyncServerStreamingCall<LoadParkedCopyResponse> call, Func<bool> isWanted) : SnapshotReadStream
{
    private Task<bool>? _next;

    /// <summary>How long the copy was parked, or null if a clock has gone back. Known after the first read.</summary>
    public TimeSpan? Age { get; private set; }

    /// <summary>The failure of the call, which the application's <c>LoadAsync</c> may have wrapped.</summary>
    public Exception? Failure => _next is { IsCompletedSuccessfully: true, Result: false } or { IsCanceled: true }
        ? CreateInterruption()
        : _next?.Exception?.InnerException;

    public ReplicaMessage.Offer ReadOffer()
    {
        using var reader = new BinaryReader(this);
        return ReplicaMessage.Decode(reader.ReadBytes(reader.ReadInt32()), default).Message as ReplicaMessage.Offer
            ?? throw new InvalidDataException("It does not begin with a tail.");
    }

    protected override Task WaitForChunkAsync(CancellationToken cancellationToken) =>
        (_next ??= call.ResponseStream.MoveNext(CancellationToken.None)).WaitAsync(cancellationToken);

    protected override ReadOnlyMemory<byte> TakeChunk()
    {
        if (Failure is not null || !isWanted()) throw CreateInterruption();
        var response = call.ResponseStream.Current;
        (_next, Age) = (null, response.HasAgeMs ? TimeSpan.FromMilliseconds(response.AgeMs) : null);
        return response.Data.Memory;
    }
}
