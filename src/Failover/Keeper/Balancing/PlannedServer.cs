using System.Net;
using Membership.KeeperContract;

namespace Membership.Keeper.Balancing;

/// <summary>A server to which the director forwards packets.</summary>
/// <param name="Weight">Its share of new connections. With 0, it only keeps those that it has.</param>
/// <param name="KeepsClients">Persistent clients return to this server.</param>
/// <param name="IsLocal">Its address belongs to this node.</param>
internal sealed record PlannedServer(ServerSettings Settings, int Weight, bool KeepsClients, bool IsLocal = false)
{
    /// <summary>The part of nftables names that identifies the server.</summary>
    public string Id => Settings.Address.Replace(':', '_') + (Settings.Port is { } port ? $"-{port}" : "");

    /// <summary>The fallback that listens on the virtual IP of the director.</summary>
    public bool IsDirector => IPAddress.IsLoopback(IPAddress.Parse(Settings.Address));

    /// <summary>Decides which servers get packets.</summary>
    /// <param name="conditions">The condition of each server, in the order of the settings.</param>
    /// <param name="local">The servers whose addresses belong to this node.</param>
    public static List<PlannedServer> Plan(
        BalancerSettings settings, IEnumerable<ServerCondition> conditions, IReadOnlyCollection<ServerSettings> local)
    {
        List<PlannedServer> plan = [];
        foreach (var (server, condition) in settings.Servers.Zip(conditions))
        {
            var hasFailed = condition.Failure is { Length: > 0 };
            if (condition.IsDisabled || (hasFailed && !server.DrainsOnFailure)) continue;
            var weight = hasFailed || condition.IsDrained ? 0 : condition.Weight ?? server.Weight;
            plan.Add(
                new PlannedServer(server, weight, KeepsClients: !hasFailed && settings.PersistenceMs is not null, local.Contains(server)));
        }

        var needsFallback = plan.Count(static server => server.Weight > 0) < (settings.MinServers ?? 1);
        if (needsFallback) plan = plan.ConvertAll(static server => server with { Weight = 0 });

        // A UDP flow need never end, so it leaves the fallback as soon as a server is back.
        if (settings.Fallback is { } fallback && (needsFallback || settings.IsTcp))
            plan.Add(new PlannedServer(fallback, needsFallback ? 1 : 0, KeepsClients: false, local.Contains(fallback)));
        return plan;
    }
}
