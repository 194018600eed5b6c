using System.CommandLine;
using Membership.Changes;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>Waits after a change until the affected resources have settled, and prints progress on an interactive terminal.</summary>
/// <param name="context">The context of the running command.</param>
/// <param name="daemon">The daemon that accepted the change.</param>
/// <param name="timeout">The maximum time to wait. Zero means do not wait.</param>
internal sealed class ResourceWaiter(CommandContext context, MembershipClient daemon, TimeSpan timeout)
{
    private static readonly TimeSpan TimeoutMax = TimeSpan.FromHours(24);

    /// <summary>A keeper counts as silent after 2 s, which a busy host can cause. A command gives up on it only after this time.</summary>
    private static readonly TimeSpan SilentKeeperTimeout = TimeSpan.FromSeconds(15);

    private readonly Dictionary<string, string> _lastProgress = [];

    /// <summary>Creates the <c>--wait</c> option.</summary>
    public static Option<string> CreateWaitOption() => new("--wait")
    {
        Description = "How long to wait for the resources to reach their target state (0: do not wait).",
        HelpName = "DURATION",
        DefaultValueFactory = static _ => "2m",
    };

    /// <summary>Reads the timeout from the <c>--wait</c> option.</summary>
    public static TimeSpan ReadTimeout(ParseResult parse, Option<string> option) =>
        OptionValues.ParseDuration(parse, option, TimeSpan.Zero, TimeoutMax);

    /// <summary>Waits until one resource, and those that move or restart with it, have settled after a change.</summary>
    /// <param name="before">The resource table before the change.</param>
    /// <param name="change">The daemon's response to the change.</param>
    /// <param name="goal">The target state of the named resource. If it settles in another state, the error gives the reason.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The named resource, followed by its companions.</returns>
    public async Task<IReadOnlyList<ResourceStatus>> WaitAsync(
        ResourceTable before, ActOnResourceResponse change, ResourceWaitCondition goal, CancellationToken cancellationToken)
    {
        List<ResourceStatus> changed =
            [change.Resource, .. change.Companions.Where(static each => each.Owner != 0 || !ResourceFormatter.IsOnUnavailableNode(each))];
        var table = CreateTable(before, change, changed);
        if (timeout == TimeSpan.Zero) return changed;

        var names = changed.ConvertAll(static resource => resource.Name);
        table = await WaitUntilSettledAsync(
            table,
            names,
            resource => ResourceConvergence.IsSettledAfter(change, resource) && !resource.UnmanagedOn.Contains(goal.UnmanagedNode)
                && !(goal.OverrulesStop && resource.State == ResourceState.Stopping && resource.Hold == change.Resource.Hold),
            cancellationToken);
        var resources = FindResources(table, names);
        if (goal.Node != 0 && !goal.IsReached(resources[0]))
            throw CreateNotReachedError(
                resources[0],
                await new RefusedMoveExplainer(context, daemon).ExplainAsync(table, resources[0], goal.Node, cancellationToken));
        var clone = resources[0].CopyOf;
        if (goal.EndsRun)
            ChangeErrors.ThrowIfMissed(
                MissedCommand.Find(table, FindResources(table, [.. names.Union(change.Companions.Select(static each => each.Name))])));
        RequireGoal(table, clone.Length > 0 ? resources.Where(copy => copy.CopyOf == clone) : resources.Take(1), goal);
        RequireGoal(table, resources, ResourceWaitCondition.RestartedBy(change));
        return resources;
    }

    /// <summary>Waits until all resources affected by a node change, such as standby, have settled.</summary>
    /// <returns>The resources whose state, owner or target node the change altered.</returns>
    public async Task<IReadOnlyList<ResourceStatus>> WaitAsync(
        ResourceTable before, ResourceTable after, CancellationToken cancellationToken)
    {
        var earlier = before.Resources.ToDictionary(static resource => resource.Name, GetPlacement);
        var moved = after.Resources.Where(resource => earlier.GetValueOrDefault(resource.Name) != GetPlacement(resource)).ToList();
        if (timeout == TimeSpan.Zero || moved.Count == 0) return moved;

        var names = moved.ConvertAll(static resource => resource.Name);
        return FindResources(await WaitUntilPlacedAsync(after, names, cancellationToken), names);

        static (ResourceState, uint, uint) GetPlacement(ResourceStatus resource) => (resource.State, resource.Owner, resource.Wanted);
    }

