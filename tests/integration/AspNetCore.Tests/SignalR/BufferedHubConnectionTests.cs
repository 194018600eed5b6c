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
    public async Task Close_message_for_a_client_that_reads_nothing_is_abandoned()
    {
        using var client = new StalledClient();
        var time = new FakeTimeProvider();
        await using var transport = new DefaultConnectionContext { Transport = client };
        transport.Features.Set<IConnectionLifetimeNotificationFeature>(client);
        var context = new HubConnectionContext(transport, new(), NullLoggerFactory.Instance) { Protocol = new JsonHubProtocol() };
        var connection = new BufferedHubConnection(context, backlogBytesMax: 1, new HubTelemetry("hub", NullLogger.Instance), time);
        var aborted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = context.ConnectionAborted.Register(aborted.SetResult);

        for (int sent = 0; sent < 3; sent++) connection.Post(new SerializedHubMessage(new InvocationMessage("Receive", [])), bytes: 1);
        await aborted.Task.WaitAsync(AppInstance.WaitTimeout);
        // SignalR's next write waits for the canceled one, and is dropped. Its connection handler then writes the close message.
        await context.WriteAsync(PingMessage.Instance);
        var closing = client.Output.WriteAsync(context.Protocol.GetMessageBytes(CloseMessage.Empty)).AsTask();
        Assert.False(closing.IsCompleted);
        time.Advance(TimeSpan.FromSeconds(5));

        Assert.True((await closing.WaitAsync(AppInstance.WaitTimeout)).IsCanceled);
    }

    private sealed class StalledClient : IDuplexPipe, IConnectionLifetimeNotificationFeature, IDisposable
    {
        private readonly CancellationTokenSource _closeRequested = new();

        public PipeReader Input { get; } = new Pipe().Reader;

        public PipeWriter Output { get; } = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1)).Writer;

        public CancellationToken ConnectionClosedRequested
        {
            get => _closeRequested.Token;
            set => throw new NotSupportedException();
        }

        public void RequestClose() => _closeRequested.Cancel();

        public void Dispose() => _closeRequested.Dispose();
    }
}
