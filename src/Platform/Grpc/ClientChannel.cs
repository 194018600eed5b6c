using Grpc.Net.Client;
using Membership.Grpc.Failures;

namespace Membership.Grpc;

/// <summary>Creates gRPC channels that open their connections through a custom connect function.</summary>
public static class ClientChannel
{
    private const int StreamWindowBytes = 1 << 20;

    /// <summary>Creates a channel that connects on its first call.</summary>
    /// <param name="address">The server address that is sent with each request.</param>
    /// <param name="connect">Opens a stream to the server that is ready for HTTP/2.</param>
    /// <param name="maxReceiveBytes">The maximum size of a received message, in bytes.</param>
    public static GrpcChannel Open(string address, Func<CancellationToken, Task<Stream>> connect, int maxReceiveBytes)
    {
        ArgumentNullException.ThrowIfNull(connect);
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            EnableMultipleHttp2Connections = true,
            InitialHttp2StreamWindowSize = StreamWindowBytes,
            ConnectCallback = async (_, cancellationToken) => await connect(cancellationToken).ConfigureAwait(false),
        };
        return GrpcChannel.ForAddress(
            address,
            new GrpcChannelOptions
            {
                HttpHandler = new StatusMappingHandler(handler),
                DisposeHttpClient = true,
                MaxReceiveMessageSize = maxReceiveBytes,
            });
    }
}