    /// <summary>Waits until a node in standby runs nothing for the cluster, except what a hold keeps there.</summary>
    public async Task WaitUntilVacatedAsync(ResourceTable changed, ResourceNode node, CancellationToken cancellationToken)
    {
        if (timeout == TimeSpan.Zero) return;
        var names = changed.Resources.Where(IsLeft).Select(static resource => resource.Name).ToList();
        var table = names.Count == 0 ? changed : await WaitUntilSettledAsync(changed, names, IsSettled, cancellationToken);
        if (!node.Present) ChangeErrors.ThrowIfMissed(MissedCommand.Find(table, node.Node));
        RequireGoal(table, FindResources(table, names), new ResourceWaitCondition(resource => !IsLeft(resource)));

        bool IsLeft(ResourceStatus resource) => resource is { Held: false, PinnedBy: "" }
            && (resource.LostOn.Contains(node.Node) || (resource.Owner == node.Node && !resource.UnmanagedOn.Contains(node.Node)));

        // Nothing fences a node for a copy that no other resource needs.
        bool IsSettled(ResourceStatus resource) => !IsLeft(resource) || resource.NeedsOperator || resource.UnreachedOn.Contains(node.Node)
            || (node.MissingSinceUnixMs > 0 && ResourceFormatter.IsOnUnavailableNode(resource));
    }

    /// <summary>Waits until the named resources are as the cluster has placed them, and returns the table that shows it.</summary>
    public async Task<ResourceTable> WaitUntilPlacedAsync(ResourceTable changed, List<string> names, CancellationToken cancellationToken)
    {
        if (timeout == TimeSpan.Zero || names.Count == 0) return changed;
        var table = await WaitUntilSettledAsync(changed, names, ResourceConvergence.IsSettled, cancellationToken);
        RequireGoal(table, FindResources(table, names), ResourceWaitCondition.AsPlacedByCluster);
        return table;
    }

