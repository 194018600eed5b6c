using System.Runtime.CompilerServices;
using Grpc.Core;

namespace Membership.Grpc.Failures;

/// <summary>Wraps the body stream of a request or response and converts transport failures into gRPC statuses.</summary>
/// <param name="inner">The body stream.</param>
/// <param name="callEnded">Cancels writes. It replaces the token of each write, because cancelling a write also ends the call.</param>
internal sealed class StatusMappingStream(Stream inner, CancellationToken callEnded = default) : Stream
{
    private bool _flushesOnWrite;

    public override bool CanRead => inner.CanRead;

    public override bool CanSeek => false;

    public override bool CanWrite => inner.CanWrite;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var read = inner.ReadAsync(buffer, cancellationToken);
        return read.IsCompletedSuccessfully ? read : MapReadFailureAsync(read);
    }

    /// <summary>
    /// Flushes only on the first call, which the gRPC package makes to send the headers of a streaming call. After that, each write flushes
    /// by itself, because its failures can be mapped at no extra cost.
    /// </summary>
    public override Task FlushAsync(CancellationToken cancellationToken)
    {
        if (_flushesOnWrite) return Task.CompletedTask;
        _flushesOnWrite = true;
        return inner.FlushAsync(cancellationToken);
    }

    // Every message is awaited here and in the read path. The pooling builder avoids an allocation per message.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            await inner.WriteAsync(buffer, callEnded).ConfigureAwait(false);
            if (_flushesOnWrite) await inner.FlushAsync(callEnded).ConfigureAwait(false);
        }
        // The gRPC package maps these itself.
        catch (Exception failure) when (failure is not (OperationCanceledException or ObjectDisposedException or RpcException))
        {
            throw new RpcException(StatusMapping.FromException(failure));
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => inner.Read(buffer, offset, count);

    public override void Flush() => inner.Flush();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => inner.Write(buffer, offset, count);

    protected override void Dispose(bool disposing)
    {
        if (disposing) inner.Dispose();
        base.Dispose(disposing);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private static async ValueTask<int> MapReadFailureAsync(ValueTask<int> read)
    {
        try
        {
            return await read.ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is not (OperationCanceledException or RpcException))
        {
            throw new RpcException(StatusMapping.FromException(failure));
        }
    }
}
