using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace Membership.Grpc.Server.Connections;

/// <summary>Connection middleware that continues a connection's heartbeat while the server is stopping.</summary>
/// <remarks>
/// Kestrel notices that a closing HTTP/2 connection has no calls left only when the client sends data or on a heartbeat, and it ends its
/// heartbeats when it begins to stop. An idle connection whose last call ends after that would delay the shutdown for the full timeout.
/// </remarks>
internal sealed class ShutdownHeartbeat(IConnectionHeartbeatFeature kestrel) : IConnectionHeartbeatFeature
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    private readonly ConcurrentQueue<(Action<object> Action, object State)> _handlers = new();

    public static async Task RunAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var heartbeat = new ShutdownHeartbeat(connection.Features.GetRequiredFeature<IConnectionHeartbeatFeature>());
        var stopping = connection.Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>().ConnectionClosedRequested;
        connection.Features.Set<IConnectionHeartbeatFeature>(heartbeat);
        var serving = next(connection);
        await serving.WaitAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (await Task.WhenAny(serving, Task.Delay(Interval, TimeProvider.System)).ConfigureAwait(false) != serving)
        {
            foreach (var (action, state) in heartbeat._handlers) action(state);
        }
        await serving.ConfigureAwait(false);
    }

    public void OnHeartbeat(Action<object> action, object state)
    {
        kestrel.OnHeartbeat(action, state);
        _handlers.Enqueue((action, state));
    }
}
