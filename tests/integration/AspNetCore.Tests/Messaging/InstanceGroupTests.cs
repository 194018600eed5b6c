using Grpc.Core;
using Grpc.Core.Interceptors;
using Membership.AspNetCore.Messaging;
using Membership.AspNetCore.Tests.Instances;
using Membership.Client;
using Membership.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Membership.AspNetCore.Tests.Messaging;

public class InstanceGroupTests
{
    [Fact]
    public async Task Gap_outlasts_the_return_of_quorum_while_the_group_has_not_noticed_the_loss_of_its_daemon()
    {
        await using var cluster = await TestCluster.StartAsync();
        var (name, handler, noticed) = (Guid.NewGuid().ToString("N"), new GapCounter(), new TaskCompletionSource());
        using var counters = new GroupCounters(name);
        var options = new MembershipClientOptions
        {
            ReconnectDelayMin = TimeSpan.FromMilliseconds(1),
            ReconnectDelayMax = TimeSpan.FromMilliseconds(20),
            CallTimeout = AppInstance.WaitTimeout,
        };
        await using var client = MembershipClient.Create(
            options, static () => new Random(1), cluster.CreateCallInvoker(3).Intercept(new LateLoss(noticed.Task)));
        await using var group = new InstanceGroup(client, name, handler, NullLogger.Instance, 1 << 20, AppInstance.WaitTimeout);
        group.Start();
        await cluster.WaitUntilAsync(() => group.IsAvailable);

        cluster.Crash(3);
        await cluster.WaitUntilAsync(() => group.IsInGap);
        cluster.Start(3);
        await cluster.WaitUntilAsync(() => counters["membership.backplane.sent"] > 0 || group.IsAvailable);
        var beforeNoticing = (group.IsJoined, group.IsAvailable, handler.Ended);
        noticed.SetResult();

        Assert.Equal((true, false, 0), beforeNoticing);
        await cluster.WaitUntilAsync(() => group.IsAvailable);
        await group.ProbeAsync();
        Assert.Equal(1, handler.Ended);
    }

    private sealed class GapCounter : IInstanceGroupHandler
    {
        public int Ended { get; private set; }

        public void OnGapEnded(InstanceGap gap) => Ended++;

        public void OnGap(InstanceGap gap)
        {
        }

        public void OnMembersChanged(GroupUpdate.MembersChanged changed)
        {
        }

        public void OnMessage(Member sender, bool isOwn, InstanceMessageReader message)
        {
        }
    }

    /// <summary>Withholds the end of a group session until a task completes. The quorum's stream is not duplex, and ends at once.</summary>
    private sealed class LateLoss(Task noticed) : Interceptor
    {
        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            ClientInterceptorContext<TRequest, TResponse> context, AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
        {
            var call = continuation(context);
            return new(
                call.RequestStream, new LateReader<TResponse>(call.ResponseStream, noticed), call.ResponseHeadersAsync, call.GetStatus,
                call.GetTrailers, call.Dispose);
        }
    }

    private sealed class LateReader<T>(IAsyncStreamReader<T> inner, Task noticed) : IAsyncStreamReader<T>
    {
        public T Current => inner.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            var next = inner.MoveNext(cancellationToken);
            await Task.WhenAny(next);
            if (next is not { IsCompletedSuccessfully: true, Result: true }) await noticed;
            return await next;
        }
    }
}
