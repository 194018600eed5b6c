using System.Net;

namespace Membership.Grpc.Failures;

/// <summary>Wraps the body of a request or response so that it is written or read through a <see cref="StatusMappingStream"/>.</summary>
internal sealed class StatusMappingContent : HttpContent
{
    private readonly HttpContent _inner;

    public StatusMappingContent(HttpContent inner)
    {
        _inner = inner;
        foreach (var (name, values) in inner.Headers) Headers.TryAddWithoutValidation(name, values);
    }

    protected override async Task<Stream> CreateContentReadStreamAsync() =>
        new StatusMappingStream(await _inner.ReadAsStreamAsync().ConfigureAwait(false));

    /// <summary>
    /// Writes the request body, and cancels the write in progress if the call ends first. The gRPC package does not cancel it when the
    /// server has ended the call, so the write would wait forever for flow-control credit on a stream that no longer exists.
    /// </summary>
    protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
    {
        using var callEnded = new CancellationTokenSource();
        try
        {
            await _inner.CopyToAsync(new StatusMappingStream(stream, callEnded.Token), context).ConfigureAwait(false);
        }
        catch
        {
            await callEnded.CancelAsync().ConfigureAwait(false);
            throw;
        }
    }

    protected override bool TryComputeLength(out long length)
    {
        length = 0;
        return false;
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing) _inner.Dispose();
        base.Dispose(disposing);
    }
}
