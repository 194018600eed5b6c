using System.IO.Pipelines;
using Membership.AspNetCore.SignalR;
using Membership.AspNetCore.Tests.Instances;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.AspNetCore.Tests.SignalR;

public class BufferedHubConnectionTests
{
    [Fact]
    public async Task Slow_client_that_ignores_the_request_to_close_is_aborted()
    {
        var (client, time) = (new StalledClient(), new FakeTimeProvider());
        await using var transport = new DefaultConnectionContext { Transport = client };
        transport.Features.Set<IConnectionLifetimeNotificationFeature>(client);
        var context = new HubConnectionContext(transport, new(), NullLoggerFactory.Instance) { Protocol = new JsonHubProtocol() };
        var connection = new BufferedHubConnection(context, backlogBytesMax: 1, new HubTelemetry("hub", NullLogger.Instance), time);
        var aborted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = context.ConnectionAborted.Register(aborted.SetResult);

        for (int sent = 0; sent < 3; sent++) connection.Post(new SerializedHubMessage(new InvocationMessage("Receive", [])), bytes: 1);
        Assert.True(client.WasAskedToClose);
        Assert.False(aborted.Task.IsCompleted);
        time.Advance(TimeSpan.FromSeconds(5));

        await aborted.Task.WaitAsync(AppInstance.WaitTimeout);
    }

    private sealed class StalledClient : IDuplexPipe, IConnectionLifetimeNotificationFeature
    {
        public PipeReader Input { get; } = new Pipe().Reader;

        public PipeWriter Output { get; } = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1)).Writer;

        public CancellationToken ConnectionClosedRequested { get; set; }

        public bool WasAskedToClose { get; private set; }

        public void RequestClose() => WasAskedToClose = true;
    }
}
