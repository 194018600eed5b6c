using Membership.Configuration;
using Membership.Failover;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Finds the services that a new configuration makes exclusive, or no longer does.</summary>
/// <param name="services">Each service of the new file, with its definition in the table if it has one, also under a former name.</param>
internal sealed class ProtectionChange(ServiceProtection file, IReadOnlyList<(ResourceSpec? Before, ResourceSpec After)> services)
{
    /// <summary>Returns why the change must be refused: it would end a protection, and the file does not say so. Otherwise null.</summary>
    public string? FindRefusal()
    {
        var withoutProof = file.WithoutProof.Select(static service => service.Name).ToHashSet();
        var names = List((before, after) => before is { IsProtectedByDefault: true, Exclusive: true } && withoutProof.Contains(after.Name));
        return names.Count == 0
            ? null
            : $"would make {NameListFormatter.Join(names)} fail over without fencing, because not every node would have a fence device or "
                + $"a watchdog. Set exclusive: true on {(names.Count == 1 ? "it" : "each")}, or accept that with exclusive: false.";
    }

    public IEnumerable<string> ListNotes()
    {
        if (List(static (before, after) => before is null && after.IsProtectedByDefault) is [_, ..] added)
            yield return $"{Subject(added, "is", "are")} exclusive, because each node can be fenced. A failover then waits for fencing.";
        if (List(static (before, after) => before is { Exclusive: false } && after is { Exclusive: true, IsProtectedByDefault: false })
            is [_, ..] chosen)
            yield return $"{Subject(chosen, "becomes", "become")} exclusive without a restart.";
        if (List(static (before, after) => before is { Exclusive: false, AwaitsProtection: false } && after.IsProtectedByDefault)
            is [_, ..] gained)
            yield return $"{Subject(gained, "becomes", "become")} exclusive without a restart, once no second copy runs on any node. "
                + "A failover then waits for fencing. To keep the fast failover of a stateless service, set exclusive: false on it.";
        if (List(static (before, after) => before is { Exclusive: true } && !after.Exclusive) is [_, ..] lost)
            yield return $"{Subject(lost, "is", "are")} no longer exclusive, and can fail over without fencing.";
    }

    private static string Subject(List<string> names, string singular, string plural) =>
        $"{NameListFormatter.Join(names)} {(names.Count == 1 ? singular : plural)}";

    private List<string> List(Func<ResourceSpec?, ResourceSpec, bool> isSelected) =>
        [.. from each in services where isSelected(each.Before, each.After) select each.After.Name];
}
