using System.IO.Pipelines;
using Grpc.Core;

namespace Membership.Grpc.Server.Calls;

/// <summary>
/// Writes the replies of a stream so that cancellation abandons only the write. The gRPC package would reset the call instead, and the
/// client would never receive its status.
/// </summary>
/// <remarks>A handler passes the same token for every write, so one cancellation registration serves all its messages.</remarks>
internal sealed class CancellableReplyWriter<T>(IServerStreamWriter<T> inner, PipeWriter output, CancellationToken callCancellation)
    : IServerStreamWriter<T>, IDisposable
{
    private CancellationToken _registeredToken;
    private CancellationTokenRegistration _registration;

    /// <summary>Returns the message that is sent instead of a given one. Null sends each as it is.</summary>
    public Func<T, T>? Filter { get; init; }

    public WriteOptions? WriteOptions
    {
        get => inner.WriteOptions;
        set => inner.WriteOptions = value;
    }

    public Task WriteAsync(T message) => WriteAsync(message, callCancellation);

    public Task WriteAsync(T message, CancellationToken cancellationToken)
    {
        if (cancellationToken != _registeredToken) RegisterCancellation(cancellationToken);
        return cancellationToken.IsCancellationRequested
            ? Task.FromCanceled(cancellationToken)
            : inner.WriteAsync(Filter is null ? message : Filter(message), CancellationToken.None);
    }

    public void Dispose() => _registration.Dispose();

    private void RegisterCancellation(CancellationToken token)
    {
        _registration.Dispose();
        _registeredToken = token;
        // The state is the non-null argument passed here.
        _registration = token.UnsafeRegister(static output => ((PipeWriter)output!).CancelPendingFlush(), output);
    }
}
