using System.CommandLine;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>Waits after a change until the affected resources have settled, and prints progress on an interactive terminal.</summary>
/// <param name="context">The context of the running command.</param>
/// <param name="daemon">The daemon that accepted the change.</param>
/// <param name="timeout">The maximum time to wait. Zero means do not wait.</param>
internal sealed class ResourceWaiter(CommandContext context, MembershipClient daemon, TimeSpan timeout)
{
    private static readonly TimeSpan TimeoutMax = TimeSpan.FromHours(24);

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

    /// <summary>Waits until one resource has settled after a change.</summary>
    /// <param name="before">The resource table before the change, used for node names.</param>
    /// <param name="change">The daemon's response to the change.</param>
    /// <param name="goal">The target state. If the resource settles in another state, the error gives the reason.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<ResourceStatus> WaitAsync(
        ResourceTable before, ActOnResourceResponse change, ResourceWaitCondition goal, CancellationToken cancellationToken)
    {
        var after = new ResourceTable
        {
            Quorate = true,
            Era = change.Era,
            Place = change.Place,
            Resources = { change.Resource },
            Nodes = { before.Nodes },
        };
        return (await WaitAsync(after, [change.Resource.Name], goal, cancellationToken))[0];
    }

    /// <summary>Waits until all resources affected by a node change, such as standby, have settled.</summary>
    /// <returns>The resources whose state, owner or target node the change altered.</returns>
    public Task<IReadOnlyList<ResourceStatus>> WaitAsync(ResourceTable before, ResourceTable after, CancellationToken cancellationToken)
    {
        var earlier = before.Resources.ToDictionary(static resource => resource.Name, GetPlacement);
        var moved = after.Resources.Where(resource => earlier.GetValueOrDefault(resource.Name) != GetPlacement(resource))
            .Select(static resource => resource.Name);
        return WaitAsync(after, [.. moved], ResourceWaitCondition.AsPlacedByCluster, cancellationToken);

        static (ResourceState, uint, uint) GetPlacement(ResourceStatus resource) => (resource.State, resource.Owner, resource.Wanted);
    }

    private async Task<IReadOnlyList<ResourceStatus>> WaitAsync(
        ResourceTable table, IReadOnlyList<string> names, ResourceWaitCondition goal, CancellationToken cancellationToken)
    {
        if (timeout > TimeSpan.Zero && names.Count > 0)
            table = await WaitUntilSettledAsync(table, names, cancellationToken);
        var resources = names.Select(name => ResourceTableReader.FindResource(table, name)).ToList();
        if (timeout > TimeSpan.Zero && resources.Find(resource => !goal.IsReached(resource)) is { } misplaced)
        {
            var obstacle = goal.Node == 0 ? null : await FindPlacementBlockerAsync(misplaced.Name, goal.Node, cancellationToken);
            var detail = new ResourceFormatter(table).Describe(misplaced) + (obstacle is null ? "" : $"; {obstacle}");
            throw new CliException(ErrorCatalogue.ResourceTargetNotReached, ("resource", misplaced.Name), ("detail", detail));
        }
        return resources;
    }

    // Asks the daemon why the resource cannot run on the requested node, because its current status does not explain that.
    private async Task<string?> FindPlacementBlockerAsync(string resource, uint node, CancellationToken cancellationToken)
    {
        var obstacle = await context.WithinTimeoutAsync(
            "reading the placement decision", token => daemon.Resources.ExplainAsync(resource, token), cancellationToken);
        return obstacle.Nodes.FirstOrDefault(choice => choice.Node == node && !choice.Possible)?.Reason.TrimEnd('.');
    }

    private async Task<ResourceTable> WaitUntilSettledAsync(
        ResourceTable changed, IReadOnlyList<string> names, CancellationToken cancellationToken)
    {
        var table = changed;
        using var timeoutSource = new CancellationTokenSource(timeout, context.Host.Time);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeoutSource.Token);
        try
        {
            await using var tables = new WatchStream<ResourceTable>(
                context, "waiting for the current resource state", daemon.Resources.WatchAsync, linkedSource.Token);
            while (!ReportProgress(table, names))
            {
                var next = await tables.NextAsync();
                if (ResourceConvergence.IncludesChange(next, changed.Era, changed.Place)) // Ignore tables older than the change.
                    table = next;
            }
            return table;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // Without quorum, all of them may have settled.
            var unsettled = names.Select(name => ResourceTableReader.FindResource(table, name))
                .OrderBy(ResourceConvergence.IsSettled)
                .First();
            var detail = table.Quorate ? new ResourceFormatter(table).Describe(unsettled) : "this partition has no quorum";
            throw new CliException(
                ErrorCatalogue.ResourceWaitTimedOut, ("resource", unsettled.Name), ("limit", DurationAndSizeText.FormatDuration(timeout)),
                ("detail", detail));
        }
    }

    // Prints the progress of unsettled resources. Returns true once the partition has quorum and all resources have settled.
    private bool ReportProgress(ResourceTable table, IReadOnlyList<string> names)
    {
        var text = new ResourceFormatter(table);
        var resources = names.Select(name => ResourceTableReader.FindResource(table, name)).ToList();
        foreach (var resource in resources.Where(static resource => !ResourceConvergence.IsSettled(resource)))
        {
            var progress = text.Describe(resource);
            if (context.Host.Terminal.SupportsRedraw && !context.Json && _lastProgress.GetValueOrDefault(resource.Name) != progress)
                context.Host.Out.WriteLine(Escape.ForTerminal(progress));
            _lastProgress[resource.Name] = progress;
        }
        return table.Quorate && resources.TrueForAll(ResourceConvergence.IsSettled);
    }
}
