using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Outlooks;

/// <summary>
/// Words the first remedy of a wait for an absent host so that it covers both cases: the host can be repaired, or the cluster must do
/// without it. A partition looks like a dead host, so the repair comes first, and no confirmation comes before the power is off.
/// </summary>
internal sealed class AbsentHostAdvice(RemedyCatalogue catalogue, Func<NodeId, string> nameOf)
{
    /// <summary>Returns the text for the first of these remedies, or null if that does not depend on an absent host.</summary>
    public string? Describe(IReadOnlyList<Remedy> remedies)
    {
        var repairs = remedies.TakeWhile(static each => each.Kind is RemedyKind.StartWitness or RemedyKind.BringBack).ToList();
        List<NodeId> absent = [.. repairs.SelectMany(static each => each.Absent).Distinct()];
        if (absent.Count == 0 || absent.Exists(catalogue.Overridden.Contains)) return null;
        if (DescribeDoingWithout(absent, [.. remedies.Skip(repairs.Count)]) is not { } otherwise) return null;
        return $"{string.Join(". Or: ", repairs.Select(catalogue.Describe).Select(RemedyText.Format))}. If you cannot, {otherwise}";
    }

    /// <summary>Giving up acknowledged writes is never part of the first advice.</summary>
    private string? DescribeDoingWithout(List<NodeId> absent, List<Remedy> others)
    {
        if (others is [] or [{ Kind: RemedyKind.LoseWrites }, ..]) return null;
        var quorum = others.FindAll(static each => each.Kind is RemedyKind.CancelWaitForAll or RemedyKind.OverrideQuorum);
        var releases = others.FindAll(static each => each.Kind == RemedyKind.Release);
        var unproven = absent.FindAll(node => quorum.Count > 0 || (releases.Count > 0 && catalogue.Awaited.Contains(node))
            || others.Exists(each => each.Kind is RemedyKind.ConfirmDown or RemedyKind.SkipProbe && each.Node == node));
        if (unproven.Count == 0 || others[0].Kind == RemedyKind.Fence)
        {
            var next = RemedyText.Format(catalogue.Describe(others[0]));
            return $"{char.ToLowerInvariant(next[0])}{next[1..]}";
        }

        var commands = quorum.Concat(unproven.Select(static node => new Remedy(RemedyKind.ConfirmDown, node))).Concat(releases)
            .Select(each => $"`{catalogue.Describe(each).Command}`");
        var hosts = NameListFormatter.Join(unproven.ConvertAll(node => nameOf(node)));
        var steps = $"try the services from a client: while they answer, only the network to {hosts} has failed, so leave the power on. "
            + $"Otherwise power off {hosts}. Only then run {string.Join(", then ", commands)}";
        return quorum.Exists(static each => each.Kind == RemedyKind.OverrideQuorum)
            ? $"{steps}. That is for good: starting such a host with its old state directory causes split brain"
            : $"{steps}; any earlier, that causes split brain";
    }
}
