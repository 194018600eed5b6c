using System.Collections.Concurrent;
using Membership.AspNetCore.Messaging;
using Membership.Client;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.SignalR;

/// <summary>Owns the backplanes of an application's hubs, and reports the health of the worst one.</summary>
internal sealed class HubBackplaneSet(MembershipClient client, string application, MembershipBackplaneOptions options, ILogger logger)
    : IHealthCheck, IAsyncDisposable, IDisposable
{
    private readonly ConcurrentQueue<HubBackplane> _backplanes = new();

    public IEnumerable<InstanceGroup> Groups => _backplanes.Select(static backplane => backplane.Group);

    public HubBackplane Add(Type hub, IHubProtocol[] protocols)
    {
        var backplane = new HubBackplane(client, InstanceGroupNames.ForHub(application, hub), protocols, options, logger);
        _backplanes.Enqueue(backplane);
        return backplane;
    }

    /// <summary>Closes a connection that its hub could not set up, so that its client reconnects. Returns false if it is unknown.</summary>
    public bool TryTurnAway(string connectionId, Exception cause) => _backplanes.Any(each => each.TryTurnAway(connectionId, cause));

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var results = Groups.Select(group => group.CheckHealth(context.Registration.FailureStatus)).ToList();
        return Task.FromResult(results.Count == 0
            ? HealthCheckResult.Healthy("No hub is in use.")
            : new(results.Min(static result => result.Status), string.Join(' ', results.Select(static result => result.Description))));
    }

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_backplanes.Select(static backplane => backplane.DisposeAsync().AsTask())).ConfigureAwait(false);

    /// <summary>A service provider that is disposed synchronously refuses services that have only <see cref="DisposeAsync"/>.</summary>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();
}
