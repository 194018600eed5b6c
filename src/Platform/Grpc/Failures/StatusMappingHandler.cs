using Grpc.Core;

namespace Membership.Grpc.Failures;

/// <summary>
/// Maps transport failures to specific gRPC statuses, both at the start of a call and while it streams. The gRPC package would report most
/// of them as INTERNAL.
/// </summary>
internal sealed class StatusMappingHandler(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        if (request.Content is { } content) request.Content = new StatusMappingContent(content);
        try
        {
            var response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
            response.Content = new StatusMappingContent(response.Content);
            return response;
        }
        catch (Exception failure) when (failure is not (OperationCanceledException or RpcException))
        {
            throw new RpcException(StatusMapping.FromException(failure));
        }
    }
}
