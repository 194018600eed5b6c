using System.Net;
using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>
/// A resource whose health check asks a service that starts only after it. A start includes the first check, so each waits for the other.
/// It shows only when the service is not running already, such as after a move or a reboot.
/// </summary>
/// <param name="Leader">The resource with the check.</param>
/// <param name="Follower">The resource that checks the same local port, and so presumably serves it.</param>
public sealed record HealthCircle(string Leader, string Follower)
{
    public string Text =>
        $"{Leader} checks the same local port as {Follower}, which starts only after it. If {Follower} serves that port, each waits for "
        + "the other after a move or a reboot.";

    /// <summary>The command that breaks the circle.</summary>
    public string Remedy => $"mbr resource set {Leader} --unset health";

    /// <summary>Finds the circles among valid resources.</summary>
    public static IEnumerable<HealthCircle> FindAll(IReadOnlyList<ResourceSpec> resources)
    {
        var supports = resources.ToLookup(
            static spec => spec.ConfiguredName,
            static spec => spec.After.Concat(spec.WithCopy).Concat(spec.With is { } leader ? [leader] : []));
        return
            from samePort in resources.DistinctBy(static spec => spec.ConfiguredName).GroupBy(FindLocalPort)
            where samePort.Key is not null
            from follower in samePort
            let awaited = CollectAwaited(follower.ConfiguredName, supports)
            from leader in samePort
            where awaited.Contains(leader.ConfiguredName) && leader.Capabilities.ServesNothingAlone
            select new HealthCircle(leader.ConfiguredName, follower.ConfiguredName);
    }

    private static HashSet<string> CollectAwaited(string name, ILookup<string, IEnumerable<string>> supports)
    {
        HashSet<string> awaited = [];
        var pending = new Stack<string>([name]);
        while (pending.TryPop(out var next))
        {
            foreach (var support in supports[next].SelectMany(static each => each).Where(awaited.Add)) pending.Push(support);
        }

        return awaited;
    }

    private static int? FindLocalPort(ResourceSpec spec) =>
        SettingsJson.TryRead<ResourceCommonSettings>(spec.Settings)?.Health is { } health
        && Uri.TryCreate(health.Http ?? health.Https ?? $"tcp://{health.Tcp}", UriKind.Absolute, out var target)
        && (target.IsLoopback || (IPAddress.TryParse(target.Host, out var address) && IPAddress.IsLoopback(address)))
            ? target.Port
            : null;
}
