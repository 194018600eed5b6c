using Membership.Cli.Resources;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Balancing;

/// <summary>Waits until the director has applied a change to a server.</summary>
/// <param name="waitsUntilIdle">Also waits until the server has no connections.</param>
internal sealed class ServerWaiter(CommandContext context, MembershipClient daemon, string server, bool waitsUntilIdle)
{
    /// <summary>Finds a server other than the fallback, or throws an error that lists them.</summary>
    public static BalancerServer FindServer(ResourceStatus resource, string name)
    {
        var servers = resource.Balancer?.Servers.Where(static each => !each.Fallback).ToList() ?? [];
        return servers.Find(each => each.Name == name) ?? throw new CliException(
            ErrorCatalogue.NoSuchBalancerOrServer, ("kind", "server"), ("name", name),
            ("names", string.Join(", ", servers.Select(static each => each.Name))));
    }

    /// <summary>Returns the balancer's latest status. A timeout of zero means do not wait.</summary>
    public async Task<ResourceStatus> WaitAsync(ActOnResourceResponse change, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var resource = change.Resource;
        if (timeout == TimeSpan.Zero || IsDone(resource)) return resource;
        using var timeoutSource = new CancellationTokenSource(timeout, context.Host.Time);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeoutSource.Token);
        try
        {
            await using var tables = new WatchStream<ResourceTable>(
                context, "waiting for the state of the server", daemon.Resources.WatchAsync, linkedSource.Token);
            while (!IsDone(resource))
            {
                var table = await tables.NextAsync();
                if (table.Quorate && ResourceConvergence.IncludesChange(table, change.Era, change.Place))
                    resource = ResourceTableReader.FindResource(table, resource.Name);
            }

            return resource;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new CliException(
                ErrorCatalogue.ServerWaitTimedOut, ("limit", DurationAndSizeText.FormatDuration(timeout)),
                ("detail", BalancerFormatter.Describe(resource, FindServer(resource, server))));
        }
    }

    /// <summary>A balancer that is not going to run applies the change at its next start. Its last run must have ended.</summary>
    private bool IsDone(ResourceStatus resource) =>
        resource is { Owner: 0, Wanted: 0 } and ({ LostOn.Count: 0 } or { UnreachedOn.Count: > 0 })
        || (FindServer(resource, server) is { Applied: true } found && (!waitsUntilIdle || found.Connections == 0));
}
