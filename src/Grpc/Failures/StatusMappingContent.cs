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

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        _inner.CopyToAsync(new StatusMappingStream(stream), context);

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
