using Grpc.Core;

namespace Membership.Client;

/// <summary>
/// Distinguishes a write that failed because the gRPC call ended from a bug. Only the reading side learns why the call ended.
/// </summary>
internal static class CallTermination
{
    /// <summary>
    /// Returns true if the exception means that the call ended during the write. gRPC passes some connection errors through unwrapped.
    /// </summary>
    public static bool IsIndicatedBy(Exception failure) =>
        failure is RpcException or IOException or HttpRequestException or ObjectDisposedException or InvalidOperationException;
}
