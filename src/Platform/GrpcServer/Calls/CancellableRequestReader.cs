using System.IO.Pipelines;
using Grpc.Core;

namespace Membership.Grpc.Server.Calls;

/// <summary>
/// Reads the request messages of a stream. A read is cancelled together with the call, unless the handler passes its own token, which it
/// must link to the call's token.
/// </summary>
internal sealed class CancellableRequestReader<T>(IAsyncStreamReader<T> inner, CancellationToken callCancellation)
    : IRequestReader, IAsyncStreamReader<T>
{
    private Task<bool>? _lastRead;

    public T Current => inner.Current;

    public Task<bool> MoveNext(CancellationToken cancellationToken) =>
        _lastRead = inner.MoveNext(cancellationToken.CanBeCanceled ? cancellationToken : callCancellation);

    /// <summary>
    /// Cancels a read that is still pending after the handler has returned. Kestrel reuses the pipe for the connection's next call, which
    /// otherwise could not read from it.
    /// </summary>
    public async Task CancelPendingReadAsync(PipeReader pipe)
    {
        if (_lastRead is not { IsCompleted: false } last) return;
        pipe.CancelPendingRead();
        await ((Task)last).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public bool IsReadFailure(Exception failure) =>
        _lastRead is { IsFaulted: true, Exception.InnerException: var thrown } && ReferenceEquals(thrown, failure);
}

/// <summary>Distinguishes failures caused by the client from failures in the service.</summary>
internal interface IRequestReader
{
    /// <summary>
    /// Returns true if the exception came from reading a request, which means that the client disconnected or sent a malformed message.
    /// </summary>
    bool IsReadFailure(Exception failure);
}
