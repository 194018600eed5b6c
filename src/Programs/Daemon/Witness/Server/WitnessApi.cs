using System.Diagnostics;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Tls;
using Membership.V1;

namespace Membership.Daemon.Witness.Server;

/// <summary>The witness's gRPC service. Authenticates each node by its certificate and connects its session to the witness loop.</summary>
internal sealed class WitnessApi(WitnessServerConfiguration configuration, WitnessLoop loop, PeerRejectionLog refusals)
    : WitnessService.WitnessServiceBase
{
    /// <summary>The time within which a client must send its hello before it is disconnected.</summary>
    public static readonly TimeSpan HelloTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The maximum number of messages per second in one session; exceeding it ends the session. A node needs only a few.</summary>
    public const int MessagesPerSecondMax = 50;

    /// <summary>The CAs of a witness that joined by invitation, and the listener that uses them. Null for any other witness.</summary>
    public (EnrolledAuthorities Authorities, TlsListener Listener)? Enrollment { get; init; }

    public override async Task Session(
        IAsyncStreamReader<WitnessRequest> requests, IServerStreamWriter<WitnessAnswer> answers, ServerCallContext context)
    {
        var hello = await ReadHelloAsync(requests, context);
        var session = Admit(hello, context);
        if (await loop.ConnectAsync(session, context.CancellationToken) is { } refusal)
            throw Reject(
                context, StatusCode.FailedPrecondition, "WITNESS_REFUSED",
                $"node {session.NodeName} of cluster {session.Cluster} was rejected: {refusal}");
        try
        {
            using var ends = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
            var writing = WriteAsync(session, answers, ends.Token);
            var reading = ReadAsync(session, requests, context, ends.Token);
            await Task.WhenAny(writing, reading, session.Ended);
            await ends.CancelAsync();
            await Task.WhenAll(writing, reading);
            if (session.EndReason is { } reason)
                throw RichError.Of(StatusCode.Aborted, "WITNESS_SESSION_ENDED", $"the witness ended the session: {reason}").ToException();
        }
        finally
        {
            await loop.DisconnectAsync(session);
        }
    }

    public override Task<ReplaceAuthoritiesResponse> ReplaceAuthorities(ReplaceAuthoritiesRequest request, ServerCallContext context)
    {
        if (Enrollment is not var (authorities, listener) || context.GetClientCertificate() is not { } caller)
            throw Reject(context, StatusCode.FailedPrecondition, "WITNESS_REFUSED", "the operator manages the CAs of this witness");
        if (authorities.Replace(request.Certificates, caller) is { } refusal)
            throw Reject(context, StatusCode.FailedPrecondition, "WITNESS_REFUSED", refusal);
        listener.Refresh();
        return Task.FromResult(new ReplaceAuthoritiesResponse());
    }

    private static async Task<WitnessHello> ReadHelloAsync(IAsyncStreamReader<WitnessRequest> requests, ServerCallContext context)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        limit.CancelAfter(HelloTimeout);
        try
        {
            if (await requests.MoveNext(limit.Token) && requests.Current.Hello is { } hello) return hello;
        }
        catch (OperationCanceledException) when (!context.CancellationToken.IsCancellationRequested)
        {
            throw RichError
                .Of(StatusCode.DeadlineExceeded, "WITNESS_NO_HELLO", $"no hello message was received within {HelloTimeout.TotalSeconds} s")
                .ToException();
        }

        throw RichError.Of(StatusCode.InvalidArgument, "WITNESS_NO_HELLO", "the first message of a session must be a hello").ToException();
    }

    private WitnessSession Admit(WitnessHello message, ServerCallContext context)
    {
        if (context.GetClientCertificate() is not { } certificate)
            throw Reject(context, StatusCode.Unauthenticated, "WITNESS_NO_CERTIFICATE", "the witness requires a client certificate");
        if (WitnessCodec.FromProto(message, out var error) is not { } hello)
            throw Reject(context, StatusCode.InvalidArgument, "WITNESS_BAD_HELLO", $"invalid hello message: {error}");
        if (NodeCertificate.Validate(certificate, message.Cluster, message.NodeName) is { } certificateError)
            throw Reject(context, StatusCode.PermissionDenied, "WITNESS_WRONG_CERTIFICATE", certificateError);
        if (configuration.GetRejectionReason(message.Cluster, hello.Algorithm) is { } notServedError)
            throw Reject(context, StatusCode.PermissionDenied, "WITNESS_NOT_SERVED", notServedError);
        // Without the number, the witness could give its votes to a partition whose voting configuration has been replaced.
        if (!message.SaysTerms)
            throw Reject(
                context, StatusCode.FailedPrecondition, "WITNESS_OLDER_DAEMON",
                $"node {message.NodeName} of cluster {message.Cluster} was rejected: its daemon is older than release 0.3.0; upgrade it");
        return new WitnessSession(loop.NextSessionId(), message.Cluster, message.NodeName, hello);
    }

    private RpcException Reject(ServerCallContext context, StatusCode code, string reason, string message)
    {
        refusals.LogRejection(context.Peer, message);
        return RichError.Of(code, reason, message).ToException();
    }

    private async Task ReadAsync(
        WitnessSession session, IAsyncStreamReader<WitnessRequest> requests, ServerCallContext context, CancellationToken cancellationToken)
    {
        var (second, count) = (Stopwatch.GetTimestamp(), 0);
        try
        {
            while (await requests.MoveNext(cancellationToken))
            {
                if (Stopwatch.GetElapsedTime(second) >= TimeSpan.FromSeconds(1)) (second, count) = (Stopwatch.GetTimestamp(), 0);
                if (++count > MessagesPerSecondMax)
                    throw Reject(
                        context, StatusCode.ResourceExhausted, "WITNESS_TOO_MANY_MESSAGES",
                        $"node {session.NodeName} sent more than {MessagesPerSecondMax} messages in one second");
                await HandleAsync(session, requests.Current, context, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The session has ended.
        }
    }

    private async Task HandleAsync(
        WitnessSession session, WitnessRequest request, ServerCallContext context, CancellationToken cancellationToken)
    {
        switch (request.KindCase)
        {
            case WitnessRequest.KindOneofCase.Report:
                if (WitnessCodec.FromProto(request.Report, session.Hello, out var error) is not { } report)
                    throw Reject(
                        context, StatusCode.InvalidArgument, "WITNESS_BAD_REPORT",
                        $"invalid report from node {session.NodeName}: {Printable.Escape(error, 200)}");
                await loop.ReportAsync(session, request.Report.Number, report, request.Report.GrantEpoch, cancellationToken);
                break;
            case WitnessRequest.KindOneofCase.Release:
                await loop.ReleaseAsync(session, cancellationToken);
                break;
            default:
                throw Reject(
                    context, StatusCode.InvalidArgument, "WITNESS_BAD_REQUEST",
                    $"node {session.NodeName} sent a message that is neither a report nor a release");
        }
    }

    private static async Task WriteAsync(
        WitnessSession session, IServerStreamWriter<WitnessAnswer> answers, CancellationToken cancellationToken)
    {
        try
        {
            while (await session.Responses.WaitToReadAsync(cancellationToken))
            {
                while (session.Responses.TryRead(out var answer)) await answers.WriteAsync(WitnessCodec.ToProto(answer), cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The session has ended.
        }
    }
}
