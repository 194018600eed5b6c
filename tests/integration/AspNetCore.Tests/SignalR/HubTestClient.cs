using System.Buffers;
using System.IO.Pipelines;
using System.Security.Claims;
using System.Text;
using System.Text.Json;
using Membership.AspNetCore.Tests.Instances;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Xunit;

namespace Membership.AspNetCore.Tests.SignalR;

internal class TestHub : Hub
{
    public override async Task OnConnectedAsync()
    {
        await Groups.AddToGroupAsync(Context.ConnectionId, "lobby");
        await Clients.Caller.SendAsync("Receive", "welcome");
    }
}

internal sealed class OtherHub : TestHub;

internal sealed class GreetingHub : TestHub
{
    public override async Task OnConnectedAsync()
    {
        await base.OnConnectedAsync();
        await Clients.All.SendAsync("Receive", "hello");
    }
}

/// <summary>A client that speaks the JSON protocol to SignalR's real connection handler, over pipes.</summary>
internal sealed class HubTestClient : IAsyncDisposable, IConnectionLifetimeNotificationFeature
{
    private const byte Separator = 0x1e;

    private readonly Pipe _toServer = new();
    private readonly Pipe _toClient;
    private readonly CancellationTokenSource _closeRequested = new();
    private Task _serving = Task.CompletedTask;

    private HubTestClient(PipeScheduler? scheduler) => _toClient = new Pipe(new PipeOptions(readerScheduler: scheduler));

    public string Id { get; } = Guid.NewGuid().ToString("N");

    CancellationToken IConnectionLifetimeNotificationFeature.ConnectionClosedRequested
    {
        get => _closeRequested.Token;
        set => throw new NotSupportedException();
    }

    /// <param name="scheduler">Runs the continuation of a waiting read, on the server's thread if it is inline.</param>
    public static async Task<HubTestClient> ConnectAsync<THub>(
        AppInstance instance, string? user = null, string protocol = "json", PipeScheduler? scheduler = null) where THub : Hub
    {
        var client = await ShakeHandsAsync<THub>(instance, user, protocol, scheduler);
        Assert.Equal("welcome", await client.ReceiveAsync());
        return client;
    }

    public static async Task<HubTestClient> ShakeHandsAsync<THub>(
        AppInstance instance, string? user = null, string protocol = "json", PipeScheduler? scheduler = null) where THub : Hub
    {
        var client = new HubTestClient(scheduler);
        var connection = new DefaultConnectionContext(client.Id)
        {
            Transport = new Duplex(client._toServer.Reader, client._toClient.Writer),
            User = new ClaimsPrincipal(new ClaimsIdentity(user is null ? [] : [new Claim(ClaimTypes.NameIdentifier, user)])),
        };
        connection.Features.Set<IConnectionLifetimeNotificationFeature>(client);
        client._serving = instance.Get<HubConnectionHandler<THub>>().OnConnectedAsync(connection);
        await client.WriteAsync(new { protocol, version = 1 });
        Assert.Equal("{}", (await client.ReadAsync()).GetRawText());
        return client;
    }

    /// <summary>Returns the next message other than a ping.</summary>
    public async Task<JsonElement> ReadAsync()
    {
        using var timeout = new CancellationTokenSource(AppInstance.WaitTimeout);
        while (true)
        {
            var buffer = (await _toClient.Reader.ReadAsync(timeout.Token)).Buffer;
            if (buffer.PositionOf(Separator) is not { } end)
            {
                _toClient.Reader.AdvanceTo(buffer.Start, buffer.End);
                continue;
            }
            var message = JsonElement.Parse(buffer.Slice(0, end).ToArray());
            _toClient.Reader.AdvanceTo(buffer.GetPosition(1, end));
            if (!HasType(message, HubProtocolConstants.PingMessageType)) return message;
        }
    }

    /// <summary>Returns the argument of the next invocation.</summary>
    public async Task<string> ReceiveAsync() => GetArgument(await ReadAsync());

    /// <summary>Returns the arguments of the invocations before the given one.</summary>
    public async Task<List<string>> ReceiveUntilAsync(string last)
    {
        List<string> received = [];
        while (await ReceiveAsync() is var text && text != last) received.Add(text);
        return received;
    }

    /// <summary>Returns what arrives until the server closes the connection, which must allow the client to reconnect.</summary>
    public async Task<List<JsonElement>> ExpectCloseAsync()
    {
        List<JsonElement> received = [];
        JsonElement message;
        while (!HasType(message = await ReadAsync(), HubProtocolConstants.CloseMessageType)) received.Add(message);
        Assert.True(message.GetProperty("allowReconnect").GetBoolean());
        return received;
    }

    /// <summary>Returns the id of the next invocation, which must expect a result.</summary>
    public async Task<string> ReceiveQuestionAsync() => (await ReadAsync()).GetProperty("invocationId").GetString()!;

    public Task AnswerAsync(string invocationId, object? result) =>
        WriteAsync(new { type = HubProtocolConstants.CompletionMessageType, invocationId, result });

    public Task FailAsync(string invocationId, string error) =>
        WriteAsync(new { type = HubProtocolConstants.CompletionMessageType, invocationId, error });

    /// <summary>Waits for data, and then runs an action where the pipe's scheduler puts it.</summary>
    public void OnNextData(Action action) => _toClient.Reader.ReadAsync().AsTask().ContinueWith(
        read =>
        {
            _toClient.Reader.AdvanceTo(read.Result.Buffer.Start);
            action();
        },
        CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);

    public async ValueTask DisposeAsync()
    {
        await _toClient.Reader.CompleteAsync();
        await _toServer.Writer.CompleteAsync();
        await _serving.WaitAsync(AppInstance.WaitTimeout);
    }

    void IConnectionLifetimeNotificationFeature.RequestClose() => _ = _closeRequested.CancelAsync();

    private static string GetArgument(JsonElement message) =>
        message.TryGetProperty("arguments", out var arguments) ? arguments[0].ToString() : throw new InvalidDataException($"got {message}");

    private static bool HasType(JsonElement message, int type) => message.TryGetProperty("type", out var own) && own.GetInt32() == type;

    private async Task WriteAsync(object message) =>
        await _toServer.Writer.WriteAsync(Encoding.UTF8.GetBytes(JsonSerializer.Serialize(message) + (char)Separator));

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
