using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Membership.Grpc.Server.Calls;
using Membership.Grpc.Unix;

namespace Membership.Grpc.Server;

/// <summary>Call information and operations that this server provides in addition to the standard gRPC API.</summary>
public static class ServerCallContextExtensions
{
    /// <summary>Returns the credentials of the process at the other end of the Unix socket, or null for a call over TCP.</summary>
    public static UnixPeer? GetUnixPeer(this ServerCallContext context) => (context as RevocableCallContext)?.UnixPeer?.Peer;

    /// <summary>Returns the supplementary groups that the calling process had when it connected. Empty for a call over TCP.</summary>
    public static IReadOnlyList<uint> GetUnixGroups(this ServerCallContext context) =>
        (context as RevocableCallContext)?.UnixPeer?.Groups ?? [];

    /// <summary>
    /// Returns the client's verified certificate, or null for a call without TLS. All calls on a connection get the same object.
    /// </summary>
    public static X509Certificate2? GetClientCertificate(this ServerCallContext context) =>
        (context as RevocableCallContext)?.ClientCertificate;

    /// <summary>
    /// Registers an action that runs if the client of a unary call cancels, disconnects or gets an error before the response has been fully
    /// sent. The action may run twice. A later disconnect does not show whether the client received the response, because some clients
    /// reset every call that they have finished with.
    /// </summary>
    public static void OnUnanswered(this ServerCallContext context, Action act) => (context as RevocableCallContext)?.OnUnanswered(act);

    /// <summary>Sets an action that runs whenever request bytes of a duplex call have been read, even part of a message.</summary>
    public static void OnRequestProgress(this ServerCallContext context, Action act)
    {
        if (context is RevocableCallContext && context.GetHttpContext().Request.BodyReader is ObservedRequestBody body)
            body.OnProgress = act;
    }

    /// <summary>Terminates a running call with the given status, because the caller is no longer authorized to make it.</summary>
    public static void Revoke(this ServerCallContext context, Status status) => (context as RevocableCallContext)?.AbortCall(status);
}
