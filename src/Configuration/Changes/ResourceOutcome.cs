using Membership.Client;
using Membership.ResourceTypes;
using Membership.V1;

namespace Membership.Changes;

/// <summary>The state of the resources that an active change starts, moves, restarts or removes.</summary>
/// <param name="Table">The last state of all resources.</param>
/// <param name="Reached">The resources that are as the cluster wants them.</param>
/// <param name="Failed">The resources that will not get there without an operator.</param>
/// <param name="Pending">The resources that were still on their way when the wait ended.</param>
public sealed record ResourceOutcome(
    ResourceTable Table, IReadOnlyList<ResourceStatus> Reached, IReadOnlyList<ResourceStatus> Failed, IReadOnlyList<ResourceStatus> Pending)
{
    /// <summary>A keeper counts as silent after 2 s, which a busy host can cause. The wait gives up on it only after this time.</summary>
    private static readonly TimeSpan SilentKeeperTimeout = TimeSpan.FromSeconds(15);

    /// <summary>A program counts as running once it is spawned, but exits at once if its arguments are wrong.</summary>
    private static readonly TimeSpan SettlingTime = TimeSpan.FromSeconds(1);

    /// <summary>Waits for the predicted starts, for the named resource, and until the removed resources have stopped.</summary>
    public static async Task<ResourceOutcome> WaitAsync(
        ConfigurationClient client, ConfigurationChange change, ChangePreview preview, TimeSpan limit, Action<ResourceOutcome> observe,
        CancellationToken cancellationToken)
    {
        var starts = preview.Simulation.Changes.Where(static move => move.To != 0).Select(static move => move.Name);

        // The simulation shows no start for a resource that is between two attempts.
        var repaired = preview.Before.Resources.Where(each => each.State != ResourceState.Running
            && preview.DryRun.RedefinedResources.Contains(each.CopyOf.Length > 0 ? each.CopyOf : each.Name))
            .Select(static each => each.Name);
        HashSet<string?> names = [.. starts, .. repaired, .. preview.DryRun.Unstartable.Keys, change.NamedResource];
        var restarts = preview.Moves.Where(static move => move.To != 0 && move.From == move.To).Select(static move => move.Name);
        var earlierRuns = preview.Before.Resources.IntersectBy(restarts, static each => each.Name)
            .ToDictionary(static each => each.Name, static each => each.Hold);
        var present = preview.Before.Resources.Where(static each => !each.Removed).Select(static each => each.Name).ToHashSet();
        var startedAt = client.Time.GetTimestamp();
        var keeperHeardAt = startedAt;
        Dictionary<(string Name, ulong Hold), long> runningSince = [];
        return await client.PollAsync(ReadAsync, static each => each.Pending.Count == 0, limit, cancellationToken);

        async Task<ResourceOutcome> ReadAsync(CancellationToken token)
        {
            var table = await client.Daemon.Resources.ListAsync(token);
            var isKeeperSilent = table.Resources.Any(static each => each.Code == "keeper-silent")
                || table.Nodes.Any(static node => node.KeeperMissing);
            if (!isKeeperSilent) keeperHeardAt = client.Time.GetTimestamp();
            var mayRecover = isKeeperSilent && client.Time.GetElapsedTime(keeperHeardAt) < SilentKeeperTimeout;

            // A consumer starts only when its application connects.
            var awaited = table.Resources.Where(each => IsLeaving(each)
                ? MayStillRun(each)
                : (names.Contains(each.Name) || names.Contains(each.CopyOf)) && !ResourceDescriptor.Named(each.Type).RunsInClient).ToList();
            var pending = awaited.FindAll(each => !table.Quorate || (IsLeaving(each) && (!each.NeedsOperator || mayRecover))
                || IsRestartDue(each) || IsSettling(each)
                || !ResourceConvergence.IsSettled(each) || (mayRecover && !ResourceConvergence.HasReachedTarget(each)));

            // The cluster does nothing to a resource on hold, so its state says nothing about the change.
            var isReached = awaited.Except(pending)
                .ToLookup(each => !IsLeaving(each) && (each.Held || ResourceConvergence.HasReachedTarget(each)));
            var outcome = new ResourceOutcome(table, [.. isReached[true]], [.. isReached[false]], pending);
            observe(outcome);
            return outcome;
        }

        // A resource that is removed during a hold is left running on purpose.
        bool IsLeaving(ResourceStatus each) => (change.RemovesNamedResource && change.Names(each))
            || (each is { Removed: true, Held: false } && present.Contains(each.Name));

        // A removed resource also stays in the table for an absent node that never had it.
        static bool MayStillRun(ResourceStatus each) => !each.Removed || each.Owner != 0 || each.LostOn.Count + each.UnreachedOn.Count > 0;

        bool IsSettling(ResourceStatus each)
        {
            if (each.State != ResourceState.Running || ResourceDescriptor.Named(each.Type).IsAddress) return false;
            if (preview.Before.Resources.Any(before => before.Name == each.Name && before.Hold == each.Hold)) return false;
            runningSince.TryAdd((each.Name, each.Hold), client.Time.GetTimestamp());
            return client.Time.GetElapsedTime(runningSince[(each.Name, each.Hold)]) < SettlingTime
                && client.Time.GetElapsedTime(startedAt) + SettlingTime < limit;
        }

        // A resource keeps running until its followers have stopped.
        bool IsRestartDue(ResourceStatus each) => each is { State: ResourceState.Running, Held: false, NeedsOperator: false }
            && earlierRuns.TryGetValue(each.Name, out var run) && each.Hold <= run;
    }
}
