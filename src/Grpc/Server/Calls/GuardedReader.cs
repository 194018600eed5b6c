using System.IO.Pipelines;
using Grpc.Core;

namespace Membership.Grpc.Server.Calls;

/// <summary>Reads the request messages of a stream. A read is cancelled together with the call, unless the handler passes its own token, which it must link to the call's token.</summary>
internal sealed class GuardedReader<T>(IAsyncStreamReader<T> inner, CancellationToken ends) : IRequestReader, IAsyncStreamReader<T>
{
    private Task<bool>? _last;

    public T Current => inner.Current;

    public Task<bool> MoveNext(CancellationToken cancellationToken) => _last = inner.MoveNext(cancellationToken.CanBeCanceled ? cancellationToken : ends);

    /// <summary>Cancels a read that is still pending after the handler has returned. Kestrel reuses the pipe for the connection's next call, which otherwise could not read from it.</summary>
    public async Task EndAsync(PipeReader pipe)
    {
        if (_last is not { IsCompleted: false } last) return;
        pipe.CancelPendingRead();
        await ((Task)last).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public bool Threw(Exception failure) => _last is { IsFaulted: true, Exception.InnerException: var thrown } && ReferenceEquals(thrown, failure);
}

/// <summary>Distinguishes failures caused by the client from failures in the service.</summary>
internal interface IRequestReader
{
    /// <summary>Returns true if the exception came from reading a request, which means that the client disconnected or sent a malformed message.</summary>
    bool Threw(Exception failure);
}