    /// <summary>Waits until a promotion has succeeded or has been given up, and returns the primary role.</summary>
    /// <param name="before">The resource table before the change.</param>
    /// <param name="change">The daemon's response to the promotion.</param>
    /// <param name="copy">The name of the promoted copy, whose last error explains a failure.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<ResourceStatus> WaitForPromotionAsync(
        ResourceTable before, ActOnResourceResponse change, string copy, CancellationToken cancellationToken)
    {
        if (timeout == TimeSpan.Zero) return change.Resource;
        var table = await WaitUntilSettledAsync(
            CreateTable(before, change, [change.Resource]), [change.Resource.Name], ResourceConvergence.IsSettled, cancellationToken);
        var role = ResourceTableReader.FindResource(table, change.Resource.Name);
        if (role.State == ResourceState.Running) return role;
        var detail = table.Resources.FirstOrDefault(each => each.Name == copy)?.Copy?.Detail;
        throw CreateNotReachedError(
            role, detail is { Length: > 0 } ? $"{copy} reports: {detail}" : new ResourceFormatter(table).Describe(role));
    }

    /// <summary>Waits until each copy of a resource that is about to run has been examined by its keeper.</summary>
    public async Task<ResourceTable> WaitForStartingCopiesAsync(ResourceTable table, string name, CancellationToken cancellationToken)
    {
        var starting = table.Resources.Where(each => each.CopyOf == name && IsStarting(each)).Select(static each => each.Name).ToList();
        return timeout == TimeSpan.Zero || !table.Quorate || starting.Count == 0
            ? table
            : await WaitUntilSettledAsync(table, starting, static copy => !IsStarting(copy), cancellationToken);

        static bool IsStarting(ResourceStatus copy) =>
            copy is { Copy.Role: CopyRole.Unspecified, Wanted: not 0, Held: false, NeedsOperator: false, Failures.Count: 0 };
    }

    /// <summary>Waits until the copy that a change names replicates without lag or, if it is asynchronous, at all.</summary>
    public async Task<ResourceStatus> WaitForSyncAsync(
        ResourceTable before, ActOnResourceResponse change, CancellationToken cancellationToken)
    {
        if (timeout == TimeSpan.Zero) return change.Resource;
        var hasLeft = false;   // A copy that replicates when the order is given has yet to stop doing so.
        var isErrorOld = HasFailed(change.Resource);
        var table = await WaitUntilSettledAsync(
            CreateTable(before, change, [change.Resource]), [change.Resource.Name], IsBack, cancellationToken);
        return ResourceTableReader.FindResource(table, change.Resource.Name);

        bool IsBack(ResourceStatus copy)
        {
            if (HasFailed(copy) && !isErrorOld) throw CreateNotReachedError(copy, copy.Copy.Detail);
            isErrorOld &= HasFailed(copy);
            var replicates = copy.Copy?.SyncState is CopySyncState.InSync or CopySyncState.Async;
            return (hasLeft |= !replicates) && replicates;
        }

        static bool HasFailed(ResourceStatus copy) =>
            copy.Copy?.Detail.StartsWith(KeeperContract.CopyObservation.RebuildFailed, StringComparison.Ordinal) == true;
    }

    private static ResourceTable CreateTable(ResourceTable before, ActOnResourceResponse change, List<ResourceStatus> changed) => new()
    {
        Quorate = true,
        Era = change.Era,
        Place = change.Place,
        Resources = { changed.UnionBy(before.Resources, static resource => resource.Name) },
        Nodes = { before.Nodes },
    };

    /// <summary>A resource that was removed from the configuration leaves the table as soon as it has stopped.</summary>
    private static List<ResourceStatus> FindResources(ResourceTable table, List<string> names) => names.ConvertAll(
        name => table.Resources.FirstOrDefault(each => each.Name == name) ?? new ResourceStatus
        {
            Name = name,
            State = ResourceState.Stopped,
            Code = "removed",
            Reason = "it was removed from the configuration",
        });

    private static void RequireGoal(ResourceTable table, IEnumerable<ResourceStatus> resources, ResourceWaitCondition goal)
    {
        if (resources.FirstOrDefault(resource => !goal.IsReached(resource)) is { } misplaced)
            throw CreateNotReachedError(misplaced, new ResourceFormatter(table).Describe(misplaced));
    }

    private static bool IsDownForSilentKeeper(ResourceTable table, List<string> names) =>
        (table.Resources.Any(static resource => resource.Code == "keeper-silent") || table.Nodes.Any(static node => node.KeeperMissing))
        && FindResources(table, names).Exists(ResourceFormatter.IsDown);

    private static CliException CreateNotReachedError(ResourceStatus resource, string detail) =>
        new(ErrorCatalogue.ResourceTargetNotReached, ("resource", resource.Name), ("detail", detail));

    private async Task<ResourceTable> WaitUntilSettledAsync(
        ResourceTable changed, List<string> names, Func<ResourceStatus, bool> isSettled, CancellationToken cancellationToken)
    {
        var (table, awaitsKeeper) = (changed, false);
        using var timeoutSource = new CancellationTokenSource(timeout, context.Host.Time);
        using var keeperSource = new CancellationTokenSource(Timeout.InfiniteTimeSpan, context.Host.Time);
        using var linkedSource =
            CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeoutSource.Token, keeperSource.Token);
        try
        {
            await using var tables = new WatchStream<ResourceTable>(
                context, "waiting for the current resource state", daemon.Resources.WatchAsync, linkedSource.Token);
            while (true)
            {
                var hasSettled = ReportProgress(table, names, isSettled);
                if (hasSettled && !IsDownForSilentKeeper(table, names)) return table;
                if (hasSettled != awaitsKeeper) keeperSource.CancelAfter(hasSettled ? SilentKeeperTimeout : Timeout.InfiniteTimeSpan);
                awaitsKeeper = hasSettled;
                var next = await tables.NextAsync();
                if (ResourceConvergence.IncludesChange(next, changed.Era, changed.Place)) // Ignore tables older than the change.
                    table = next;
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            if (awaitsKeeper) return table;

            // Without quorum, all of them may have settled.
            var unsettled = FindResources(table, names).OrderBy(isSettled).ThenBy(ResourceConvergence.IsSettled).First();
            var detail = table.Quorate ? new ResourceFormatter(table).Describe(unsettled) : "this partition has no quorum";
            if (unsettled.UnmanagedOn.Count > 0) detail += "; an unmanaged copy is still running, see the keeper's log on its node";
            throw new CliException(
                ErrorCatalogue.ResourceWaitTimedOut, ("resource", unsettled.Name), ("limit", DurationAndSizeText.FormatDuration(timeout)),
                ("detail", detail));
        }
    }

    // Prints the progress of unsettled resources. Returns true once the partition has quorum and all resources have settled.
    private bool ReportProgress(ResourceTable table, List<string> names, Func<ResourceStatus, bool> isSettled)
    {
        var text = new ResourceFormatter(table);
        var resources = FindResources(table, names);
        foreach (var resource in resources.Where(
            resource => !ResourceConvergence.IsSettled(resource) || (resource.Copy is not null && !isSettled(resource))))
        {
            var progress = text.Describe(resource);
            if (context.Host.Terminal.SupportsRedraw && !context.Json && _lastProgress.GetValueOrDefault(resource.Name) != progress)
                context.Host.Out.WriteLine(Escape.ForTerminal(progress));
            _lastProgress[resource.Name] = progress;
        }
        return table.Quorate && resources.All(isSettled);
    }
}
