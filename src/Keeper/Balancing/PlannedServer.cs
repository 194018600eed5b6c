using System.Net;
using Membership.KeeperContract;

namespace Membership.Keeper.Balancing;

/// <summary>A server to which the director forwards packets.</summary>
/// <param name="Weight">Its share of new connections. With 0, it only keeps those that it has.</param>
/// <param name="KeepsClients">Persistent clients return to this server.</param>
internal sealed record PlannedServer(ServerSettings Settings, int Weight, bool KeepsClients)
{
    /// <summary>The part of nftables names that identifies the server.</summary>
    public string Id => Settings.Address.Replace(':', '_') + (Settings.Port is { } port ? $"-{port}" : "");

    public bool IsDirector => IPAddress.IsLoopback(IPAddress.Parse(Settings.Address));

    /// <summary>Decides which servers get packets.</summary>
    /// <param name="conditions">The condition of each server, in the order of the settings.</param>
    public static List<PlannedServer> Plan(BalancerSettings settings, IEnumerable<ServerCondition> conditions)
    {
        List<PlannedServer> plan = [];
        foreach (var (server, condition) in settings.Servers.Zip(conditions))
        {
            var hasFailed = condition.Failure is { Length: > 0 };
            if (condition.IsDisabled || (hasFailed && !server.DrainsOnFailure)) continue;
            var weight = hasFailed || condition.IsDrained ? 0 : condition.Weight ?? server.Weight;
            plan.Add(new PlannedServer(server, weight, KeepsClients: !hasFailed && settings.PersistenceMs is not null));
        }

        // A UDP flow need never end, so it leaves the fallback as soon as a server is back.
        var needsFallback = plan.TrueForAll(static server => server.Weight == 0);
        if (settings.Fallback is { } fallback && (needsFallback || settings.IsTcp))
            plan.Add(new PlannedServer(fallback, needsFallback ? 1 : 0, KeepsClients: false));
        return plan;
    }
}
