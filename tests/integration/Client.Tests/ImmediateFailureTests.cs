using Grpc.Core;
using Grpc.Core.Interceptors;
using Membership.Grpc.Unix;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests calls that have already failed when the SDK first reads from them.</summary>
public sealed class ImmediateFailureTests
{
    [Fact]
    public async Task Lock_request_reports_a_call_that_failed_while_its_session_was_being_opened()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        using var channel = UnixChannel.Open(daemon.SocketPath);
        await using var client = MembershipClient.Create(
            new MembershipClientOptions(), static () => new Random(1), channel.Intercept(new DenyingInterceptor()));

        var failure = await Assert.ThrowsAsync<MembershipException>(() => client.Locks.AcquireAsync("orders", TimeSpan.FromSeconds(30)));

        Assert.Equal(MembershipReason.Denied, failure.Reason);
    }

    private sealed class DenyingInterceptor : Interceptor
    {
        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            ClientInterceptorContext<TRequest, TResponse> context, AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
        {
            var call = continuation(context);
            return new(
                call.RequestStream, new DeniedStream<TResponse>(), call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers,
                call.Dispose);
        }
    }

    private sealed class DeniedStream<T> : IAsyncStreamReader<T>
    {
        public T Current => throw new InvalidOperationException("The stream has no messages.");

        public Task<bool> MoveNext(CancellationToken cancellationToken) =>
            Task.FromException<bool>(new RpcException(new Status(StatusCode.PermissionDenied, "denied")));
    }
}
