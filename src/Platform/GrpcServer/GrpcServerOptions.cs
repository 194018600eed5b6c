using Grpc.Core;

namespace Membership.Grpc.Server;

/// <summary>The options that apply to all gRPC services of a server.</summary>
public sealed record GrpcServerOptions
{
    /// <summary>
    /// The maximum size of a received message after decompression, in bytes. Default 4 MiB. Larger messages fail with RESOURCE_EXHAUSTED. A
    /// high limit lets a client exhaust the server's memory.
    /// </summary>
    public int MaxReceiveBytes { get; set; } = 4 * 1024 * 1024;

    /// <summary>
    /// The maximum total size of a call's header names and values, in bytes. Default 16 KiB. Larger calls fail with RESOURCE_EXHAUSTED.
    /// </summary>
    public int MaxHeaderBytes { get; set; } = 16 * 1024;

    /// <summary>
    /// True to compress replies with gzip for clients that accept it. Default false, because compression costs more than it saves within a
    /// host or a rack.
    /// </summary>
    public bool CompressReplies { get; set; }

    /// <summary>
    /// Called before the first message of a call is read. Return an error status to reject the call. The peer is available from
    /// <c>AuthContext</c> and <c>GetUnixPeer()</c>.
    /// </summary>
    public Func<ServerCallContext, Status?>? Authorize { get; set; }

    /// <summary>Called with the request of each unary or server-streaming call, before its handler runs.</summary>
    public Action<ServerCallContext, object>? RequestRead { get; set; }

    /// <summary>
    /// Called with each reply of a unary or server-streaming call, and with the <see cref="RpcException"/> that ends any call. Returns the
    /// object of the same type that is sent instead.
    /// </summary>
    public Func<ServerCallContext, object, object>? FilterReply { get; set; }

    /// <summary>
    /// Called with the final status of each call that reached <see cref="Authorize"/>, including rejected calls. Must not throw or block.
    /// </summary>
    public Action<ServerCallContext, Status>? Ended { get; set; }
}
