using System.Net.Sockets;
using System.Security;
using System.Security.Authentication;
using Grpc.Core;

namespace Membership.Grpc.Failures;

/// <summary>Maps transport exceptions (socket, TLS, HTTP/2) to gRPC statuses.</summary>
internal static class StatusMapping
{
    // RFC 9113, "Error Codes".
    private const long Http2NoError = 0x0;
    private const long Http2RefusedStream = 0x7;
    private const long Http2Cancel = 0x8;
    private const long Http2EnhanceYourCalm = 0xb;
    private const long Http2InadequateSecurity = 0xc;

    public static Status FromException(Exception exception)
    {
        for (Exception? cause = exception; cause is not null; cause = cause.InnerException)
        {
            switch (cause)
            {
                case RpcException call:
                    return call.Status;
                case SecurityException refused:
                    return new Status(StatusCode.PermissionDenied, refused.Message, exception);
                case AuthenticationException untrusted:
                    return new Status(
                        StatusCode.Unauthenticated, $"The TLS handshake with the server failed: {GetInnermostException(untrusted).Message}",
                        exception);
                case HttpProtocolException protocol:
                    return new Status(FromHttp2Error(protocol.ErrorCode), $"The server reset the call: {protocol.Message}", exception);
                case SocketException socket:
                    return new Status(StatusCode.Unavailable, $"Cannot connect to the server: {socket.Message}.", exception);
            }
        }
        return exception switch
        {
            OperationCanceledException => new Status(StatusCode.Cancelled, "The call was cancelled.", exception),
            HttpRequestException or IOException =>
                new Status(StatusCode.Unavailable, $"The connection failed: {GetInnermostException(exception).Message}", exception),
            ObjectDisposedException => new Status(StatusCode.Cancelled, "The channel was disposed.", exception),
            _ => new Status(StatusCode.Internal, $"The call failed: {exception.Message}", exception),
        };
    }

    private static StatusCode FromHttp2Error(long code) => code switch
    {
        Http2NoError => StatusCode.Unavailable,
        Http2RefusedStream => StatusCode.Unavailable,
        Http2Cancel => StatusCode.Cancelled,
        Http2EnhanceYourCalm => StatusCode.ResourceExhausted,
        Http2InadequateSecurity => StatusCode.PermissionDenied,
        _ => StatusCode.Internal,
    };

    private static Exception GetInnermostException(Exception exception)
    {
        while (exception.InnerException is { } inner) exception = inner;
        return exception;
    }
}
