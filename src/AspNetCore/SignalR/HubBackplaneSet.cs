using System.Collections.Concurrent;
using Membership.AspNetCore.Messaging;
using Membership.Client;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.SignalR;

/// <summary>Owns the backplanes of an application's hubs, and reports the health of the worst one.</summary>
internal sealed class HubBackplaneSet(MembershipClient client, string application, MembershipBackplaneOptions options, ILogger logger)
    : IHealthCheck, IAsyncDisposable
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

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var groups = Groups.ToList();
        if (groups.Count == 0) return HealthCheckResult.Healthy("No hub is in use.");
        await Task.WhenAll(groups.Select(static group => group.Started)).WaitAsync(cancellationToken).ConfigureAwait(false);
        var results = groups.ConvertAll(group => group.CheckHealth(context.Registration.FailureStatus));
        return new HealthCheckResult(
            results.Min(static result => result.Status), string.Join(' ', results.Select(static result => result.Description)));
    }

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_backplanes.Select(static backplane => backplane.DisposeAsync().AsTask())).ConfigureAwait(false);
}
