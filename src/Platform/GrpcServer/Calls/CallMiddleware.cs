using System.Globalization;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace Membership.Grpc.Server.Calls;

/// <summary>
/// Middleware that runs before the first message of each call is read. It enforces the header size limit, authorizes the call, and reports
/// the call's final status.
/// </summary>
internal sealed class CallMiddleware(GrpcServerOptions options, ActiveStreamTracker streams)
{
    public async Task InvokeAsync(HttpContext http, RequestDelegate next)
    {
        if (http.GetEndpoint()?.Metadata.GetMetadata<GrpcMethodMetadata>() is not { Method: var method })
        {
            await next(http).ConfigureAwait(false);   // the gRPC package returns UNIMPLEMENTED
        }
        else if (CheckHeaderSize(http.Request.Headers) is { } sizeError)
        {
            RejectCall(http, sizeError, Metadata.Empty);
        }
        else if (method.Type == MethodType.Unary)
        {
            // A unary call may finish while the server is stopping. Streaming calls are ended, because they could run forever.
            await CallAsync(http, method, next, CancellationToken.None).ConfigureAwait(false);
        }
        else if (streams.TryRegisterStream())
        {
            try
            {
                await CallAsync(http, method, next, streams.Stopping).ConfigureAwait(false);
                // The stream counts as ended only once its status has been sent.
                if (streams.Stopping.IsCancellationRequested) await http.Response.CompleteAsync().ConfigureAwait(false);
            }
            finally
            {
                streams.UnregisterStream();
            }
        }
        else
        {
            RejectCall(http, RevocableCallContext.StoppingStatus, Metadata.Empty);
        }
    }

    private async Task CallAsync(HttpContext http, IMethod method, RequestDelegate next, CancellationToken stopping)
    {
        using var call = new RevocableCallContext(http, method, stopping);
        try
        {
            if (options.Authorize?.Invoke(call) is { StatusCode: not StatusCode.OK } rejection)
            {
                call.FinalStatus = rejection;
                RejectCall(http, rejection, call.ResponseTrailers);
            }
            else
            {
                await next(http).ConfigureAwait(false);
                call.OnCallEnded();
            }
        }
        finally
        {
            options.Ended?.Invoke(call, call.FinalStatus);
        }
    }

    private Status? CheckHeaderSize(IHeaderDictionary headers)
    {
        long bytes = 0;
        foreach (var (name, values) in headers)
        {
            foreach (string? value in values) bytes += name.Length + (value?.Length ?? 0);
        }
        return bytes <= options.MaxHeaderBytes
            ? null
            : new Status(
                StatusCode.ResourceExhausted, $"The call's headers are {bytes} bytes long, above the limit of {options.MaxHeaderBytes}.");
    }

    /// <summary>Rejects a call by sending its status in the response headers (gRPC over HTTP/2, "Trailers-Only").</summary>
    private static void RejectCall(HttpContext http, Status status, Metadata trailers)
    {
        var headers = http.Response.Headers;
        http.Response.ContentType = "application/grpc";
        headers["grpc-status"] = ((int)status.StatusCode).ToString(CultureInfo.InvariantCulture);
        headers["grpc-message"] = PercentEncoding.Encode(status.Detail);
        foreach (var entry in trailers) headers.Append(entry.Key, entry.IsBinary ? Convert.ToBase64String(entry.ValueBytes) : entry.Value);
    }
}
