using System.Globalization;
using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Grpc.Errors;
using Membership.Links;

namespace Membership.Daemon.Streams;

/// <summary>
/// Creates the errors that gRPC services throw. Each has a status, a message for people, and an error code with metadata for programs. The
/// error codes are part of the public API.
/// </summary>
internal static class ApiErrors
{
    /// <summary>The error message that senders receive when their node leaves the cluster.</summary>
    public const string LeavingMessage =
        "this node is leaving the cluster. Messages without a receipt were not sent: send them through another node.";

    /// <summary>Creates the DAEMON_STOPPED error, which means that the ring thread has stopped.</summary>
    public static RpcException DaemonStopped(string message) =>
        RichError.Of(StatusCode.Unavailable, "DAEMON_STOPPED", message).ToException();

    /// <summary>Awaits a result from the ring thread, and converts a stopped ring thread into a gRPC error for the client.</summary>
    /// <exception cref="RpcException">The ring thread has stopped.</exception>
    public static async Task<T> WithStoppedAsRpcError<T>(this Task<T> task)
    {
        await ((Task)task).WithStoppedAsRpcError();
        return await task;
    }

    /// <summary>Awaits an operation on the ring thread, and converts a stopped ring thread into a gRPC error for the client.</summary>
    /// <exception cref="RpcException">The ring thread has stopped.</exception>
    public static async Task WithStoppedAsRpcError(this Task task)
    {
        try
        {
            await task;
        }
        catch (RingStoppedException stopped)
        {
            throw DaemonStopped(stopped.Message);
        }
    }

    /// <summary>Creates the NODE_LEAVING error, which means that this node is leaving the cluster.</summary>
    public static RpcException NodeLeaving(string message) => RichError.Of(StatusCode.Unavailable, "NODE_LEAVING", message).ToException();

    /// <summary>Creates an INVALID_ARGUMENT error for a request that is invalid regardless of the cluster's state.</summary>
    public static RpcException InvalidArgument(string reason, string message) =>
        RichError.Of(StatusCode.InvalidArgument, reason, message).ToException();

    /// <summary>Returns the id of the configured node with the given number.</summary>
    /// <exception cref="RpcException">No node with that number is configured.</exception>
    public static NodeId FindNode(ClusterConfiguration configuration, uint number)
    {
        if (configuration.Nodes.FirstOrDefault(node => node.Id.Value == number) is { } known) return known.Id;
        var nodes = string.Join(", ", configuration.Nodes.Select(node => $"{node.Id} ({node.Name})"));
        throw RichError.Of(
            StatusCode.NotFound, "NODE_NOT_FOUND", $"node {number} is not configured. The configured nodes are {nodes}.",
            ("node", number.ToString(CultureInfo.InvariantCulture))).ToException();
    }

    /// <summary>Creates an OUT_OF_RANGE error for a log position or revision that does not exist yet or is no longer available.</summary>
    public static RpcException OutOfRange(string reason, string message, params (string Name, string Value)[] metadata) =>
        RichError.Of(StatusCode.OutOfRange, reason, message, metadata).ToException();
}
